// The threads that run routes, which wait for shards and other nodes.
#pragma once

#include <array>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>

namespace ringtail::broker::http {

// A queue of jobs. Its owner starts threads that call work(), and joins them after close().
class WorkerPool {
 public:
  using Job = std::function<void()>;

  // Urgent and other jobs take turns, so a backlog of one kind does not delay the other.
  void submit(Job job, bool urgent);
  // Runs jobs until the pool is closed and empty.
  void work();
  void close();

 private:
  Job take();

  std::mutex mutex_;
  std::condition_variable changed_;
  std::array<std::deque<Job>, 2> queues_;
  std::size_t turn_ = 0;  // the queue that goes next
  bool closed_ = false;
};

}  // namespace ringtail::broker::http
