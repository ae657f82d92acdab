// The wills of one vhost that have not been published, by client id and by when each needs action.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "broker/mqtt_cluster/will_record.h"

namespace ringtail::broker {

// For the wills of one vhost: those of connected clients, delayed ones and undelivered ones.
inline constexpr std::uint64_t kWillBytesMax = 256ULL * 1024 * 1024;
// What a will counts beside its message and names.
inline constexpr std::uint64_t kWillOverheadBytes = 512;

class WillTable {
 public:
  static constexpr std::uint64_t kNever = UINT64_MAX;
  struct Will {
    WillRecord record;
    queue::MessageRef message;
    std::uint64_t act_at_ms = kNever;  // monotonic
  };

  // Null: there is none.
  const Will* find(std::string_view client_id) const;
  // The one with the earliest `act_at_ms`. Null: none has one.
  const Will* next() const { return schedule_.empty() ? nullptr : find(schedule_.begin()->second); }
  std::uint64_t bytes() const { return bytes_; }

  // Replaces the will of the record's client id, or removes it for kDue and kRemoved.
  void apply(Will will);
  // Gives this time to the wills of connected clients that `is_lost` selects.
  void schedule_lost(const std::function<bool(const WillRecord&)>& is_lost, std::uint64_t at_ms);

 private:
  std::map<std::string, Will, std::less<>> by_client_;
  std::set<std::pair<std::uint64_t, std::string_view>> schedule_;  // the keys of `by_client_`
  std::uint64_t bytes_ = 0;
};

}  // namespace ringtail::broker
