// The threads that run routes, which wait for shards and other nodes.
#pragma once

#include <array>
#include <condition_variable>
#include <deque>
#include <functional>
#include <list>
#include <mutex>
#include <string>

namespace ringtail::broker::http {

// A queue of jobs. Its owner starts threads that call work(), and joins them after close().
class WorkerPool {
 public:
  using Job = std::function<void()>;

  // Urgent jobs, other jobs and scans take turns, so a backlog of one kind does not delay the rest.
  void submit(Job job, bool urgent);
  // For a job that may take seconds. Only a few run at a time, and their vhosts take turns.
  // False: too many wait already.
  [[nodiscard]] bool submit_scan(const std::string& vhost, Job job);
  // Runs jobs until the pool is closed and empty.
  void work();
  void close();

 private:
  struct VhostScans {
    std::string vhost;
    std::deque<Job> waiting = {};
    std::size_t running = 0;
  };
  using Scans = std::list<VhostScans>;

  Job take();
  // Null: none may start now. The caller holds the mutex.
  Job take_scan();
  void end_scan(Scans::iterator scans);

  std::mutex mutex_;
  std::condition_variable changed_;
  std::array<std::deque<Job>, 2> queues_;
  Scans scans_;  // the vhost that has waited longest for its turn comes first
  std::size_t scans_waiting_ = 0;
  std::size_t scans_running_ = 0;
  std::size_t workers_ = 0;
  std::size_t turn_ = 0;  // the queue that goes next; after the last one, the scans
  bool closed_ = false;
};

}  // namespace ringtail::broker::http
