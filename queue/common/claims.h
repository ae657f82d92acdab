// What sessions and a former master tell a new master about earlier deliveries.
// docs/decisions/0080-reclaiming-deliveries.md numbers the rules (RC1 ...).
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "queue/common/entry.h"

namespace ringtail::queue {

// RC4. A session keeps at most so many requeues of a queue to repeat them to the next master.
inline constexpr std::size_t kClaimedRequeuesMax = 65536;

// The values travel between nodes.
enum class Settlement : std::uint8_t {
  kAccept,
  kReject,
  kRequeue,  // after a failure
  kReturn,   // the same, except that the queue's retry type does not take it for a failure
  kRelease,  // a return that is no failed delivery; needs runtime::kLossProtectionLevel
};

// A delivery that a session still holds, or has settled without knowing that this is committed.
struct Claim {
  Position position = 0;
  std::uint32_t consumer = 0;        // that holds it; 0: none
  std::uint16_t delivery_count = 0;  // as it was delivered
  Settlement how = Settlement::kAccept;
  bool held = false;  // then `how` does not apply

  bool is_requeue() const { return !held && how >= Settlement::kRequeue; }
  friend bool operator==(const Claim&, const Claim&) = default;
};

inline constexpr std::size_t kClaimsPerLetterMax = 8192;

// The token of a reclaimed delivery is its position with this bit, which no other token has.
inline constexpr std::uint64_t kReclaimedTokenBit = std::uint64_t{1} << 63;

// Which messages of a queue may have been delivered.
struct DeliveredSet {
  static constexpr std::size_t kSkippedMax = 65536;

  std::vector<std::uint64_t> up_to;  // a number for each lane
  std::vector<Position> skipped;     // below that, but never delivered
};

}  // namespace ringtail::queue
