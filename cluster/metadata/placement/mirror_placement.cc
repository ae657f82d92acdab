#include "cluster/metadata/placement/mirror_placement.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

namespace {

using Kind = PlacementStepKind;
using Nodes = std::span<const PlacementNode>;
using Ids = std::vector<NodeId>;

bool among(std::span<const NodeId> ids, NodeId id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}

std::size_t copies_wanted(const Mirrors& wish, Nodes nodes) {
  if (wish.mode == MirrorMode::kMajority) return nodes.size() / 2 + 1;
  return static_cast<std::size_t>(std::max<std::uint64_t>(1, wish.count));
}

// `has`: those that have a copy.
Ids listed(const Mirrors& wish, Nodes nodes, std::span<const NodeId> has) {
  Ids ids;
  for (const std::string& name : wish.nodes) {
    for (const PlacementNode& node : nodes) {
      const bool usable = node.up && !node.full && (!node.closed || among(has, node.id));
      if (usable && node.name == name && !among(ids, node.id)) ids.push_back(node.id);
    }
  }
  return ids;
}

// `ids`, which are members in ring order, reduced to `count`: the first, then in-sync members
// before returning ones before others, spread over the zones.
Ids thinned_out(Ids ids, std::size_t count, const QueueView& view, Nodes nodes) {
  if (ids.size() <= count) return ids;
  Ids kept = {ids.front()};
  const auto rank = [&](NodeId id) {
    const PlacementNode& node = *find_node(nodes, id);
    return std::tuple(among(kept, id), !view.member_on(id)->in_sync, !node.keeps_place,
                      node.leaving, zone_sharers(node, kept, nodes));
  };
  while (kept.size() < count) {
    kept.push_back(*std::min_element(ids.begin(), ids.end(),
                                     [&rank](NodeId a, NodeId b) { return rank(a) < rank(b); }));
  }
  return kept;
}

// The nodes for a queue that wants `count` replicas and has the members `ids`. A returning replica
// displaces an unfinished new one. An absent one keeps its place, unless the queue would be left
// with too few to confirm, or with a single copy after a crash.
Ids counted(Ids ids, std::size_t count, const QueueView& view, Nodes nodes,
            std::span<const NodeId> former) {
  const auto established = static_cast<std::size_t>(std::ranges::count_if(ids, [&](NodeId id) {
    return id == ids.front() || view.member_on(id)->in_sync || find_node(nodes, id)->keeps_place;
  }));
  Ids returning;
  std::size_t absent = 0;
  bool crashed = false;
  for (const PlacementNode& node : nodes) {
    if (!node.keeps_place || among(ids, node.id)) continue;
    if (!node.up) {
      ++absent;
      crashed = crashed || !node.closed;
    } else if (established + returning.size() < count) {
      returning.push_back(node.id);
    }
  }
  ids = thinned_out(std::move(ids), count - returning.size(), view, nodes);
  ids.insert(ids.end(), returning.begin(), returning.end());
  const std::size_t minimum = std::max<std::size_t>(crashed ? 2 : 1, view.rule.min_in_sync);
  const std::size_t held = std::min(absent, count - std::min(count, minimum));
  return filled_up(std::move(ids), count - held, nodes, former);
}

// With ha-mode all, a leaving node gets a replica only if publishes would be refused without it.
Ids on_all_nodes(Ids ids, const Mirrors& wish, Nodes nodes) {
  const auto count = std::count_if(nodes.begin(), nodes.end(), [&ids](const PlacementNode& node) {
    return among(ids, node.id) || (node.up && !node.closed && !node.leaving && !node.full);
  });
  return filled_up(std::move(ids),
                   std::max<std::size_t>(static_cast<std::size_t>(count), wish.count), nodes);
}

// The nodes that are up and are to have a copy, those that would rather lead first. In a view that
// is led no member has ended, and members in sync come first.
Ids wanted(const std::optional<Mirrors>& wish, const QueueView& view, Nodes nodes,
           std::span<const NodeId> former) {
  Ids ids;
  if (!wish) return {view.members.front().node};
  for (const QueueMember& member : view.members) ids.push_back(member.node);
  if (view.group_size != 0) {
    std::vector<PlacementNode> usable(nodes.begin(), nodes.end());
    std::erase_if(usable, [&view](const auto& node) { return among(view.excluded, node.id); });
    std::erase_if(ids, [&view](NodeId id) { return among(view.excluded, id); });
    ids = counted(std::move(ids), view.group_size, view, usable, former);
    return ids.empty() ? Ids{view.members.front().node} : ids;
  }
  switch (wish->mode) {
    case MirrorMode::kAll:
      return on_all_nodes(std::move(ids), *wish, nodes);
    case MirrorMode::kNodes: {
      Ids named = listed(*wish, nodes, ids);
      // The present members stay until the named nodes can take their places.
      const bool lacks_room = std::ranges::any_of(nodes, [&wish](const PlacementNode& node) {
        return node.up && node.full && std::ranges::count(wish->nodes, node.name) != 0;
      });
      for (const NodeId id : ids) {
        if (lacks_room && !among(named, id)) named.push_back(id);
      }
      return named.empty() ? ids : named;  // none of them is there: all stays as it is
    }
    case MirrorMode::kExactly:
    case MirrorMode::kMajority:
      return counted(std::move(ids), copies_wanted(*wish, nodes), view, nodes, former);
  }
  return ids;
}

// To masters.
bool is_closed(Nodes nodes, NodeId id) {
  const PlacementNode* const node = find_node(nodes, id);
  return node != nullptr && (node->closed || node->leaving);
}

// Of those that are to have a copy: who leads in the place of a master on a closed node. It has the
// whole of it, and the fewest masters; none: nobody can.
std::optional<NodeId> relief_of(const QueueView& view, const Ids& ids, Nodes nodes) {
  const PlacementNode* best = nullptr;
  for (const PlacementNode& node : nodes) {
    const QueueMember* const member = view.member_on(node.id);
    if (node.closed || !among(ids, node.id) || member == nullptr || !member->in_sync) continue;
    if (best == nullptr ||
        std::pair(node.leaving, node.masters) < std::pair(best->leaving, best->masters)) {
      best = &node;
    }
  }
  // A leaving node relieves only a node that is drained or stops.
  if (best != nullptr && best->leaving && !find_node(nodes, view.members.front().node)->closed) {
    return std::nullopt;
  }
  return best == nullptr ? std::nullopt : std::optional(best->id);
}

NodeId first_open(const Ids& ids, Nodes nodes) {
  const auto found =
      std::find_if(ids.begin(), ids.end(), [nodes](NodeId id) { return !is_closed(nodes, id); });
  return found == ids.end() ? ids.front() : *found;
}

// A member leaves only when all of `ids` are in sync, unless it is not in sync itself.
PlacementStep step_towards(const Ids& ids, NodeId next_master, const QueueView& view) {
  bool all_in_sync = true;
  for (const NodeId id : ids) {
    const QueueMember* member = view.member_on(id);
    if (member == nullptr) return {Kind::kJoin, id};
    all_in_sync = all_in_sync && member->in_sync;
  }
  for (const QueueMember& member : view.members) {
    if (!member.in_sync && !among(ids, member.node)) return {Kind::kLeave, member.node};
  }
  if (!all_in_sync) return {};
  if (next_master != view.members.front().node) return {Kind::kLead, next_master};
  for (const QueueMember& member : view.members) {
    if (!among(ids, member.node)) return {Kind::kLeave, member.node};
  }
  return {};
}

}  // namespace

