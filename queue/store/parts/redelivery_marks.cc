#include "queue/store/parts/redelivery_marks.h"

#include <algorithm>

namespace ringtail::queue::store {

bool RedeliveryMarks::may_deliver(Position position) {
  if (!core_.durable) return true;
  // A failed disk does not block consumers. A stopping node that has given up on a full disk,
  // however, delivers nothing without a mark.
  if (!core_.failure.ok()) return !core_.shared.closing();
  const std::uint8_t lane = lane_of(position);
  const std::uint64_t number = number_of(position);
  Mark& mark = marks_[lane];
  const bool asked = mark.asked > mark.kept;
  if (number <= mark.kept) {
    // Advance the mark early, so that no delivery has to wait for it.
    if (!asked && number + mark.step / 2 > mark.kept) advance(mark, lane, number);
    return true;
  }
  if (!asked) advance(mark, lane, number);
  return false;
}

void RedeliveryMarks::advance(Mark& mark, std::uint8_t lane, std::uint64_t number) {
  const std::uint64_t last = core_.owner->last_number();
  if (last <= mark.asked) return;
  mark.step = std::clamp(mark.step * 2, core_.shared.options().mark_step_min,
                         core_.shared.options().mark_step_max);
  mark.asked = std::min(last, std::max(number, mark.asked) + mark.step);
  changed_ = true;
  mark.position = journal_.delivered(position_at(lane, mark.asked));
  journal_.await();
}

bool RedeliveryMarks::was_delivered(Position position) const {
  const auto at = delivered_before_.find(lane_of(position));
  return at != delivered_before_.end() && number_of(position) <= at->second;
}

void RedeliveryMarks::journal_kept(JournalPosition kept) {
  for (auto& [lane, mark] : marks_) {
    if (mark.asked <= mark.kept) continue;
    if (mark.position <= kept) {
      mark.kept = mark.asked;
    } else {
      journal_.await();
    }
  }
}

void RedeliveryMarks::raise(std::uint8_t lane, std::uint64_t number) {
  std::uint64_t& known = delivered_before_[lane];
  changed_ |= known < number;
  known = std::max(known, number);
}

RedeliveryMarks::ByLane RedeliveryMarks::take_for_index() {
  ByLane delivered = delivered_before_;
  for (const auto& [lane, mark] : marks_) {
    std::uint64_t& known = delivered[lane];
    known = std::max(known, mark.asked);
  }
  changed_ = false;
  return delivered;
}

}  // namespace ringtail::queue::store
