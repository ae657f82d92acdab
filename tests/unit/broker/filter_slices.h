// Runs a filter to its end in slices.
#pragma once

#include <cstdint>
#include <optional>

#include "queue/common/stream_codec.h"

namespace filter_slices {

struct Outcome {
  bool matches = false;
  std::uint64_t slices = 0;
};

inline Outcome run(ringtail::queue::MessageFilter& filter, const ringtail::queue::Message& message,
                   std::uint64_t now_ms, std::int64_t slice) {
  for (std::uint64_t slices = 1;; ++slices) {
    std::int64_t budget = slice;
    if (const std::optional<bool> found = filter.matches(message, now_ms, budget))
      return {*found, slices};
  }
}

}  // namespace filter_slices
