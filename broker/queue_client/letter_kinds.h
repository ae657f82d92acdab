// The kinds of the broker's letters, and the actor that receives most of them.
#pragma once

#include "broker/runtime/ids.h"
#include "broker/runtime/letter.h"

namespace ringtail::broker {

// Some travel between nodes: what a number means is for ever.
enum BrokerLetterKind : runtime::LetterKind {
  kAdopt = runtime::kBrokerLetters,  // listener -> shard: a connection to own
  kConnectionEnded,                  // shard -> listener: one connection less
  kMemoryAlarm,                      // memory monitor -> shard
  kDiskAlarm,                        // disk monitor -> shard
  kCheckMemory,                      // shard -> memory monitor: it looks full from here
  kTrimMemory,                       // memory monitor -> shard
  kShutDown,                         // node -> shard: close every connection
  kDirectReply,                      // direct_reply.h
  kProbeReply,
  kReplyProbed,
  kShutDownDone,    // shard -> node's first shard: all are closed
  kUseCertificate,  // listener -> shard: for connections over TLS from now on
  kPeerDown,        // to itself: behind what has come from that node
  kPeerUp,
  kPeerCongested,
  kPeerReached,
  kPeerUnreached,
  kPeerRelieved,
  kCutOff,        // control shard -> shard
  kPeerAlarm,     // a node's shard 0 -> another's; shard 0 -> shard: of all other nodes together
  kPeerQuestion,  // peer_calls.h
  kPeerAnswer,
  kStartBridges,  // listener -> shard: the node serves
  // mqtt_cluster/letters.h; from runtime::kContainerLevel on.
  kClaimClientId,
  kEvictClientId,
  kClientIdFree,
  kReleaseClientId,
  kFetchRetained,
  kRetainedPage,
  // The same header; from runtime::kLossProtectionLevel on.
  kWillRequest,
  kWillReply,
  // shard/shard_barrier.h; only within a node.
  kBarrier,
  kBarrierPassed,
  // shard/client_drain.h; only within a node.
  kConsumersFinished,
  kConsumersResumed,
  kNodeHolds,     // shard 0 -> shard: the queues that one node holds
  kUsageReport,   // shard -> shard 0: shard/holds/usage_meter.h
  kDiskHeadroom,  // disk monitor -> shard
  // master_barrier.h; from runtime::kDeliverySafetyLevel on.
  kAwaitMasters = runtime::kBrokerLetters + 0x30,
  kMastersKnown,
  kSessionsFlushed,  // to itself
};

// Beside the metadata service's well-known id; invented ids have the highest bit, qids are small.
inline constexpr runtime::ActorId kBrokerShardActor{(1ULL << 62) + 0x100};
inline constexpr runtime::ActorId kMasterBarrierActor{(1ULL << 62) + 0x180};

// The address of a shard's BrokerShard.
inline runtime::Address broker_address(runtime::NodeId node, runtime::ShardId shard) {
  return {node, shard, kBrokerShardActor};
}

}  // namespace ringtail::broker
