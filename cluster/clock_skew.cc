#include "cluster/clock_skew.h"

#include <algorithm>
#include <utility>

namespace ringtail::cluster {

// A delay makes the peer's clock appear behind, so the highest offset of a window is the best.
std::optional<std::int64_t> ClockSkew::heard(runtime::NodeId peer, std::uint64_t peer_wall_ms,
                                             std::uint64_t own_wall_ms, std::uint64_t now_ms) {
  Peer& known = peers_[peer];
  const auto sample = static_cast<std::int64_t>(peer_wall_ms - own_wall_ms);
  known.heard_ms = now_ms;
  if (!known.window_offset_ms) known.window_began_ms = now_ms;
  const std::int64_t offset = std::max(known.window_offset_ms.value_or(sample), sample);
  known.window_offset_ms = offset;
  if (now_ms - known.window_began_ms < kWindowMs) return std::nullopt;
  known.window_offset_ms.reset();
  const auto bits = static_cast<std::uint64_t>(offset);
  known.skew_ms = offset < 0 ? 0 - bits : bits;
  const bool warns = known.skew_ms > (known.warned ? kWarningMs / 2 : kWarningMs);
  if (std::exchange(known.warned, warns) == warns) return std::nullopt;
  return offset;
}

void ClockSkew::expire(std::uint64_t now_ms) {
  std::erase_if(peers_,
                [now_ms](const auto& one) { return now_ms > one.second.heard_ms + kWindowMs; });
}

std::uint64_t ClockSkew::largest_ms() const {
  std::uint64_t largest = 0;
  for (const auto& [id, peer] : peers_) largest = std::max(largest, peer.skew_ms);
  return largest;
}

}  // namespace ringtail::cluster
