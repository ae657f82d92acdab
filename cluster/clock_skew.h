// Estimates how far the wall clocks of other nodes are from this node's. Pure: time comes in.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/runtime/ids.h"

namespace ringtail::cluster {

class ClockSkew {
 public:
  static constexpr std::uint64_t kWarningMs = 2000;
  static constexpr std::uint64_t kWindowMs = 4000;

  // A peer sent `peer_wall_ms`, which arrived at `own_wall_ms` and at `now_ms` of a steady clock.
  // Returns the peer's offset (positive: it is ahead) when that has passed kWarningMs, or has
  // fallen to half of it again.
  std::optional<std::int64_t> heard(runtime::NodeId peer, std::uint64_t peer_wall_ms,
                                    std::uint64_t own_wall_ms, std::uint64_t now_ms);
  // Forgets nodes that have fallen silent.
  void expire(std::uint64_t now_ms);
  // The largest difference to a peer's clock, in either direction.
  std::uint64_t largest_ms() const;

 private:
  struct Peer {
    std::uint64_t window_began_ms = 0;
    std::uint64_t heard_ms = 0;
    std::optional<std::int64_t> window_offset_ms;
    std::uint64_t skew_ms = 0;
    bool warned = false;
  };

  std::map<runtime::NodeId, Peer> peers_;
};

}  // namespace ringtail::cluster