// A node that stops gracefully stays closed while it is down.
PlacementNode placement_node(const NodeRecord& record, std::size_t copies, std::size_t masters) {
  return {record.id,
          record.name,
          record.up,
          copies,
          masters,
          record.use != NodeUse::kOpen || record.stopped != 0,
          record.decommissioning,
          record.zone,
          record.life};
}

const PlacementNode* find_node(Nodes nodes, NodeId id) {
  const auto found = std::find_if(nodes.begin(), nodes.end(),
                                  [id](const PlacementNode& node) { return node.id == id; });
  return found == nodes.end() ? nullptr : &*found;
}

std::size_t zone_sharers(const PlacementNode& node, std::span<const NodeId> ids, Nodes nodes) {
  if (node.zone.empty()) return 0;
  return static_cast<std::size_t>(
      std::count_if(nodes.begin(), nodes.end(), [&](const PlacementNode& other) {
        return other.id != node.id && other.zone == node.zone && among(ids, other.id);
      }));
}

std::optional<Mirrors> wish_of(const QueueRecord& record) {
  if (record.exclusive()) return std::nullopt;
  std::optional<Mirrors> wish = wanted_mirrors(record.options, record.policy.get());
  if (wish && wish->mode == MirrorMode::kAll) {
    wish->count = wanted_in_sync(record.options, record.policy.get());
  }
  return wish;
}

