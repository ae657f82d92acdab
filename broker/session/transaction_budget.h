// The bytes in the open transactions of one connection, and their limit.
#pragma once

#include <fmt/core.h>

#include <cstddef>
#include <optional>
#include <string>

#include "broker/session/client_limits.h"

namespace ringtail::broker {

class TransactionBudget {
 public:
  // What a transaction takes for an entry, apart from its message and texts.
  static constexpr std::size_t kEntryBytes = 64;

  bool empty() const { return held_ == 0; }
  // Returns the reason if `size` does not fit, and then adds nothing.
  std::optional<std::string> add(const SessionServices& services, std::size_t size) {
    const std::uint64_t limit = uncommitted_bytes_max(services);
    if (held_ != 0 && held_ + size > limit)
      return fmt::format("the open transactions of a connection may hold {} bytes", limit);
    held_ += size;
    added_in_alarm_ = services.alarms.memory() ? added_in_alarm_ + size : 0;
    return std::nullopt;
  }
  void release(std::size_t size) {
    held_ -= size;
    if (held_ == 0) added_in_alarm_ = 0;
  }
  // During a memory alarm, a transaction that holds messages takes more, because its commit or
  // rollback comes behind them. Overlapping transactions cannot prolong that without end.
  bool may_grow_in_alarm(const SessionServices& services) const {
    return held_ != 0 && services.alarms.memory() &&
           added_in_alarm_ <= uncommitted_bytes_max(services);
  }

 private:
  std::size_t held_ = 0;
  std::size_t added_in_alarm_ = 0;
};

}  // namespace ringtail::broker
