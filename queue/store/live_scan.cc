#include "queue/store/live_scan.h"

#include <algorithm>
#include <vector>

namespace ringtail::queue::store {

namespace {

// One step ends with the segment in which it has found so many ranges.
constexpr std::size_t kRangesAtOnce = std::size_t{32} * 1024;

// The numbers from the segment's first to its last that it does not list as removed.
std::vector<RangeSet::Range> unremoved(const SegmentState& state) {
  std::vector<RangeSet::Range> ranges;
  std::uint64_t from = state.first;
  for (const auto& [first, last] : state.removed) {
    if (first > state.last) break;
    if (first > from) ranges.push_back({from, first - 1});
    from = std::max(from, last + 1);
  }
  if (from <= state.last) ranges.push_back({from, state.last});
  return ranges;
}

}  // namespace

LiveScan::Step LiveScan::step(std::uint64_t up_to, RangeSet& alive) {
  if (reader_ == nullptr) take_from_table(up_to, alive);
  return reader_ == nullptr ? Step::kAdvanced : read(alive);
}

// The live messages are among the unremoved numbers, so the two are equal if their counts are.
void LiveScan::take_from_table(std::uint64_t up_to, RangeSet& alive) {
  std::vector<const Segment*> segments;
  store_.reader().segments().for_each([&](const Segment& one) {
    if (!one.dead() && one.state.last > reached_ && one.state.first <= up_to) {
      segments.push_back(&one);
    }
  });
  std::sort(segments.begin(), segments.end(), [](const Segment* left, const Segment* right) {
    return left->state.first < right->state.first;
  });
  std::uint64_t exact_up_to = up_to;
  std::vector<RangeSet::Range> found;
  for (const Segment* segment : segments) {
    const std::uint64_t before = std::max(reached_, segment->state.first - 1);
    if (found.size() >= kRangesAtOnce && before > reached_) {
      exact_up_to = before;
      break;
    }
    const std::vector<RangeSet::Range> ranges = unremoved(segment->state);
    std::uint64_t count = 0;
    for (const auto& [first, last] : ranges) count += last - first + 1;
    if (count != segment->alive) {
      exact_up_to = before;
      reading_up_to_ = std::min(up_to, segment->state.last);
      reader_ = std::make_unique<BacklogReader>(store_, lanes_, before, moved_);
      break;
    }
    found.insert(found.end(), ranges.begin(), ranges.end());
  }
  for (const auto& [first, last] : found) {
    const std::uint64_t from = std::max(first, reached_ + 1);
    if (from <= std::min(last, exact_up_to)) alive.add(from, std::min(last, exact_up_to));
  }
  reached_ = exact_up_to;
}

LiveScan::Step LiveScan::read(RangeSet& alive) {
  for (;;) {
    const BacklogReader::Next next = reader_->look(reading_up_to_);
    if (next == BacklogReader::Next::kLater) return Step::kLater;
    if (next == BacklogReader::Next::kNever) return Step::kFailed;
    if (next == BacklogReader::Next::kNothing) break;
    const std::uint64_t number = number_of(reader_->take().position);
    alive.add(number, number);
  }
  reached_ = reading_up_to_;
  reader_.reset();
  return Step::kAdvanced;
}

}  // namespace ringtail::queue::store
