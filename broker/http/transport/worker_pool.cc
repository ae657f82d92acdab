#include "broker/http/transport/worker_pool.h"

#include <utility>

#include "broker/http/transport/pace.h"

namespace ringtail::broker::http {

void WorkerPool::submit(Job job, bool urgent) {
  const std::lock_guard lock(mutex_);
  queues_[urgent ? 0 : 1].push_back(std::move(job));
  changed_.notify_one();
}

WorkerPool::Job WorkerPool::take() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return closed_ || !queues_[0].empty() || !queues_[1].empty(); });
  if (queues_[turn_].empty()) turn_ = 1 - turn_;
  std::deque<Job>& queue = queues_[std::exchange(turn_, 1 - turn_)];
  if (queue.empty()) return nullptr;
  Job job = std::move(queue.front());
  queue.pop_front();
  return job;
}

void WorkerPool::work() {
  give_way_to_shards();
  while (const Job job = take()) job();
}

void WorkerPool::close() {
  const std::lock_guard lock(mutex_);
  closed_ = true;
  changed_.notify_all();
}

}  // namespace ringtail::broker::http
