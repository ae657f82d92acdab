#include "broker/shard/holds/node_usage.h"

#include <utility>

namespace ringtail::broker {

void NodeUsage::set(runtime::Qid qid, MeasuredReplica replica) {
  if (const auto old = replicas.find(qid); old != replicas.end()) {
    const auto sum = vhosts.find(old->second.vhost);
    sum->second.disk_bytes -= old->second.usage.disk_bytes;
    sum->second.pinned_bytes -= old->second.usage.pinned_bytes;
    pinned_bytes -= old->second.usage.pinned_bytes;
    if (sum->second.empty()) vhosts.erase(sum);
    replicas.erase(old);
  }
  if (replica.usage.empty()) return;
  queue::ReplicaUsage& sum = vhosts[replica.vhost];
  sum.disk_bytes += replica.usage.disk_bytes;
  sum.pinned_bytes += replica.usage.pinned_bytes;
  pinned_bytes += replica.usage.pinned_bytes;
  replicas.emplace(qid, std::move(replica));
}

}  // namespace ringtail::broker
