#include "broker/http/transport/worker_pool.h"

#include <algorithm>
#include <utility>

#include "broker/http/transport/limits.h"
#include "broker/http/transport/pace.h"

namespace ringtail::broker::http {

void WorkerPool::submit(Job job, bool urgent) {
  const std::lock_guard lock(mutex_);
  queues_[urgent ? 0 : 1].push_back(std::move(job));
  changed_.notify_one();
}

bool WorkerPool::submit_scan(const std::string& vhost, Job job) {
  const std::lock_guard lock(mutex_);
  if (scans_waiting_ >= kScansWaitingMax) return false;
  auto scans = std::ranges::find(scans_, vhost, &VhostScans::vhost);
  if (scans == scans_.end()) scans = scans_.insert(scans_.begin(), {vhost});
  if (scans->waiting.size() >= kScansWaitingPerVhostMax) return false;
  scans->waiting.push_back(std::move(job));
  ++scans_waiting_;
  changed_.notify_one();
  return true;
}

WorkerPool::Job WorkerPool::take_scan() {
  if (scans_running_ >= std::clamp<std::size_t>(workers_ / 2, 1, kScansRunningMax)) return nullptr;
  const auto scans = std::ranges::find_if(scans_, [](const VhostScans& one) {
    return !one.waiting.empty() && one.running < kScansRunningPerVhostMax;
  });
  if (scans == scans_.end()) return nullptr;
  Job job = std::move(scans->waiting.front());
  scans->waiting.pop_front();
  --scans_waiting_;
  ++scans->running;
  ++scans_running_;
  scans_.splice(scans_.end(), scans_, scans);
  return [this, scans, job = std::move(job)] {
    job();
    end_scan(scans);
  };
}

void WorkerPool::end_scan(Scans::iterator scans) {
  const std::lock_guard lock(mutex_);
  --scans_running_;
  if (--scans->running == 0 && scans->waiting.empty()) scans_.erase(scans);
  changed_.notify_one();
}

// Once the pool is closed, scans that must wait are left to the threads that run scans.
WorkerPool::Job WorkerPool::take() {
  const std::size_t kinds = queues_.size() + 1;
  std::unique_lock lock(mutex_);
  while (true) {
    for (std::size_t tried = 0; tried < kinds; ++tried) {
      const std::size_t kind = std::exchange(turn_, (turn_ + 1) % kinds);
      if (kind == queues_.size()) {
        if (Job scan = take_scan()) return scan;
      } else if (!queues_[kind].empty()) {
        Job job = std::move(queues_[kind].front());
        queues_[kind].pop_front();
        return job;
      }
    }
    if (closed_) return nullptr;
    changed_.wait(lock);
  }
}

void WorkerPool::work() {
  give_way_to_shards();
  {
    const std::lock_guard lock(mutex_);
    ++workers_;
  }
  while (const Job job = take()) job();
}

void WorkerPool::close() {
  const std::lock_guard lock(mutex_);
  closed_ = true;
  changed_.notify_all();
}

}  // namespace ringtail::broker::http
