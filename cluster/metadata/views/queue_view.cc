#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

const QueueMember* QueueView::member_on(NodeId node) const {
  for (const QueueMember& member : members) {
    if (member.node == node) return &member;
  }
  return nullptr;
}

const FormerReplica* QueueView::former_on(NodeId node) const {
  for (const FormerReplica& replica : former) {
    if (replica.node == node) return &replica;
  }
  return nullptr;
}

bool QueueView::has_replica_beside(NodeId node) const {
  const auto elsewhere = [node](const auto& one) { return one.node != node; };
  return std::any_of(members.begin(), members.end(), elsewhere) ||
         std::any_of(former.begin(), former.end(), elsewhere);
}

ReplicaFault QueueView::fault_on(NodeId node) const {
  const FormerReplica* replica = former_on(node);
  return replica == nullptr ? ReplicaFault::kNone : replica->fault;
}

bool QueueView::is_eligible(const QueueMember& member) const {
  return member.in_sync && fault_on(member.node) == ReplicaFault::kNone;
}

bool QueueView::has_eligible_member() const {
  return std::any_of(members.begin(), members.end(),
                     [this](const QueueMember& member) { return is_eligible(member); });
}

std::size_t QueueView::in_sync_count() const {
  return static_cast<std::size_t>(std::count_if(
      members.begin(), members.end(), [](const auto& one) { return one.in_sync && !one.ended; }));
}

std::vector<NodeId> QueueView::electors() const {
  std::vector<NodeId> ids;
  for (const QueueMember& member : members) {
    if (is_eligible(member)) ids.push_back(member.node);
  }
  for (const FormerReplica& replica : former) {
    const bool listed = std::find(ids.begin(), ids.end(), replica.node) != ids.end();
    if (replica.fault == ReplicaFault::kNone && !listed) ids.push_back(replica.node);
  }
  return ids;
}

bool QueueView::needs_promotion() const {
  return !has_eligible_member() || (rule.slack > 0 && vacant() && electors().size() <= rule.slack);
}

}  // namespace ringtail::cluster::metadata
