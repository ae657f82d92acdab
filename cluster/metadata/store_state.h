// The inside of the store: its indexes, and what its parts (store.cc, store_policies.cc,
// store_saved.cc) share. Nobody else includes this.
#pragma once

#include <algorithm>
#include <boost/intrusive/list.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "broker/runtime/parted.h"
#include "cluster/metadata/access_records.h"
#include "cluster/metadata/node_table.h"
#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/placement/move_schedule.h"
#include "cluster/metadata/placement/placement_ledger.h"
#include "cluster/metadata/policies.h"
#include "cluster/metadata/store.h"
#include "cluster/metadata/vhosts/vhost_edits.h"
#include "cluster/metadata/views/queue_index.h"
#include "cluster/metadata/views/view_rules.h"

namespace ringtail::cluster::metadata {

namespace intrusive = boost::intrusive;

struct BySource;
struct ByDestination;
using SourceHook = intrusive::list_base_hook<intrusive::tag<BySource>>;
using DestinationHook = intrusive::list_base_hook<intrusive::tag<ByDestination>>;

struct ExchangeEntry;
struct Endpoint;

// One binding: in the set of all (which owns it), in the list of its source and in that of its
// destination. Key and arguments lie side by side in one allocation, because there may be millions.
struct Binding : SourceHook, DestinationHook {
  ExchangeEntry* source = nullptr;
  Endpoint* destination = nullptr;
  std::size_t hash = 0;
  std::unique_ptr<char[]> text;
  std::uint32_t key_size = 0;
  std::uint32_t arguments_size = 0;

  std::string_view key() const { return {text.get(), key_size}; }
  std::string_view arguments() const { return {text.get() + key_size, arguments_size}; }
};

template <typename Tag>
using BindingList = intrusive::list<Binding, intrusive::base_hook<intrusive::list_base_hook<Tag>>,
                                    intrusive::constant_time_size<false>>;

// What a binding may point to. `id` is unique among queues and exchanges; `age` grows with
// creation, alike in every replica.
struct Endpoint {
  Endpoint(DestinationKind destination_kind, std::uint64_t number)
      : kind(destination_kind), id(number) {}
  const DestinationKind kind;
  const std::uint64_t id;
  std::uint64_t age = 0;
  BindingList<intrusive::tag<ByDestination>> bindings_to;
};

struct Vhost;

struct QueueEntry : Endpoint, QueueIndex::Item {
  QueueEntry(std::uint64_t number, Vhost& in)
      : Endpoint(DestinationKind::kQueue, number), vhost(in) {}
  Vhost& vhost;
  std::shared_ptr<const QueueRecord> record;
};

struct ExchangeEntry : Endpoint {
  explicit ExchangeEntry(std::uint64_t number) : Endpoint(DestinationKind::kExchange, number) {}
  std::shared_ptr<const ExchangeRecord> record;
  BindingList<intrusive::tag<BySource>> bindings_from;
  bool going = false;  // being removed
};

// What makes a binding itself and no other.
struct BindingKey {
  const ExchangeEntry* source;
  const Endpoint* destination;
  std::string_view key;
  std::string_view arguments;
};

inline std::size_t mix(std::size_t hash, std::size_t more) {
  return (hash ^ more) * 0x9E3779B97F4A7C15ULL + (hash >> 29);
}

struct BindingHash {
  using is_transparent = void;
  std::size_t operator()(const std::unique_ptr<Binding>& binding) const noexcept {
    return binding->hash;
  }
  std::size_t operator()(const BindingKey& key) const noexcept {
    const std::hash<std::string_view> text;
    std::size_t hash = mix(text(key.key), key.source->id);
    hash = mix(hash, key.destination->id);
    return key.arguments.empty() ? hash : mix(hash, text(key.arguments));
  }
};

struct BindingEqual {
  using is_transparent = void;
  static BindingKey view(const BindingKey& key) { return key; }
  static BindingKey view(const std::unique_ptr<Binding>& binding) {
    return {binding->source, binding->destination, binding->key(), binding->arguments()};
  }
  template <typename Left, typename Right>
  bool operator()(const Left& left, const Right& right) const noexcept {
    const BindingKey a = view(left);
    const BindingKey b = view(right);
    return a.source == b.source && a.destination == b.destination && a.key == b.key &&
           a.arguments == b.arguments;
  }
};

// The keys are the names in the records.
struct Vhost {
  std::shared_ptr<const VhostRecord> record;
  runtime::NameMap<ExchangeEntry> exchanges;
  runtime::NameMap<QueueEntry> queues;
  std::size_t delay_queues = 0;  // of them; no limit counts these

