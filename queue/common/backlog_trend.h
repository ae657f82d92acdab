// For how long a queue's backlog has been growing.
#pragma once

#include <cstdint>

#include "queue/common/flow_facts.h"

namespace ringtail::queue {

// Follows one period of growth. It needs no timer: its owner calls note() before a change, at
// most every few seconds. The period ends when the backlog loses a quarter of what it has gained,
// or reaches no new peak for kPauseMs.
class BacklogTrend {
 public:
  static constexpr std::uint64_t kPauseMs = 30'000;

  // `published` is the queue's total of publishes.
  void note(std::uint64_t now_ms, std::uint64_t messages, std::uint64_t published) {
    if (has_ended(now_ms, messages)) {
      start_ms_ = peak_ms_ = now_ms;
      start_messages_ = peak_messages_ = messages;
      start_published_ = published;
    } else if (messages > peak_messages_) {
      peak_ms_ = noted_ms_;  // the increase came in the step that began then
      peak_messages_ = messages;
    }
    noted_ms_ = now_ms;
  }

  BacklogGrowth growth(std::uint64_t now_ms, std::uint64_t messages,
                       std::uint64_t published) const {
    if (has_ended(now_ms, messages)) return {};
    return {peak_ms_ - start_ms_, messages - start_messages_, published - start_published_};
  }

 private:
  bool has_ended(std::uint64_t now_ms, std::uint64_t messages) const {
    return noted_ms_ == 0 || now_ms - peak_ms_ >= kPauseMs || messages <= start_messages_ ||
           messages < peak_messages_ - (peak_messages_ - start_messages_) / 4;
  }

  std::uint64_t start_ms_ = 0;
  std::uint64_t start_messages_ = 0;
  std::uint64_t start_published_ = 0;
  std::uint64_t noted_ms_ = 0;  // 0: never
  std::uint64_t peak_ms_ = 0;
  std::uint64_t peak_messages_ = 0;
};

}  // namespace ringtail::queue
