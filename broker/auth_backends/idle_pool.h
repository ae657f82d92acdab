// Connections that are not in use. Thread-safe.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "broker/auth_backends/backend.h"

namespace ringtail::broker {

template <typename Connection>
class IdlePool {
 public:
  explicit IdlePool(std::chrono::milliseconds idle_timeout) : idle_timeout_(idle_timeout) {}

  // The most recently used one, or null.
  std::unique_ptr<Connection> take() {
    const std::lock_guard lock(mutex_);
    const Deadline oldest = BackendClock::now() - idle_timeout_;
    std::erase_if(idle_, [oldest](const Idle& one) { return one.since <= oldest; });
    if (idle_.empty()) return nullptr;
    std::unique_ptr<Connection> taken = std::move(idle_.back().connection);
    idle_.pop_back();
    return taken;
  }
  void give(std::unique_ptr<Connection> connection) {
    const std::lock_guard lock(mutex_);
    idle_.push_back({std::move(connection), BackendClock::now()});
  }
  // When one has turned out dead, the others probably are too.
  void clear() {
    const std::lock_guard lock(mutex_);
    idle_.clear();
  }

 private:
  struct Idle {
    std::unique_ptr<Connection> connection;
    Deadline since;
  };

  const std::chrono::milliseconds idle_timeout_;
  std::mutex mutex_;
  std::vector<Idle> idle_;
};

}  // namespace ringtail::broker