  std::size_t declared_queues() const { return queues.size() - delay_queues; }
};

// In the order of creation, since a hash map has none.
template <typename Entry, typename Map>
std::vector<Entry*> entries_by_age(const Map& map) {
  std::vector<Entry*> entries;
  entries.reserve(map.size());
  map.for_each([&entries](Entry& entry) { entries.push_back(&entry); });
  std::sort(entries.begin(), entries.end(),
            [](const Entry* a, const Entry* b) { return a->age < b->age; });
  return entries;
}
template <typename Entry, typename Map>
void append_entries(const Map& map, std::vector<const Entry*>& out) {
  map.for_each([&out](const Entry& entry) { out.push_back(&entry); });
}
template <typename Entry>
void sort_by_age(std::vector<const Entry*>& entries) {
  std::sort(entries.begin(), entries.end(),
            [](const Entry* a, const Entry* b) { return a->age < b->age; });
}

inline BindingRecord record_of(const Binding& binding) {
  BindingRecord record;
  const ExchangeRecord& source = *binding.source->record;
  record.vhost = source.vhost;
  record.source = source.name;
  record.kind = binding.destination->kind;
  record.destination = record.kind == DestinationKind::kQueue
                           ? static_cast<const QueueEntry*>(binding.destination)->record->name
                           : static_cast<const ExchangeEntry*>(binding.destination)->record->name;
  record.routing_key = binding.key();
  record.arguments = binding.arguments();
  return record;
}

// The keys of the store's maps are the names in the records: a record is replaced under its key.
template <typename Map, typename Entry, typename RecordPtr>
void replace_record(Map& map, Entry& entry, const RecordPtr& record) {
  const auto before = std::exchange(entry.record, record);
  map.move_name(record->name);
}

// Null is the same as null.
bool same(const EffectivePolicyPtr& a, const EffectivePolicyPtr& b);

// Visits queues in order, and can be interrupted between two of them.
struct QueuePass {
  std::vector<std::pair<Vhost*, QueueEntry*>> queues = {};
  std::function<void(Vhost&, QueueEntry&)> visit = {};  // it may drop only that queue
  std::function<void()> finish = {};                    // may be empty
  std::size_t visited = 0;

  // True: it has ended.
  bool advance(std::size_t count = SIZE_MAX) {
    for (; count > 0 && visited < queues.size(); --count, ++visited) {
      visit(*queues[visited].first, *queues[visited].second);
    }
    if (visited < queues.size()) return false;
    if (finish) finish();
    return true;
  }
};

struct Store::State {
  State(std::uint64_t& store_version, std::uint64_t& store_access_version)
      : version(store_version), access_version(store_access_version) {}

  std::map<std::string, Vhost, std::less<>> vhosts;
  using BindingSet = std::unordered_set<std::unique_ptr<Binding>, BindingHash, BindingEqual>;
  runtime::Parted<BindingSet> bindings;
  // Null: there is none.
  Binding* find_binding(const BindingKey& key) const {
    const BindingSet& part = bindings.of(BindingHash()(key));
    const auto found = part.find(key);
    return found == part.end() ? nullptr : found->get();
  }
  QueueIndex queue_index;
  NodeTable nodes;
  std::set<NodeId> forgotten;  // numbers of nodes that were; each counts for one data directory
  std::uint64_t next_id = 1;
  std::uint64_t next_age = 1;
  std::uint64_t next_qid = 1;
  std::uint64_t last_mark = 0;    // of views in which a member has ended
  std::uint64_t& version;         // the store's
  std::uint64_t& access_version;  // the store's
  runtime::FeatureLevel feature_level = runtime::kBaseLevel;
  DeletionCause deletion_cause = DeletionCause::kUnknown;  // of the queue that was dropped last
  AccessRecords access;
  Policies policies;
  MoveSchedule moves;
  PlacementLedger ledger;
  std::vector<Observer*> observers;
  std::vector<ExchangeEntry*> orphans;  // auto-delete exchanges that lost their last binding
  // --- of the command that is being applied ---
  SharedRecords* shared_records = nullptr;  // null: none
  std::size_t view_changes = 0;
  QueuePass last_pass;  // its last step, which it leaves to SlicedCommand
  bool applying = false;
  bool restoring = false;  // nothing goes by itself

  Vhost* vhost(std::string_view name) {
    const auto found = vhosts.find(name);
    return found == vhosts.end() ? nullptr : &found->second;
  }
  const Vhost* vhost(std::string_view name) const {
    const auto found = vhosts.find(name);
    return found == vhosts.end() ? nullptr : &found->second;
  }

