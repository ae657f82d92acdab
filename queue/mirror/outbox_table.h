// Which messages of a mirrored queue are dead letters on their way to other queues
// (queue/classic/outbox.h): each of its members knows it, so that the next master goes on with
// them. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "queue/common/outbox_marks.h"
#include "queue/mirror/changes.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue {

class OutboxTable {
 public:
  void add(const OutboxRun& run) {
    if (run.is_end()) {
      used_up_to_ = std::max(used_up_to_, run.first);
      return;
    }
    Run& known = runs_[run.first];
    known.reason = run.reason;
    known.targets = run.targets;
    for (std::size_t at = 0; at < run.positions.size(); ++at) {
      const Position position = run.positions[at];
      // A letter that was renumbered or routed again has a higher number.
      Mark& mark = marks_[store::number_of(position)];
      if (mark.letter >= run.first + at) continue;
      ++known.alive;
      if (mark.letter != 0) release(mark.run);
      mark = {position, run.first + at, run.first};
    }
    if (known.alive == 0) runs_.erase(run.first);
  }
  // These messages have left the queue.
  void remove(NumberRange numbers) {
    for (auto at = marks_.lower_bound(numbers.first);
         at != marks_.end() && at->first <= numbers.last; at = marks_.erase(at)) {
      release(at->second.run);
    }
  }
  void clear() {
    marks_.clear();
    runs_.clear();
    used_up_to_ = 0;
  }
  std::size_t size() const { return marks_.size(); }
  // Whether every message that is in transit there is in transit here.
  bool covers(const OutboxTable& other) const {
    return std::all_of(other.marks_.begin(), other.marks_.end(),
                       [this](const auto& mark) { return marks_.contains(mark.first); });
  }

  // In the order of the letters' numbers.
  std::vector<OutboxRun> runs() const {
    std::map<std::uint64_t, const Mark*> letters;
    for (const auto& [number, mark] : marks_) letters[mark.letter] = &mark;
    std::vector<OutboxRun> all;
    const Mark* before = nullptr;
    for (const auto& [letter, mark] : letters) {
      if (before == nullptr || before->run != mark->run || before->letter + 1 != letter) {
        const Run& run = runs_.at(mark->run);
        all.push_back({letter, run.reason, run.targets, {}});
      }
      all.back().positions.push_back(mark->position);
      before = mark;
    }
    if (used_up_to_ != 0) all.push_back({.first = used_up_to_, .targets = {}, .positions = {}});
    return all;
  }

 private:
  struct Mark {
    Position position = 0;
    std::uint64_t letter = 0;  // its number
    std::uint64_t run = 0;     // that it came with
  };
  struct Run {
    DeathReason reason = DeathReason::kRejected;
    std::vector<OutboxTarget> targets;
    std::size_t alive = 0;
  };
  void release(std::uint64_t first) {
    const auto run = runs_.find(first);
    if (--run->second.alive == 0) runs_.erase(run);
  }

  std::map<std::uint64_t, Mark> marks_;  // by the numbers of the messages
  std::map<std::uint64_t, Run> runs_;    // by their first letters
  std::uint64_t used_up_to_ = 0;         // OutboxRun::is_end()
};

}  // namespace ringtail::queue
