#include "cluster/metadata/records.h"

#include <algorithm>

#include "cluster/metadata/view.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

std::uint64_t QueueRecord::epoch() const { return view == nullptr ? 0 : view->epoch; }

std::uint64_t QueueRecord::latest_epoch() const {
  return view == nullptr ? last_epoch : view->epoch;
}

bool QueueRecord::vacant() const { return view != nullptr && view->vacant(); }

std::size_t QueueRecord::in_sync_count() const {
  return view == nullptr ? 0 : view->in_sync_count();
}

bool QueueRecord::has_in_sync_mirror() const {
  return view != nullptr && view->members.size() > 1 && view->members[1].in_sync;
}

bool QueueRecord::has_replica_beside(NodeId node) const {
  return view != nullptr && view->has_replica_beside(node);
}

bool QueueRecord::has_member_on(NodeId node) const {
  return view != nullptr && view->member_on(node) != nullptr;
}

std::vector<NodeId> QueueRecord::member_nodes() const {
  std::vector<NodeId> nodes;
  if (view == nullptr) return nodes;
  nodes.reserve(view->members.size());
  for (const QueueMember& member : view->members) nodes.push_back(member.node);
  return nodes;
}

bool may_have_forgotten_publishes(const QueueRecord& before, const QueueRecord& now) {
  if (before.view == nullptr || now.view == nullptr || before.view->elects) return false;
  if (now.view->elected_epoch > before.view->epoch) return true;  // the winner may have lagged
  const QueueMember& master = now.view->members.front();
  const QueueMember* known = before.view->member_on(master.node);
  const bool stayed = known != nullptr && !known->ended && known->life == master.life &&
                      known->joined == master.joined;
  return !stayed &&
         (master.joined <= before.view->revision || now.view->epoch > before.view->epoch + 1);
}

bool has_possible_successor(const View& view, const QueueRecord& queue) {
  if (queue.has_in_sync_mirror()) return true;
  if (queue.view == nullptr ||
      std::ranges::count(queue.view->members, false, &QueueMember::ended) < 2)
    return false;
  std::size_t nodes = 0;
  view.for_each_node([&nodes](const auto&) { ++nodes; });
  return nodes > 2;
}

}  // namespace ringtail::cluster::metadata