  CommandResult apply(const PutVhost& command);
  CommandResult apply(const DeleteVhost& command);
  template <VhostEdit Edit>
  CommandResult apply(const Edit& command) {
    Vhost* const where = vhost(command.vhost);
    bool creates = false;
    if constexpr (std::same_as<Edit, SetSiteRole>) creates = begins_standby(command);
    if (where == nullptr && !creates) return {Outcome::kNoVhost, nullptr, nullptr};
    VhostRecord record = where == nullptr ? VhostRecord{command.vhost} : *where->record;
    const Outcome outcome =
        edit_vhost(record, command, {feature_level, where != nullptr && where->queues.size() != 0});
    if (outcome != Outcome::kReplaced) return {outcome, nullptr, nullptr};
    where == nullptr ? create_vhost(record) : replace_vhost(*where, std::move(record));
    // Reports are frequent, and nothing that observers have concluded depends on them.
    if constexpr (std::same_as<Edit, ReportStandby>) return {outcome, nullptr, nullptr};
    return access_result(outcome);
  }
  CommandResult apply(const DeleteUser& command);
  CommandResult apply(const PutPolicy& command);
  CommandResult apply(const DeletePolicy& command);
  // Those that change nothing but the access records.
  template <typename AccessCommand>
  CommandResult apply(const AccessCommand& command) {
    if constexpr (requires { command.record.vhost; }) {
      if (!command.record.vhost.empty() && vhost(command.record.vhost) == nullptr) {
        return {Outcome::kNoVhost, nullptr, nullptr};
      }
    }
    return access_result(access.apply(command));
  }
  CommandResult access_result(Outcome outcome);
  CommandResult apply(const DeclareExchange& command);
  CommandResult apply(const DeleteExchange& command);
  CommandResult apply(const DeclareQueue& command);
  CommandResult apply(const DeleteQueue& command);
  CommandResult apply(const Bind& command);
  CommandResult apply(const Unbind& command);
  CommandResult apply(const NodeUp& command);
  CommandResult apply(const NodeDown& command);
  CommandResult apply(const ForgetNode& command);
  CommandResult apply(const ChangeView& command);
  CommandResult apply(const LeadQueues& command);
  CommandResult apply(const TransferQueue& command);
  CommandResult apply(const UseNode& command);
  CommandResult apply(const SyncQueue& command);
  CommandResult apply(const PromoteReplica& command);
  CommandResult apply(const ResizeQuorum& command);
  CommandResult apply(const EnableFeatureLevel& command);
  CommandResult apply(const SetQueueArguments& command);
  CommandResult apply(const PauseQueue& command);
  CommandResult apply(const MoveReplicas& command);
  CommandResult apply(const DecommissionNode& command);
  CommandResult apply(const SetNodeZone& command);
  CommandResult apply(const AcknowledgeLoss& command);
  CommandResult apply(const ReportPlacement& command);
  // Gives shovels and federation upstreams owners among the nodes that are in service.
  void assign_links();

  void create_vhost(const VhostRecord& record);
  void replace_vhost(Vhost& vhost, VhostRecord record);
  void create_exchange(Vhost& vhost, const ExchangeRecord& record);
  // Gives it a home, a qid and copies. Null: there is no node to have it.
  std::shared_ptr<const QueueRecord> place_queue(Vhost& vhost, const DeclareQueue& command);
  // False: there is no node to have it.
  void renew_unused_share(Vhost& where, QueueEntry& entry);
  bool create_delay_queue(Vhost& vhost, const ExchangeRecord& exchange);
  // Of exchanges whose queues were lost with a node.
  void renew_delay_queues();
  // `record` has all that is the store's to give.
  // `made`: a record of another replica, which is taken if it is the same. Null: none.
  std::shared_ptr<const QueueRecord> create_queue(Vhost& vhost, QueueRecord record,
                                                  const std::shared_ptr<const QueueRecord>& made);
  void create_binding(const BindingKey& key, const BindingRecord& record);
  // Finds both ends of a binding; anything but kDone says which is missing.
  Outcome resolve(const BindingRecord& record, BindingKey& key);
  void drop_binding(Binding& binding);
  void drop_exchange(Vhost& vhost, ExchangeEntry& entry);
  // Not while somebody walks over queues: an exchange that delays takes its own with it.
  void drop_orphans();
  void drop_queue(Vhost& vhost, QueueEntry& entry, DeletionCause cause);
  // All that is in it, and what names it; the vhost's own entry too.
  void drop_vhost(Vhost& vhost, DeletionCause cause);

