#include "queue/stream/retention.h"

#include <algorithm>

namespace ringtail::queue::stream {

namespace {

// A segment holds at most this part of a limit, unless that would make it smaller than these.
constexpr std::uint64_t kSegmentsPerLimit = 4;
constexpr std::uint64_t kSegmentBytesMin = std::uint64_t{64} * 1024;
constexpr std::uint64_t kSegmentAgeMinMs = 1000;
// A thousand years; sums of times cannot overflow.
constexpr std::uint64_t kAgeMaxMs = 31'536'000'000'000;

}  // namespace

Retention::Retention(const cluster::metadata::QueueOptions& options) {
  if (options.max_length_bytes) max_bytes_ = *options.max_length_bytes;
  if (!options.stream) return;
  max_age_ms_ = std::min(options.stream->max_age_ms, kAgeMaxMs);
  segment_bytes_ = options.stream->segment_bytes;
}

std::uint64_t Retention::segment_bytes(std::uint64_t most) const {
  if (segment_bytes_ != 0) most = std::min(most, segment_bytes_);
  return max_bytes_ ? std::min(most, std::max(*max_bytes_ / kSegmentsPerLimit, kSegmentBytesMin))
                    : most;
}

// Whether the messages from the segment at `position` on fill the size limit by themselves. False
// also while that segment's checkpoint is being read.
bool Retention::is_surplus(ChunkLog& log, const LogState& state, std::uint64_t position) {
  if (!max_bytes_ || state.end - position < *max_bytes_) return false;
  if (measured_position_ != position) {
    const runtime::Bytes records = log.find(position);
    if (records.empty() && log.load(position)) return false;
    LogState before;
    if (!records.empty()) before.apply(record_at(records.span()));
    measured_position_ = position;
    // No count exceeds its position, so an old or damaged checkpoint errs towards keeping more.
    measured_bytes_ = before.message_bytes.value_or(position);
  }
  const std::uint64_t counted = state.counted_bytes();
  return counted > measured_bytes_ && counted - measured_bytes_ >= *max_bytes_;
}

void Retention::apply(ChunkLog& log, Sealer& sealer, std::uint64_t limit, std::uint64_t now_ms) {
  const LogState& state = sealer.sealed();
  // The log begins later than its state says if an operator has removed segments.
  Place first = log.first().position > state.first.position ? log.first() : state.first;
  due_ms_ = 0;
  is_held_back_ = false;
  const auto& segments = log.segments();
  auto next = std::partition_point(segments.begin(), segments.end(), [&first](const Landmark& one) {
    return one.position <= first.position;
  });
  for (; next != segments.end(); ++next) {
    const bool has_no_message = next->offset <= first.offset;
    const bool is_old = max_age_ms_ != 0 && next->time_ms + max_age_ms_ <= now_ms;
    if (!has_no_message && !is_old && !is_surplus(log, state, next->position)) {
      if (max_age_ms_ != 0) due_ms_ = next->time_ms + max_age_ms_;
      break;
    }
    if (next->position > limit) {
      due_ms_ = now_ms;
      is_held_back_ = true;
      break;
    }
    first = {next->position, std::max(first.offset, next->offset)};
  }
  if (first != state.first) sealer.trim(first);
  if (max_age_ms_ == 0 || state.segment_time_ms == 0) return;
  const std::uint64_t ends_ms =
      state.segment_time_ms + std::max(max_age_ms_ / kSegmentsPerLimit, kSegmentAgeMinMs);
  if (now_ms >= ends_ms) return sealer.begin_segment();
  due_ms_ = due_ms_ == 0 ? ends_ms : std::min(due_ms_, ends_ms);
}

}  // namespace ringtail::queue::stream
