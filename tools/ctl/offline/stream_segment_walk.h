// Reads the records of one segment of a stream, and finds the next one behind damage.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "queue/store/format_parts.h"
#include "queue/stream/log/directory.h"
#include "queue/stream/log/log_state.h"

namespace ringtail::ctl {

// Borrows the file's content. Sizes and `at` count bytes of the file.
class StreamSegmentWalk {
 public:
  enum class Step : std::uint8_t { kRecord, kDamage, kEnd };

  // `synced`: the position up to which the log is known to have been on disk.
  StreamSegmentWalk(queue::stream::Octets content, const queue::stream::Landmark& segment,
                    std::uint64_t synced)
      : content_(content), segment_(segment), synced_(synced) {}

  Step next() {
    at_ = end_;
    if (is_finished_) return Step::kEnd;
    if (at_ == valid_until_) {
      const auto checked = queue::stream::check_records(content_.subspan(at_), position());
      if (checked.size == 0) return skip(checked.fault);
      valid_until_ = at_ + checked.size;
    }
    record_ = queue::stream::record_at(content_.subspan(at_));
    end_ = at_ + record_.size();
    fault_ = fault_of_record();
    if (fault_ == nullptr) return Step::kRecord;
    state_.reset();
    return Step::kDamage;
  }

  std::size_t at() const { return at_; }
  std::uint64_t position() const { return segment_.position + at_; }
  // After kRecord.
  const queue::stream::Record& record() const { return record_; }
  // After kDamage.
  const char* fault() const { return fault_; }
  // After kEnd: the size of an interrupted last write.
  std::size_t torn() const { return content_.size() - end_; }
  // As of the last record. None: a record since the last checkpoint was unreadable.
  const std::optional<queue::stream::LogState>& state() const { return state_; }

 private:
  const char* fault_of_record() {
    if ((record_.kind == queue::stream::RecordKind::kSegment) != (at_ == 0)) {
      return "a segment must begin with its only record of that kind";
    }
    if (at_ == 0 && queue::stream::landmark_of(record_) != segment_) {
      return "the first record does not match the file's name";
    }
    // An empty stream can be told to continue at a higher offset.
    const bool may_skip = record_.kind == queue::stream::RecordKind::kChanges;
    if (state_ &&
        (may_skip ? record_.offset < state_->next_offset : record_.offset != state_->next_offset)) {
      return "a record skips or repeats offsets";
    }
    if (record_.is_checkpoint()) state_.emplace();
    return !state_ || state_->apply(record_) ? nullptr : "a record's changes are invalid";
  }

  // At the end of the file, or at an invalid record.
  Step skip(const char* fault) {
    const bool was_synced =
        position() < synced_ || queue::stream::has_later_write(content_.subspan(at_), position());
    is_finished_ = true;
    if (!was_synced) return Step::kEnd;
    fault_ = fault != nullptr ? fault : "the file ends too early";
    state_.reset();
    for (end_ = std::min(at_ + 1, content_.size()); end_ < content_.size(); ++end_) {
      if (!has_record_at(end_)) continue;
      valid_until_ = end_;
      is_finished_ = false;
      break;
    }
    return Step::kDamage;
  }

  bool has_record_at(std::size_t at) const {
    constexpr std::size_t kPositionAt = 8;
    const std::uint64_t position = segment_.position + at;
    return content_.size() - at >= queue::stream::kRecordHeaderSize &&
           queue::store::number_at<std::uint64_t>(content_, at + kPositionAt) == position &&
           queue::stream::check_records(content_.subspan(at), position).size > 0;
  }

  const queue::stream::Octets content_;
  const queue::stream::Landmark segment_;
  const std::uint64_t synced_;
  std::size_t at_ = 0;
  std::size_t end_ = 0;
  std::size_t valid_until_ = 0;
  bool is_finished_ = false;
  const char* fault_ = nullptr;
  queue::stream::Record record_;
  std::optional<queue::stream::LogState> state_;
};

}  // namespace ringtail::ctl
