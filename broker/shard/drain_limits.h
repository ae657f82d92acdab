// How long the steps of a drain may take.
#pragma once

#include <algorithm>
#include <cstdint>

namespace ringtail::broker {

struct DrainLimits {
  // Shortened so that the whole drain ends within `total_ms`. At least half of that time remains
  // available for the grace period.
  DrainLimits within(std::uint64_t total_ms) const {
    constexpr std::uint64_t kSteps = 5;  // those of `step_ms`, and one for the metadata change
    const std::uint64_t step = std::min(step_ms, total_ms / (2 * kSteps));
    return {std::min(grace_ms, total_ms - kSteps * step), step};
  }

  // For clients to acknowledge their deliveries.
  std::uint64_t grace_ms = 0;
  // For each of these: transferring masters, spreading out the closes, a connection's last
  // confirms, and the queues' answers to the closes.
  std::uint64_t step_ms = 5000;
};

}  // namespace ringtail::broker
