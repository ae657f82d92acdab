// The store's part that knows the nodes: their lives, and what of the queues goes or moves with
// one.
#include <algorithm>
#include <utility>

#include "cluster/metadata/placement/node_removal.h"
#include "cluster/metadata/store_state.h"
#include "cluster/metadata/views/former_replicas.h"

namespace ringtail::cluster::metadata {

std::shared_ptr<const NodeRecord> Store::node(NodeId id) const {
  const NodeEntry* entry = state_->node(id);
  return entry == nullptr ? nullptr : entry->record;
}

std::shared_ptr<const NodeRecord> Store::node_named(std::string_view name) const {
  const NodeEntry* entry = state_->node_named(name);
  return entry == nullptr ? nullptr : entry->record;
}

bool Store::is_forgotten(NodeId id) const { return state_->forgotten.contains(id); }

void Store::for_each_node(
    const std::function<void(const std::shared_ptr<const NodeRecord>&)>& visit) const {
  // While one takes the place of another there are two of a name.
  std::multimap<std::string_view, const NodeEntry*> by_name;
  for (const auto& [id, entry] : state_->nodes) by_name.emplace(entry.record->name, &entry);
  for (const auto& [name, entry] : by_name) visit(entry->record);
}

bool Store::accept(NodeId from, Life life, std::uint64_t request, std::uint64_t oldest) {
  if (life == 0) return true;
  NodeEntry* entry = state_->node(from);
  if (entry == nullptr || entry->record->life != life || !entry->record->up) return false;
  if (request <= entry->last_request) return false;  // again
  if (request != entry->last_request + 1 && request != oldest) return false;
  entry->last_request = request;
  return true;
}

NodeEntry* Store::State::node(NodeId id) {
  const auto found = nodes.find(id);
  return found == nodes.end() ? nullptr : &found->second;
}

NodeEntry* Store::State::node_named(std::string_view name) {
  const auto found = std::find_if(nodes.begin(), nodes.end(), [name](const auto& item) {
    return item.second.record->name == name;
  });
  return found == nodes.end() ? nullptr : &found->second;
}

namespace {

// Null where it is not up, or a witness.
NodeEntry* up_node(NodeEntry* entry) {
  return entry != nullptr && entry->record->up && !entry->record->witness ? entry : nullptr;
}

}  // namespace

NodeEntry* Store::State::home_of(const QueueRecord& record, bool fewest_queues) {
  NodeEntry* best = up_node(node(record.home));
  if (record.exclusive()) return best;
  const std::optional<Mirrors> wish = wanted_mirrors(record.options, record.policy.get());
  const bool named = wish && wish->mode == MirrorMode::kNodes && !wish->nodes.empty();
  if (named && record.options.mirrors && !record.options.mirrors->is_default())
    return up_node(node_named(wish->nodes.front()));
  std::vector<NodeEntry*> choice;
  if (named) {
    for (const std::string& name : wish->nodes) {
      if (NodeEntry* entry = up_node(node_named(name))) choice.push_back(entry);
    }
    const bool there = std::find(choice.begin(), choice.end(), best) != choice.end();
    if (!choice.empty() && !there) best = choice.front();
  }
  const NodeEntry* const asked = best != nullptr ? best : node(record.home);
  const bool refuses =
      asked != nullptr && (asked->record->witness || asked->record->decommissioning);
  if (!fewest_queues && !refuses) return best;
  if (choice.empty()) {
    for (auto& [id, entry] : nodes) {
      if (up_node(&entry) != nullptr) choice.push_back(&entry);
    }
  }
  const auto closed = [](const NodeEntry* entry) { return !entry->record->accepts_work(); };
  if (!std::all_of(choice.begin(), choice.end(), closed)) std::erase_if(choice, closed);
  const auto least =
      std::min_element(choice.begin(), choice.end(), [](const auto* a, const auto* b) {
        return std::pair(a->masters, std::string_view(a->record->name)) <
               std::pair(b->masters, std::string_view(b->record->name));
      });
  return least == choice.end() ? nullptr : *least;
}

Store::State::Found Store::State::queues_if(
    const std::function<bool(const QueueRecord&)>& condition) {
  Found found;
  queue_index.for_each([&found](QueueIndex::Item& item) {
    auto& entry = static_cast<QueueEntry&>(item);
    found.emplace_back(&entry.vhost, &entry);
  });
  // In a loop of its own, the processor loads several records at a time.
  std::erase_if(found, [&condition](const auto& one) { return !condition(*one.second->record); });
  return found;
}

Store::State::Found Store::State::unmirrored_at(NodeId home) {
  return queues_if(
      [home](const QueueRecord& record) { return record.home == home && record.view == nullptr; });
}

void Store::State::set_node(NodeEntry& entry, NodeRecord record) {
  ++version;
  entry.record = std::make_shared<const NodeRecord>(std::move(record));
  for (Observer* observer : observers) observer->node_changed(entry.record);
}

void Store::State::drop_queues(NodeId home, bool durable_too) {
  for (const auto& [where, entry] : unmirrored_at(home)) {
    const QueueRecord& record = *entry->record;
    if (record.durable && !record.exclusive() && !durable_too) continue;
    drop_queue(*where, *entry,
               durable_too ? DeletionCause::kNodeForgotten : DeletionCause::kNodeDown);
  }
  drop_orphans();
}

QueuePass Store::State::end_life(NodeEntry& entry, bool in_order) {
  NodeRecord record = *entry.record;
  record.up = false;
  record.stopped = 0;
  for (const auto& [id, other] : nodes) {
    if (in_order) record.stopped = std::max(record.stopped, other.record->stopped + 1);
  }
  record.use = NodeUse::kOpen;
  set_node(entry, std::move(record));
  drop_queues(entry.record->id, false);
  return ending_pass(entry.record->id);
}

void Store::State::move_queues(NodeEntry& at, NodeId of) {
  for (const auto& [where, entry] : unmirrored_at(of)) {
    QueueRecord record = *entry->record;
    record.home = at.record->id;
    record.shard = emptiest_shard(at);
    replace_queue(*where, *entry, std::make_shared<const QueueRecord>(std::move(record)));
  }
}

// Its former places count no more, so none is taken off.
void Store::State::spread_queues(NodeEntry& at) {
  const NodeId id = at.record->id;
  at.queues_of_shard.assign(at.record->shards, 0);
  const auto here = queues_if([id](const QueueRecord& record) {
    if (record.view == nullptr) return record.home == id;
    return record.view->member_on(id) != nullptr || record.view->former_on(id) != nullptr;
  });
  for (const auto& [where, entry] : here) {
    const ShardId shard = emptiest_shard(at);
    QueueRecord record = *entry->record;
    if (record.view == nullptr || record.view->member_on(id) != nullptr) {
      ++at.queues_of_shard[shard.value];
    }
    if (record.home == id) record.shard = shard;
    if (record.view != nullptr) {
      auto view = std::make_shared<QueueView>(*record.view);
      ++view->revision;
      for (QueueMember& member : view->members) {
        if (member.node == id) member.shard = shard;
      }
      if (FormerReplica* replica = former_on(*view, id)) replica->shard = shard;
      record.view = std::move(view);
    } else if (entry->record->shard == shard) {
      continue;
    }
    put_queue(*where, *entry, std::make_shared<const QueueRecord>(std::move(record)));
  }
}

CommandResult Store::State::apply(const NodeUp& command) {
  // CL17: its lives would be counted from 1 again, and others have seen those end.
  if (command.record.shards == 0 || forgotten.contains(command.record.id)) {
    return {Outcome::kNoNode, nullptr, nullptr};
  }
  NodeEntry* of_that_name = node_named(command.record.name);
  if (of_that_name != nullptr && of_that_name->record->id != command.record.id) {
    if (of_that_name->record->up) return {Outcome::kNodeUp, nullptr, nullptr};
    // It would inherit the queues.
    if (command.record.witness && !of_that_name->record->witness) {
      return {Outcome::kInUse, nullptr, nullptr};
    }
  } else {
    of_that_name = nullptr;
  }
  NodeEntry& entry = nodes[command.record.id];
  if (entry.record != nullptr && entry.record->up && entry.record->boot == command.record.boot) {
    return {Outcome::kUnchanged, nullptr, nullptr, entry.record};
  }
  if (entry.record != nullptr && entry.record->up) end_life(entry, false).advance();
  NodeRecord record = command.record;
  record.life = entry.record == nullptr ? 1 : entry.record->life + 1;
  record.up = true;
  record.stopped = 0;
  record.use = NodeUse::kOpen;
  if (entry.record != nullptr) {
    record.witness = entry.record->witness;
    record.decommissioning = entry.record->decommissioning;
    record.zone = entry.record->zone;
  }
  entry.last_request = 0;
  const bool as_before = entry.record != nullptr && entry.record->shards == record.shards;
  set_node(entry, std::move(record));
  if (!as_before) spread_queues(entry);
  if (of_that_name != nullptr) {
    move_queues(entry, of_that_name->record->id);
    lose_memberships(of_that_name->record->id, &entry);
    forget(*of_that_name);
  }
  if (command.forced) note_forced_boot(command.record.id);
  // The last node that could hold them may have been forgotten through a witness.
  if (data_node_count(nodes) < nodes.size()) renew_delay_queues();
  last_pass = settling_pass();
  return {Outcome::kDone, nullptr, nullptr, entry.record};
}

CommandResult Store::State::apply(const SetNodeZone& command) {
  NodeEntry* entry = node(command.node);
  if (entry == nullptr) return {Outcome::kNoNode, nullptr, nullptr};
  NodeRecord record = *entry->record;
  record.zone = command.zone;
  set_node(*entry, std::move(record));
  return {Outcome::kDone, nullptr, nullptr, entry->record};
}

runtime::FeatureLevel Store::feature_level() const { return state_->feature_level; }

CommandResult Store::State::apply(const EnableFeatureLevel& command) {
  if (command.level <= feature_level) return {Outcome::kUnchanged, nullptr, nullptr};
  ++version;
  feature_level = command.level;
  for (Observer* observer : observers) observer->feature_level_changed(feature_level);
  settling_pass().advance();
  if (policies.set_level(feature_level)) match_all_policies();
  return {};
}

CommandResult Store::State::apply(const NodeDown& command) {
  NodeEntry* entry = node(command.node);
  if (entry == nullptr) return {Outcome::kNoNode, nullptr, nullptr};
  if (!entry->record->up || entry->record->life != command.life) {
    return {Outcome::kUnchanged, nullptr, nullptr, entry->record};
  }
  last_pass = end_life(*entry, command.in_order);
  return {Outcome::kDone, nullptr, nullptr, entry->record};
}

CommandResult Store::State::apply(const ForgetNode& command) {
  NodeEntry* entry = node(command.node);
  if (entry == nullptr) return {Outcome::kNoNode, nullptr, nullptr};
  if (entry->record->up) return {Outcome::kNodeUp, nullptr, nullptr, entry->record};
  // Resetting a single node is meant to delete everything.
  if (rules().guards_losses() && !command.force && nodes.size() > 1) {
    const Found endangered = queues_if([&](const QueueRecord& record) {
      return loses_mirrored_messages(record, command.node, feature_level);
    });
    if (!endangered.empty()) return {Outcome::kInUse, nullptr, nullptr, entry->record};
  }
  drop_queues(command.node, true);
  lose_memberships(command.node, nullptr);
  forget(*entry);
  renew_delay_queues();
  settling_pass().advance();
  return {};
}

void Store::State::forget(NodeEntry& entry) {
  ++version;
  const std::shared_ptr<const NodeRecord> record = entry.record;
  nodes.erase(record->id);
  ledger.remove(record->id);
  forgotten.insert(record->id);
  for (Observer* observer : observers) observer->node_removed(*record);
}

}  // namespace ringtail::cluster::metadata
