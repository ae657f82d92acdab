#include "broker/runtime/os/worker_threads.h"

#include <condition_variable>
#include <deque>
#include <list>
#include <map>
#include <mutex>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "broker/runtime/os/signals_blocked.h"

namespace ringtail::runtime {

struct WorkerThreads::State {
  struct Lane {
    std::list<std::function<void()>> jobs;
    bool urgent = false;
  };
  using Lanes = std::map<std::string, Lane, std::less<>>;

  void make_ready(Lanes::iterator lane) { (lane->second.urgent ? urgent : ready).push_back(lane); }
  bool has_job() const { return !unordered.empty() || !urgent.empty() || !ready.empty(); }
  void wake_one(std::unique_lock<std::mutex> lock);
  void start_thread();
  [[noreturn]] void work();

  std::size_t unstarted = 0;
  std::size_t idle = 0;
  std::deque<std::function<void()>> unordered;
  std::mutex mutex;
  std::condition_variable has_work;
  Lanes lanes;  // each is running, or listed below
  std::deque<Lanes::iterator> urgent;
  std::deque<Lanes::iterator> ready;
};

void WorkerThreads::State::work() {
  std::unique_lock lock(mutex);
  for (;;) {
    has_work.wait(lock, [this] { return has_job(); });
    --idle;
    if (!unordered.empty()) {
      std::function<void()> job = std::move(unordered.front());
      unordered.pop_front();
      lock.unlock();
      job();
      job = nullptr;
      lock.lock();
      ++idle;
      continue;
    }
    auto& from = urgent.empty() ? ready : urgent;
    const Lanes::iterator lane = from.front();
    from.pop_front();
    std::function<void()> job = std::move(lane->second.jobs.front());
    lane->second.jobs.pop_front();
    lock.unlock();
    job();
    job = nullptr;  // what it holds may submit a job as it goes
    lock.lock();
    ++idle;
    if (lane->second.jobs.empty()) {
      lanes.erase(lane);
    } else {
      make_ready(lane);
    }
  }
}

void WorkerThreads::State::start_thread() {
  const SignalsBlocked blocked;
  std::thread(&State::work, this).detach();
  --unstarted;
  ++idle;
}

void WorkerThreads::State::wake_one(std::unique_lock<std::mutex> lock) {
  if (unstarted > 0 && unordered.size() + urgent.size() + ready.size() > idle) {
    try {
      start_thread();
    } catch (const std::system_error&) {
      unstarted = 0;  // the process may have no more threads; those that exist do the work
    }
  }
  lock.unlock();
  has_work.notify_one();
}

WorkerThreads::WorkerThreads(std::size_t threads) : state_(new State) {
  const std::lock_guard lock(state_->mutex);
  state_->unstarted = threads;
  state_->start_thread();
}

void WorkerThreads::submit(std::string_view lane, bool urgent, std::function<void()> job) {
  std::unique_lock lock(state_->mutex);
  const auto [at, added] = state_->lanes.try_emplace(std::string(lane));
  at->second.jobs.push_back(std::move(job));
  if (!added) return;
  at->second.urgent = urgent;
  state_->make_ready(at);
  state_->wake_one(std::move(lock));
}

void WorkerThreads::submit(std::function<void()> job) {
  std::unique_lock lock(state_->mutex);
  state_->unordered.push_back(std::move(job));
  state_->wake_one(std::move(lock));
}

}  // namespace ringtail::runtime
