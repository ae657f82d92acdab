#include "broker/move/status.h"

#include <fmt/format.h>

#include <array>
#include <cstddef>

namespace ringtail::broker {

std::string_view move_state_name(MoveState state) {
  constexpr std::array<std::string_view, 5> kNames = {"running", "blocked", "finished", "cancelled",
                                                      "failed"};
  return kNames[static_cast<std::size_t>(state)];
}

std::string_view keep_reason_name(KeepReason reason) {
  constexpr std::array<std::string_view, 6> kNames = {
      "no_x_death", "same_queue", "queue_missing", "queue_full", "queue_unavailable", "rejected"};
  return kNames[static_cast<std::size_t>(reason)];
}

std::string keep_reason_text(KeepReason reason, std::string_view destination) {
  const std::string queue =
      destination.empty() ? "the destination" : fmt::format("queue '{}'", destination);
  switch (reason) {
    case KeepReason::kNoDeath:
      return "no x-death header names a queue";
    case KeepReason::kSameQueue:
      return "the last death was in the source queue";
    case KeepReason::kQueueMissing:
      return queue + " does not exist";
    case KeepReason::kQueueFull:
      return queue + " is full";
    case KeepReason::kQueueUnavailable:
      return queue + " is unavailable";
    case KeepReason::kRejected:
      break;
  }
  return queue + " rejects publishes";
}

}  // namespace ringtail::broker
