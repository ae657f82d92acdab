#include "cluster/metadata/views/replica_events.h"

namespace ringtail::cluster::metadata {

std::optional<ReplicaEvent> replica_event_of(const ChangeView& command) {
  switch (command.kind) {
    case ViewChangeKind::kAdmit:
    case ViewChangeKind::kEvict:
    case ViewChangeKind::kLead:
    case ViewChangeKind::kOffer:
      break;
    case ViewChangeKind::kDamaged:
      return DamageReport{command.node, command.joined};
    case ViewChangeKind::kReport:
    case ViewChangeKind::kAhead:
      return LengthReport{command.node, command.joined, command.length,
                          command.kind == ViewChangeKind::kAhead};
    case ViewChangeKind::kOutdate:
      return OutdateRequest{};
    case ViewChangeKind::kStart:
      return EpochStart{command.length};
    case ViewChangeKind::kStartAndLowerSlack:
      return EpochStart{command.length, command.revision};
    case ViewChangeKind::kLowerSlack:
      return SlackRequest{command.revision, command.length};
    case ViewChangeKind::kElect:
      return ElectionRequest{command.revision};
    case ViewChangeKind::kDemote:
      return DemotionRequest{command.revision, command.node};
    case ViewChangeKind::kHandOver:
    case ViewChangeKind::kStepDown:
      return HandOverRequest{command.revision, command.node,
                             command.kind == ViewChangeKind::kStepDown};
  }
  return std::nullopt;
}

}  // namespace ringtail::cluster::metadata
