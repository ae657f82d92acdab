// What the replicas on one node take of its disk and memory. Kept on shard 0, from the reports of
// all shards, and at most a second old. BrokerShard::usage() returns it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "queue/common/queue_actor.h"

namespace ringtail::broker {

struct MeasuredReplica {
  std::string vhost;
  std::string name;
  queue::ReplicaUsage usage;
};

struct NodeUsage {
  // Replaces what is known of a replica, in all members below.
  void set(runtime::Qid qid, MeasuredReplica replica);

  // Masters, mirrors and streams. A replica or vhost that takes nothing is left out.
  std::map<runtime::Qid, MeasuredReplica> replicas;
  std::map<std::string, queue::ReplicaUsage, std::less<>> vhosts;
  std::uint64_t pinned_bytes = 0;  // of all replicas
  // Queues are held when pinned_bytes nears this.
  std::uint64_t pinned_budget = 0;
  // Large queues are held when free space is within this many bytes of disk_free_limit. 0: never.
  std::uint64_t disk_reserve = 0;
};

}  // namespace ringtail::broker