Ids filled_up(Ids first, std::size_t count, Nodes nodes, std::span<const NodeId> former) {
  const auto rank = [&](const PlacementNode& node) {
    return std::tuple(node.leaving, zone_sharers(node, first, nodes), !among(former, node.id),
                      node.copies, node.name);
  };
  while (first.size() < count) {
    const PlacementNode* best = nullptr;
    for (const PlacementNode& node : nodes) {
      if (!node.up || node.closed || node.full || among(first, node.id)) continue;
      if (best == nullptr || rank(node) < rank(*best)) best = &node;
    }
    if (best == nullptr) break;
    first.push_back(best->id);
  }
  return first;
}

PlacementStep next_step(const std::optional<Mirrors>& wish, const QueueView& view, Nodes nodes,
                        std::span<const NodeId> former) {
  if (view.vacant() || !view.led()) return {};
  // Only the first copy that a queue ever had can be all of it (QueueMember::joined).
  if (!wish && view.members.size() == 1 && view.members.front().joined == 1) {
    return {Kind::kUnmirror, view.members.front().node};
  }
  const Ids ids = wanted(wish, view, nodes, former);
  const NodeId master = view.members.front().node;
  if (is_closed(nodes, master)) {
    if (const auto next = relief_of(view, ids, nodes)) return {Kind::kLead, *next};
  }
  return step_towards(ids, among(ids, master) ? master : first_open(ids, nodes), view);
}

PlacementStep next_step_to(const Ids& targets, const QueueView& view, Nodes nodes) {
  if (view.vacant() || !view.led()) return {};
  if (is_closed(nodes, view.members.front().node)) {
    Ids members;
    for (const QueueMember& member : view.members) members.push_back(member.node);
    if (const auto next = relief_of(view, members, nodes)) return {Kind::kLead, *next};
  }
  return step_towards(targets, targets.front(), view);
}

std::vector<NodeId> first_mirrors(const Mirrors& wish, NodeId home, Nodes nodes) {
  Ids ids = {home};
  switch (wish.mode) {
    case MirrorMode::kAll:
      ids = on_all_nodes(std::move(ids), wish, nodes);
      break;
    case MirrorMode::kNodes:
      for (const NodeId id : listed(wish, nodes, ids)) ids.push_back(id);
      break;
    case MirrorMode::kExactly:
    case MirrorMode::kMajority:
      ids = filled_up(std::move(ids), copies_wanted(wish, nodes), nodes, {});
      break;
  }
  std::vector<NodeId> by_name;
  for (const PlacementNode& node : nodes) {
    if (node.id != home && among(ids, node.id)) by_name.push_back(node.id);
  }
  return by_name;
}

}  // namespace ringtail::cluster::metadata
