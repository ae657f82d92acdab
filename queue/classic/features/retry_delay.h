// How long a requeued message waits before its next delivery.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>

#include "queue/common/features.h"

namespace ringtail::queue {

inline bool delays_requeue(const RetrySettings& retry, bool failed) {
  using Type = RetrySettings::Type;
  return retry.type == Type::kAll || retry.type == (failed ? Type::kFailed : Type::kReturned);
}

// `count`: the message's delivery count after this requeue. `random` is uniform over all values.
inline std::uint64_t retry_delay_ms(const RetrySettings& retry, std::uint32_t count,
                                    std::uint64_t random) {
  if (retry.min_ms == 0) return 0;
  const double attempt = std::max<std::uint32_t>(count, 1);
  const double growth = retry.multiplier == 0 ? attempt : std::pow(retry.multiplier, attempt - 1);
  const double delay =
      std::min(static_cast<double>(retry.min_ms) * growth, static_cast<double>(retry.max_ms));
  const double fraction = static_cast<double>(random >> 11) * 0x1p-53;
  return static_cast<std::uint64_t>(std::ceil(delay * (1 - retry.jitter * fraction)));
}

}  // namespace ringtail::queue
