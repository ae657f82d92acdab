// The messages of a ControlBus, by number; they never change their meaning (docs/FORMATS.md).
#pragma once

#include "cluster/link/control_bus.h"

namespace ringtail::cluster {

enum ControlMessage : ControlKind {
  kRaftMessage = 1,  // header and body are Raft's
  kProposal,         // the header is the proposal
  kHeartbeat,        // control.proto, by these names
  kLeaseAnswer,
  kRound,
  kRoundAcknowledged,
  kAppliedHere,
  kAppliedEverywhere,
  kOwnAddress,  // the header is to_text(MemberAddress)
  kPeerStatus,
};

}  // namespace ringtail::cluster