  EffectivePolicyPtr policy_of(const QueueRecord& record) const;
  // Gives every queue and exchange of the vhost the policy that `recompute` says.
  void match_all_policies();
  void apply_policies(Vhost& vhost, const Policies::Recompute& recompute);
  void set_policy(Vhost& vhost, QueueEntry& entry, EffectivePolicyPtr policy);
  void set_arguments(Vhost& vhost, QueueEntry& entry, const QueueRecord& wanted);
  void set_policy(Vhost& vhost, ExchangeEntry& entry, EffectivePolicyPtr policy);

  void restore(const SavedState& saved);
  void drop_unsaved_access(const SavedState& saved);
  void drop_unsaved_bindings(const SavedState& saved);
  void drop_unsaved_resources(const SavedState& saved);
  void restore_access(const SavedState& saved);
  void restore_nodes(const SavedState& saved);
  void restore_resources(const SavedState& saved);
  bool has_places(const QueueRecord& record) const;
  void restore_queue(const std::shared_ptr<const QueueRecord>& saved);

  NodeEntry* node(NodeId id);
  NodeEntry* node_named(std::string_view name);
  // Where a queue that is declared is to live; null: nowhere. `record` has its policy.
  NodeEntry* home_of(const QueueRecord& record, bool fewest_queues);
  // Queues by age.
  using Found = std::vector<std::pair<Vhost*, QueueEntry*>>;
  Found queues_if(const std::function<bool(const QueueRecord&)>& condition);
  Found unmirrored_at(NodeId home);
  // The node must be up. Returns the last step, which ends its memberships.
  [[nodiscard]] QueuePass end_life(NodeEntry& entry, bool in_order);
  // The queues and copies of a node get places anew over the shards that it has now.
  void spread_queues(NodeEntry& at);
  // The queues of a node that have no mirrors get places on another.
  void move_queues(NodeEntry& at, NodeId of);
  void drop_queues(NodeId home, bool durable_too);  // that have no mirrors

  // --- mirrored queues (store_views.cc) ---
  ViewRules rules() { return {nodes, feature_level, last_mark}; }
  // Counts a record in what its nodes have, or no more.
  void tally(const QueueRecord& record, bool more);
  // Another place or view: counts it, and tells observers.
  void replace_queue(Vhost& where, QueueEntry& entry,
                     const std::shared_ptr<const QueueRecord>& record);
  // The same for a record that is counted already.
  void put_queue(Vhost& where, QueueEntry& entry, const std::shared_ptr<const QueueRecord>& record);
  // As the next revision.
  void set_view(Vhost& where, QueueEntry& entry, QueueView view);
  // Members have ended: finds the next master, and stores the view or drops the queue.
  void fail_over(Vhost& where, QueueEntry& entry, QueueView view);
  // After force_boot: other nodes may have confirmed what this one lacks.
  void note_forced_boot(NodeId id);
  void end_view(Vhost& where, QueueEntry& entry);
  // False: there is nothing more to do.
  bool take_step(Vhost& where, QueueEntry& entry, const PlacementStep& step);
  // Copies that join are to wait, or not. False: it is so.
  bool let_wait(Vhost& where, QueueEntry& entry, bool wait);
  // Its policy is another one: where copies are not to wait, none does.
  void end_waits(Vhost& where, QueueEntry& entry);
  // Brings a queue to where it is wanted, as far as that is possible now.
  void place(Vhost& where, QueueEntry& entry, const std::vector<NodeId>& former = {});
  // Nodes have come or gone: who may lead leads, and all are placed.
  [[nodiscard]] QueuePass settling_pass();
  [[nodiscard]] QueuePass ending_pass(NodeId id);
  // The node's disk will not come back. Queues of which nobody else has a whole copy go, or begin
  // anew on the successor.
  void lose_memberships(NodeId id, const NodeEntry* successor);
  void set_node(NodeEntry& entry, NodeRecord record);
  void forget(NodeEntry& entry);

  // --- replica moves (store_moves.cc) ---
  // The nodes of the queue's running move; empty: it has none. Drops a move that is complete or has
  // become impossible.
  std::vector<NodeId> continue_move(const QueueRecord& record);
  // Schedules or withdraws the queue's evacuation, as the nodes now require, and records whether
  // the queue waits for disk space.
  void review_evacuation(const QueueRecord& record);
  void start_moves();
  // False: the queue has no move.
  bool cancel_move(Vhost& where, QueueEntry& entry);
};

}  // namespace ringtail::cluster::metadata
