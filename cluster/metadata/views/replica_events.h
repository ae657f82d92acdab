// What replicas report and masters request, decoded from the general fields of a ChangeView.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "cluster/metadata/commands.h"

namespace ringtail::cluster::metadata {

// MR14. The files of the replica with that QueueMember::joined are missing or corrupt.
struct DamageReport {
  NodeId node;
  std::uint64_t joined = 0;
};

// A former replica is readable up to `length`.
struct LengthReport {
  NodeId node;
  std::uint64_t joined = 0;
  std::uint64_t length = 0;
  bool ahead = false;  // MR17: it has messages beyond the position that the master restarted from
};

// MR16. The master is about to confirm a message that the former replicas lack.
struct OutdateRequest {};

// MR20. The master's epoch starts at that position.
struct EpochStart {
  std::uint64_t position = 0;
  // The revision of a SlackRequest for the usable slack, which follows at once. 0: none does.
  std::uint64_t lowers_slack_of = 0;
};

// The following requests count only while the view still has their `revision`.

// GM16. Every committed entry satisfies this lower slack.
struct SlackRequest {
  std::uint64_t revision = 0;
  std::uint64_t slack = 0;
};

// GM15. Too few members answer for a takeover.
struct ElectionRequest {
  std::uint64_t revision = 0;
};

// GM17. The mirror is to leave the in-sync set.
struct DemotionRequest {
  std::uint64_t revision = 0;
  NodeId mirror;
};

// GM17. The mirror is to become the master.
struct HandOverRequest {
  std::uint64_t revision = 0;
  NodeId mirror;
  bool steps_down = false;  // the present master also leaves the in-sync set
};

using ReplicaEvent = std::variant<DamageReport, LengthReport, OutdateRequest, EpochStart,
                                  SlackRequest, ElectionRequest, DemotionRequest, HandOverRequest>;

// None: the command is an admission, an eviction, a candidacy or an offer.
std::optional<ReplicaEvent> replica_event_of(const ChangeView& command);

}  // namespace ringtail::cluster::metadata
