#include "gm/feed.h"

#include <algorithm>

#include "broker/runtime/check.h"

namespace ringtail::gm {
namespace {

constexpr std::size_t kFrameBytes = std::size_t{256} * 1024;

}  // namespace

void Feed::restart(std::uint64_t session) {
  session_ = session;
  state_ = State::kUnasked;
  complete_ = false;
  relayed_up_to_ = 0;
}

HandOn Feed::question(const Position& whether, std::uint64_t now_ms) {
  state_ = State::kAsked;
  relayed_up_to_ = 0;
  sent_ms_ = now_ms;
  HandOn frame;
  frame.session = session_;
  frame.previous = whether;
  return frame;
}

std::optional<Position> Feed::answered(const Report& report, const Log& log, Number matched,
                                       std::uint64_t now_ms) {
  complete_ = report.complete && report.session == session_;
  // It has not received the question, or not yet.
  if (report.session != session_) return log.position_at(matched);
  if (state_ == State::kAsked) round_trip_ms_ = std::min(round_trip_ms_, now_ms - sent_ms_);
  if (!report.matched) state_ = State::kAsked;
  if (report.matched || (report.at.number <= matched && log.has(report.at))) {
    met(report.at.number, now_ms);
    return std::nullopt;
  }
  const Position next =
      report.at.number > matched ? log.position_at(matched) : log.candidate(report.at);
  if (next.number != 0 || log.has(next)) return next;
  met(0, now_ms);  // no common position is known
  return std::nullopt;
}

// What was sent beyond `has` may be on its way, unless the receiver had to be asked.
void Feed::met(Number has, std::uint64_t now_ms) {
  if (has > has_) acknowledged_ms_ = now_ms;
  if (state_ != State::kMet) {
    state_ = State::kMet;
    has_ = has;
    base_ = 0;
    begins_ = false;
    told_committed_ = told_stable_ = 0;
    rewind();
  }
  next_ = std::max(next_, has + 1);
  for (; !sent_.empty() && sent_.front().number <= has; sent_.pop_front()) {
    const Sent& first = sent_.front();
    unacknowledged_bytes_ -= first.size;
    if (first.number == has && has > relayed_up_to_) {
      round_trip_ms_ = std::min(round_trip_ms_, now_ms - first.at_ms);
    }
  }
  has_ = std::max(has_, has);
}

void Feed::rewind() {
  next_ = passed() + 1;
  relayed_up_to_ = 0;
  sent_.clear();
  unacknowledged_bytes_ = 0;
}

void Feed::begin_behind(Number base) {
  base_ = base;
  next_ = base + 1;
  begins_ = true;
}

// GM3
HandOn Feed::next_frame(const Log& log, Number matched, std::size_t window_bytes) const {
  HandOn frame;
  frame.session = session_;
  frame.begins_here = begins_;
  frame.previous = log.position_at(next_ - 1);
  std::size_t bytes = 0;
  for (Number number = next_;
       number <= matched && bytes < kFrameBytes && unacknowledged_bytes_ + bytes < window_bytes;
       ++number) {
    const Entry* const entry = log.find(number);
    RT_CHECK(entry != nullptr, "an entry that is kept is not there");
    bytes += entry->size();
    frame.entries.push_back(*entry);
  }
  return frame;
}

void Feed::sent(const HandOn& frame, bool relayed, std::uint64_t now_ms) {
  for (const Entry& entry : frame.entries) {
    sent_.push_back({entry.at.number, entry.size(), now_ms});
    unacknowledged_bytes_ += entry.size();
  }
  next_ += frame.entries.size();
  if (relayed) relayed_up_to_ = next_ - 1;
  begins_ = false;
  told_committed_ = frame.committed;
  told_stable_ = frame.committed - frame.unstable;
  sent_ms_ = now_ms;
}

}  // namespace ringtail::gm
