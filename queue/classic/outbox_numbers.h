// The numbers of a queue's dead letters (outbox.h). Targets discard duplicates by them, so they
// must never go back. Pure.
//
// Each run of an outbox, from a start or promotion on, uses a new block of numbers. It is above
//   - the index of the metadata log, which covers runs that stored nothing;
//   - the reservation that the previous run stored, since a crash or force_boot can lower the
//   index;
//   - a target's mark that no known run has reached, as after a restore from snapshots.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "queue/common/outbox_marks.h"

namespace ringtail::queue {

class OutboxNumbers {
 public:
  // What earlier runs have stored. Before begin().
  void restore(const OutboxRun& run) {
    if (run.is_end()) {
      reserved_ = std::max(reserved_, run.first);
    } else if (!run.positions.empty()) {
      restored_end_ = std::max(restored_end_, end_of_block(run.first + run.positions.size() - 1));
    }
  }
  // Before anything below; only the first call counts. `all_reserve`: no node of the cluster uses
  // numbers beyond a stored reservation without replacing it.
  void begin(std::uint64_t log_index, bool all_reserve) {
    if (next_ != 0) return;
    index_end_ = (log_index + 1) * kBlock;
    next_ = std::max({log_index * kBlock + 1, reserved_, restored_end_});
    const bool exact = all_reserve && reserved_ != 0 && reserved_ >= restored_end_;
    earlier_end_ = exact ? reserved_ : next_;
  }

  // The first of so many numbers.
  std::uint64_t take(std::uint64_t count = 1) { return std::exchange(next_, next_ + count); }
  // Whether a target's mark is from a history that this queue has lost. `sent`: the highest number
  // that this run has sent to that target.
  bool is_foreign(std::uint64_t mark, std::uint64_t sent) const {
    return mark >= earlier_end_ && mark > sent;
  }
  void skip_past(std::uint64_t mark) { next_ = std::max(next_, end_of_block(mark) + 1); }

  // Before take(). Returns a reservation that must be stored before numbers from reserved_from() on
  // are sent. `stored`: the next letter is stored, too.
  std::optional<std::uint64_t> reserve(bool stored) {
    const std::uint64_t end = stored || reserved_ != 0 ? reserved_ : index_end_;
    if (next_ + kBlock / 2 <= end) return std::nullopt;
    reserved_from_ = next_;
    return reserved_ = end_of_block(next_ + kBlock / 2);
  }
  // All numbers in use are below this one; 0: nothing is reserved.
  std::uint64_t reserved() const { return reserved_; }
  std::uint64_t reserved_from() const { return reserved_from_; }

 private:
  static constexpr std::uint64_t kBlock = std::uint64_t{1} << 32;
  static std::uint64_t end_of_block(std::uint64_t number) { return (number / kBlock + 1) * kBlock; }

  std::uint64_t next_ = 0;  // 0: before begin()
  std::uint64_t reserved_ = 0;
  std::uint64_t reserved_from_ = 0;
  std::uint64_t restored_end_ = 0;  // the restored letters are below
  std::uint64_t earlier_end_ = 0;   // earlier runs have used only numbers below
  std::uint64_t index_end_ = 0;     // of the log index's block
};

}  // namespace ringtail::queue
