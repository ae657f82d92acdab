#include "tools/ctl/migrate/queue_move.h"

#include <algorithm>

#include "tools/ctl/migrate/management.h"

namespace ringtail::ctl::migrate {

namespace {

// After this many surveys a busy shovel gives way too, at a moment when it holds no message.
constexpr std::size_t kTurnSurveys = 10;

// Of an argument and a policy, the lower limit applies.
bool is_within(const Json& queue, const std::string& key, std::uint64_t amount) {
  const auto argument = count_at(field(queue, "arguments"), ("x-" + key).c_str());
  const auto policy = count_at(field(queue, "effective_policy_definition"), key.c_str());
  return amount <= argument.value_or(amount) && amount <= policy.value_or(amount);
}

}  // namespace

bool QueueMove::can_give_way() const {
  if (!is_settled()) return false;
  if (stalled_for >= kStalledSurveys || shovel_age >= kTurnSurveys) return true;
  return running && ((at_source == 0 && !quorum) || (stalled_for > 0 && shovel_age > 1));
}

bool QueueMove::must_keep_shovel() const {
  return uses_connection() && delivery_limited && in_flight > 0 && (blocked || stalled_for >= 2);
}

bool QueueMove::has_room(std::uint64_t parts) const {
  const std::uint64_t messages =
      count_at(destination_row, "messages_ready").value_or(at_destination.value_or(0)) +
      std::max<std::uint64_t>(1, may_overflow ? at_source.value_or(0) : 0);
  const std::uint64_t bytes = count_at(destination_row, "message_bytes_ready").value_or(0) +
                              std::max<std::uint64_t>(1, may_overflow ? bytes_at_source : 0);
  return is_within(destination_row, "max-length", messages * parts) &&
         is_within(destination_row, "max-length-bytes", bytes * parts);
}

std::string QueueMove::obstacle() const {
  if (!at_source) return "unavailable at the source";
  if (held) return "waits for the source's consumers to disconnect (or use --compete)";
  if (destination_row.is_null()) return "the destination has no such queue";
  if (!at_destination) return "unavailable at the destination";
  if (!setup_problem.empty()) return setup_problem;
  if (stopped) return shovel_problem;
  if (!start_problem.empty()) return start_problem;
  if (stalled_for >= 2 && in_flight > 0 && has_length_limit(destination_row)) {
    return "the destination queue is full: consume from it or raise its limit";
  }
  if (!shovel_problem.empty()) return shovel_problem;
  if (stalled_for < 2 || in_flight > 0) return {};
  if (unacknowledged > 0) return "the source's consumers hold unacknowledged messages";
  if (flag_at(field(destination_row, "arguments"), "x-single-active-consumer")) {
    return "another consumer is the active one at the source";
  }
  return {};
}

}  // namespace ringtail::ctl::migrate
