#include "tests/sim/product/stream_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace ringtail::sim::product {

StreamHistory::StreamHistory(Ledger& ledger, const Fibers& clock, QueueHistory& queue,
                             Retention its_retention)
    : retention(its_retention), ledger_(ledger), clock_(clock), queue_(queue) {
  queue_.drop_rules.emplace_back([this](const Message& message) { return was_removed(message); });
}

std::size_t StreamHistory::generation() {
  const std::size_t current = queue_.deletions.size() + queue_.waivers.size();
  if (current == generation_) return current;
  seen_.clear();
  offsets_.clear();
  starts_.clear();
  unacknowledged_.clear();
  // After a promotion, the stream may still have the offset that was stored before.
  if (queue_.waivers.empty()) handled_below_ = 0;
  skipped_below_ = retained_from_ = 0;
  return generation_ = current;
}

Message* StreamHistory::delivered(std::uint64_t offset, std::string_view payload) {
  Message* const message = ledger_.delivered(queue_, payload, 0);
  if (message == nullptr) return nullptr;
  ledger_.note("read from a stream", fmt::format("{} at offset {}", message->id, offset));
  const Message& earlier =
      *seen_.try_emplace(offset, Seen{message, clock_.now()}).first->second.message;
  if (&earlier != message) {
    fail(fmt::format("offset {} had message {} and now has {}", offset, earlier.id, message->id));
  }
  if (const std::uint64_t other = offsets_.try_emplace(message->id, offset).first->second;
      other != offset && !message->may_be_passed_again_to(queue_)) {
    fail(fmt::format("message {} is at the offsets {} and {}", message->id, other, offset));
  }
  return message;
}

// A master whose clock is hours ahead of the previous one's finds every message old.
bool StreamHistory::may_have_expired(const Message& message, Ms time) const {
  return retention.age == 0 || ledger_.counts().contains("fault: clock skew") ||
         ledger_.counts().contains("fault: clock step") ||
         time >= message.sent + retention.age * 99 / 100;
}

void StreamHistory::skipped(std::uint64_t wanted, std::uint64_t offset) {
  const std::string what = fmt::format("a reader skipped from offset {} to {}", wanted, offset);
  if (retention.bytes == 0 && retention.age == 0) return fail(what);
  ledger_.note("removed by retention", what);
  skipped_below_ = std::max(skipped_below_, offset);
  const auto behind = seen_.lower_bound(offset);
  if (behind == seen_.begin()) return;
  const Message& newest = *std::prev(behind)->second.message;
  if (!may_have_expired(newest, clock_.now())) {
    fail(fmt::format("{}, although message {} is too young for retention", what, newest.id));
  }
}

void StreamHistory::started_at(std::uint64_t offset, Ms subscribed) {
  if (offset > 0) starts_.push_back({offset, subscribed});
}

void StreamHistory::handled(std::uint64_t offset, bool acknowledges) {
  if (acknowledges) {
    unacknowledged_.erase(offset);
  } else if (offset >= handled_below_) {
    unacknowledged_.insert(offset);
  }
  handled_below_ = std::max(handled_below_, offset + 1);
}

void StreamHistory::resumes_at(std::uint64_t offset) {
  if (offset > handled_below_) skipped(handled_below_, offset);
  for (const std::uint64_t owed : unacknowledged_) {
    if (owed < offset) skipped(owed, owed + 1);
  }
}

void StreamHistory::retained_from(std::uint64_t offset) {
  retained_from_ = offset;
  retained_time_ = clock_.now();
}

// A message that no reader has seen must at least have been sent before the oldest retained one
// was stored.
bool StreamHistory::was_removed(const Message& message) const {
  if (retained_from_ == 0 || !may_have_expired(message, retained_time_)) return false;
  if (const auto known = offsets_.find(message.id); known != offsets_.end()) {
    return known->second < retained_from_;
  }
  const auto oldest = seen_.find(retained_from_);
  if (oldest == seen_.end()) return false;
  const Message& retained = *oldest->second.message;
  const bool is_direct = retained.first_queue == &queue_ && !retained.staged;
  return message.sent <= std::min(oldest->second.time, is_direct ? retained.confirmed : kNever);
}

bool StreamHistory::may_be_gone(const Message& message) const {
  return was_removed(message) ||
         (retention.age != 0 && clock_.now() >= message.sent + retention.age);
}

void StreamHistory::close() {
  if (retained_from_ < skipped_below_) {
    fail(fmt::format("a reader skipped to offset {}, but the stream starts at {}", skipped_below_,
                     retained_from_));
  }
  for (const Start& start : starts_) {
    const auto before = seen_.find(start.offset - 1);
    if (before == seen_.end() || before->second.message->sent <= start.subscribed) continue;
    if (start.offset <= retained_from_) continue;  // retention may have overtaken the reader
    fail(fmt::format("a reader that subscribed at {} ms missed offset {}", start.subscribed,
                     start.offset - 1));
  }
  const auto unseen = std::ranges::count_if(queue_.messages, [this](const Message* message) {
    return message->first_queue == &queue_ && message->confirmed != kNever &&
           message->sent > queue_.available && !queue_.is_waived(*message) &&
           !offsets_.contains(message->id) && was_removed(*message);
  });
  const auto seen = std::distance(seen_.begin(), seen_.lower_bound(retained_from_));
  if (static_cast<std::uint64_t>(unseen + seen) > retained_from_) {
    fail(fmt::format("{} messages are gone, but retention has removed only {} offsets",
                     unseen + seen, retained_from_));
  }
}

void StreamHistory::fail(const std::string& violation) {
  ledger_.fail(queue_.name + ": " + violation);
}

}  // namespace ringtail::sim::product
