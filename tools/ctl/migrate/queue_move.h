// One queue of a migration, as of the last survey.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "tools/ctl/api.h"

namespace ringtail::ctl::migrate {

// A shovel that has moved nothing for this many surveys no longer counts as working.
inline constexpr std::size_t kStalledSurveys = 5;

struct QueueMove {
  bool quorum = false;
  // The source counts a delivery for each message that a shovel holds when it disconnects.
  bool delivery_limited = true;
  // None: the queue is unavailable in that broker. Unacknowledged messages are included.
  std::optional<std::uint64_t> at_source;
  std::optional<std::uint64_t> at_destination;
  bool source_is_estimate = false;   // messages have moved since `at_source` was counted
  std::uint64_t unacknowledged = 0;  // at the source
  std::uint64_t in_flight = 0;
  // Known only under --to.
  std::uint64_t bytes_at_source = 0;
  Json source_policy;

  Json destination_row;  // null: the destination has no such queue
  // The destination's queue drops or dead-letters messages when it is full, and cannot be changed.
  bool may_overflow = false;

  // It waits for the source's consumers to leave. After its first shovel, it is never held again.
  bool held = false;
  bool was_held = false;
  bool has_shovel = false;
  bool running = false;          // and not blocked
  bool blocked = false;          // the destination refuses the shovel's messages
  bool stopped = false;          // at a message that it cannot carry; it has no connection
  bool outdated = false;         // an earlier run defined the shovel with other settings
  bool counted = false;          // the last listing had the counters of the current shovel
  bool shovel_ran = false;       // a shovel of this run has been seen consuming
  std::uint64_t turn = 0;        // the number of its last shovel among all that were started
  std::size_t shovel_age = 0;    // in surveys
  std::size_t stalled_for = 0;   // surveys since a message last moved
  std::size_t unlisted_for = 0;  // surveys since the shovel was last listed
  std::string instance;          // of the shovel that was listed last
  std::string removed_instance;  // it may be listed a little longer
  std::string shovel_problem;
  std::string setup_problem;
  std::string start_problem;  // why it got no shovel at the last survey

  // The counts of a quorum queue lag, so only a consumer can tell that it is empty.
  bool has_work() const { return at_source != 0 || (quorum && !shovel_ran && !held); }
  bool is_done() const { return !has_work() && in_flight == 0; }
  bool uses_connection() const { return has_shovel && !stopped; }
  // The shovel can be stopped without returning a message to the source.
  bool is_settled() const { return uses_connection() && in_flight == 0 && unlisted_for == 0; }
  // It is settled, and has had its turn.
  bool can_give_way() const;
  // Stopping the shovel would spend the delivery limit of messages that cannot move now.
  bool must_keep_shovel() const;
  // Whether the destination's queue is below 1/`parts` of its length limits. One that may overflow
  // must also have room for all of the source's messages.
  bool has_room(std::uint64_t parts = 1) const;
  // Why messages that remain do not move; empty if nothing is known to stop them.
  std::string obstacle() const;
};

}  // namespace ringtail::ctl::migrate
