#include "cluster/metadata/commands_codec.h"

#include <limits>
#include <map>
#include <optional>
#include <utility>

#include "cluster/metadata/commands.pb.h"
#include "cluster/metadata/records_codec.h"
#include "cluster/metadata/vhosts/site_role_codec.h"

namespace ringtail::cluster::metadata {

namespace {

void encode_capacity(const NodeCapacity& from, wire::NodeCapacity& to) {
  to.set_room(from.room);
  to.set_copied(from.copied);
  to.set_grace_ms(from.grace_ms);
}

NodeCapacity capacity_of(const wire::NodeCapacity& from) {
  return {from.room(), from.copied(), from.grace_ms()};
}

void encode_ledger(const PlacementLedger& from, wire::State& to) {
  for (const auto& [id, node] : from.nodes()) {
    wire::LedgerNode& one = *to.add_ledger_nodes();
    one.set_node(id.value);
    encode_capacity(node.capacity, *one.mutable_capacity());
    one.set_reported_in(node.reported_in);
    one.set_overdue_after(node.overdue_after);
    one.set_copied(node.copied);
  }
  for (const auto& [qid, queue] : from.queues()) {
    wire::LedgerQueue& one = *to.add_ledger_queues();
    one.set_qid(qid.value);
    one.set_bytes(queue.bytes);
    one.set_overruns(queue.overruns);
    one.set_lacks_room(queue.lacks_room);
    for (const NodeId id : queue.copying) one.add_copying(id.value);
  }
}

PlacementLedger ledger_of(const wire::State& from) {
  std::map<NodeId, PlacementLedger::Node> nodes;
  for (const wire::LedgerNode& one : from.ledger_nodes()) {
    nodes[NodeId{one.node()}] = {capacity_of(one.capacity()), one.reported_in(),
                                 one.overdue_after(), one.copied()};
  }
  std::map<Qid, PlacementLedger::Queue> queues;
  for (const wire::LedgerQueue& one : from.ledger_queues()) {
    PlacementLedger::Queue& queue = queues[Qid{one.qid()}];
    queue = {one.bytes(), one.overruns(), one.lacks_room()};
    for (const std::uint32_t id : one.copying()) queue.copying.push_back(NodeId{id});
  }
  return {std::move(nodes), std::move(queues)};
}

using runtime::Code;
using runtime::Result;
using runtime::Status;

// wire::ReplicaEvent numbers the kinds from this one on.
constexpr int kFirstReplicaEvent = static_cast<int>(ViewChangeKind::kDamaged);

// --- commands to bytes ---------------------------------------------------------------------------

void encode_declaration(const DeclareQueue& from, wire::DeclareQueue& to) {
  encode(from.record, *to.mutable_record());
  to.set_client_shard(from.client_shard.value);
  to.set_fewest_queues(from.fewest_queues);
}

void encode_queue_name(const DeleteQueue& from, wire::Queue& to) {
  to.set_vhost(from.vhost);
  to.set_name(from.name);
  to.set_qid(from.qid.value);
}

void encode_deletion(const DeleteQueue& from, wire::DeleteQueue& to) {
  encode_queue_name(from, *to.mutable_queue());
  to.set_cause(static_cast<std::uint32_t>(from.cause));
  if (!from.fence) return;
  to.mutable_fence()->set_node(from.fence->node.value);
  to.mutable_fence()->set_life(from.fence->life);
  to.mutable_fence()->set_epoch(from.fence->epoch);
}

struct CommandEncoder {
  wire::Command& to;

  void operator()(const PutVhost& c) const { encode(c.record, *to.mutable_put_vhost()); }
  void operator()(const DeleteVhost& c) const { to.set_delete_vhost(c.name); }
  void operator()(const ProtectVhost& c) const {
    to.mutable_protect_vhost()->set_name(c.vhost);
    to.mutable_protect_vhost()->set_protected_from_deletion(c.enabled);
  }
  void operator()(const SetVhostLimits& c) const {
    wire::VhostLimits& limits = *to.mutable_set_vhost_limits();
    limits.set_vhost(c.vhost);
    if (c.limits.max_connections) limits.set_max_connections(*c.limits.max_connections);
    if (c.limits.max_queues) limits.set_max_queues(*c.limits.max_queues);
    if (c.limits.max_disk_bytes) limits.set_max_disk_bytes(*c.limits.max_disk_bytes);
  }
  void operator()(const PutUser& c) const { encode(c.record, *to.mutable_put_user()); }
  void operator()(const DeleteUser& c) const { to.set_delete_user(c.name); }
  void operator()(const SetUserLimits& c) const {
    wire::UserLimits& limits = *to.mutable_set_user_limits();
    limits.set_user(c.user);
    if (c.limits.max_connections) limits.set_max_connections(*c.limits.max_connections);
    if (c.limits.max_channels) limits.set_max_channels(*c.limits.max_channels);
  }
  void operator()(const PutPermission& c) const { encode(c.record, *to.mutable_put_permission()); }
  void operator()(const DeletePermission& c) const {
    wire::Permission& name = *to.mutable_delete_permission();
    name.set_vhost(c.vhost);
    name.set_user(c.user);
  }
  void operator()(const PutTopicPermission& c) const {
    encode(c.record, *to.mutable_put_topic_permission());
  }
  void operator()(const DeleteTopicPermission& c) const {
    wire::DeleteTopicPermission& name = *to.mutable_delete_topic_permission();
    name.set_vhost(c.vhost);
    name.set_user(c.user);
    if (c.exchange) name.set_exchange(*c.exchange);
  }
  void operator()(const PutPolicy& c) const { encode(c.record, *to.mutable_put_policy()); }
  void operator()(const DeletePolicy& c) const {
    wire::DeletePolicy& name = *to.mutable_delete_policy();
    name.set_vhost(c.vhost);
    name.set_name(c.name);
    name.set_of_operator(c.of_operator);
  }
  void operator()(const PutParameter& c) const { encode(c.record, *to.mutable_put_parameter()); }
  void operator()(const DeleteParameter& c) const {
    wire::Parameter& name = *to.mutable_delete_parameter();
    name.set_component(c.component);
    name.set_vhost(c.vhost);
    name.set_name(c.name);
  }
  void operator()(const DeclareExchange& c) const {
    encode(c.record, *to.mutable_declare_exchange());
  }
  void operator()(const DeleteExchange& c) const {
    wire::DeleteExchange& name = *to.mutable_delete_exchange();
    name.set_vhost(c.vhost);
    name.set_name(c.name);
    name.set_if_unused(c.if_unused);
  }
  void operator()(const DeclareQueue& c) const {
    encode_declaration(c, *to.mutable_declare_queue());
  }
  void operator()(const DeleteQueue& c) const {
    if (c.cause == DeletionCause::kUnknown && !c.fence)
      return encode_queue_name(c, *to.mutable_delete_queue());
    encode_deletion(c, *to.mutable_delete_queue_with_cause());
  }
  void operator()(const DeclareSuperStream& c) const {
    wire::DeclareSuperStream& all = *to.mutable_declare_super_stream();
    encode(c.exchange.record, *all.mutable_exchange());
    all.set_completes(c.completes);
    for (const DeclareQueue& one : c.partitions) encode_declaration(one, *all.add_partitions());
    for (const Bind& one : c.bindings) encode(one.record, *all.add_bindings());
  }
  void operator()(const DeleteSuperStream& c) const {
    wire::DeleteSuperStream& all = *to.mutable_delete_super_stream();
    all.set_vhost(c.exchange.vhost);
    all.set_name(c.exchange.name);
    for (const DeleteQueue& one : c.partitions) encode_deletion(one, *all.add_partitions());
  }
  void operator()(const Bind& c) const { encode(c.record, *to.mutable_bind()); }
  void operator()(const Unbind& c) const { encode(c.record, *to.mutable_unbind()); }
  void operator()(const NodeUp& c) const {
    encode(c.record, c.forced ? *to.mutable_forced_node_up() : *to.mutable_node_up());
  }
  void operator()(const NodeDown& c) const {
    wire::NodeDown& down = *to.mutable_node_down();
    down.set_node(c.node.value);
    down.set_life(c.life);
    down.set_in_order(c.in_order);
    down.set_term(c.term);
  }
  void operator()(const ForgetNode& c) const {
    c.force ? to.set_force_forget_node(c.node.value) : to.set_forget_node(c.node.value);
  }
  void operator()(const AcknowledgeLoss& c) const {
    wire::AcknowledgeLoss& loss = *to.mutable_acknowledge_loss();
    loss.set_vhost(c.vhost);
    loss.set_name(c.name);
    loss.set_qid(c.qid.value);
    loss.set_lossy_epoch(c.lossy_epoch);
  }
  void operator()(const ChangeView& c) const {
    const int event = static_cast<int>(c.kind) - kFirstReplicaEvent;
    if (event >= 0) {
      to.mutable_change_replica()->set_event(static_cast<wire::ReplicaEvent>(event));
      to.mutable_change_replica()->set_joined(c.joined);
    }
    wire::ChangeView& change =
        event >= 0 ? *to.mutable_change_replica()->mutable_change() : *to.mutable_change_view();
    change.set_vhost(c.vhost);
    change.set_name(c.name);
    change.set_qid(c.qid.value);
    change.set_epoch(c.epoch);
    change.set_revision(c.revision);
    change.set_evict(c.kind == ViewChangeKind::kEvict);
    change.set_lead(c.kind == ViewChangeKind::kLead);
    change.set_length(c.length);
    change.set_node(c.node.value);
    change.set_life(c.life);
  }
  void operator()(const LeadQueues& c) const {
    wire::LeadQueues& lead = *to.mutable_lead_queues();
    lead.set_node(c.node.value);
    lead.set_life(c.life);
    lead.set_up_to(c.up_to);
  }
  void operator()(const TransferQueue& c) const {
    wire::TransferQueue& transfer = *to.mutable_transfer_queue();
    transfer.set_vhost(c.vhost);
    transfer.set_name(c.name);
    transfer.set_qid(c.qid.value);
    transfer.set_node(c.node.value);
  }
  void operator()(const SyncQueue& c) const {
    wire::SyncQueue& sync = *to.mutable_sync_queue();
    sync.set_vhost(c.vhost);
    sync.set_name(c.name);
    sync.set_qid(c.qid.value);
    sync.set_cancel(c.cancel);
  }
  void operator()(const UseNode& c) const {
    wire::UseNode& use = *to.mutable_use_node();
    use.set_node(c.node.value);
    use.set_life(c.life);
    use.set_use(encode(c.use));
  }
  void operator()(const PromoteReplica& c) const {
    wire::PromoteReplica& promote = *to.mutable_promote_replica();
    promote.set_vhost(c.vhost);
    promote.set_name(c.name);
    promote.set_qid(c.qid.value);
    if (c.node) promote.set_node(c.node->value);
  }
  void operator()(const ResizeQuorum& c) const {
    wire::ResizeQuorum& resize = *to.mutable_resize_quorum();
    resize.set_vhost(c.vhost);
    resize.set_name(c.name);
    resize.set_qid(c.qid.value);
    resize.set_node(c.node.value);
    resize.set_add(c.add);
    resize.set_size(c.size);
  }
  void operator()(const EnableFeatureLevel& c) const { to.set_enable_feature_level(c.level); }
  void operator()(const ChangeLink& c) const {
    wire::ChangeLink& change = *to.mutable_change_link();
    encode(ParameterRecord{c.component, c.vhost, c.name, "", c.run}, *change.mutable_link());
    change.set_next_run(c.next_run);
    change.set_remove(c.remove);
  }
  void operator()(const ReportPlacement& c) const {
    wire::ReportPlacement& report = *to.mutable_report_placement();
    report.set_node(c.node.value);
    report.set_life(c.life);
    if (c.capacity) encode_capacity(*c.capacity, *report.mutable_capacity());
    for (const ReportPlacement::Size& size : c.sizes) {
      auto& one = *report.add_sizes();
      one.set_qid(size.qid.value);
      one.set_bytes(size.bytes);
    }
    for (const ReportPlacement::Absence& absence : c.overdue) {
      auto& one = *report.add_overdue();
      one.set_node(absence.node.value);
      one.set_life(absence.life);
    }
  }
  void operator()(const SetSiteRole& c) const {
    wire::SetSiteRole& change = *to.mutable_set_site_role();
    change.set_vhost(c.vhost);
    change.set_revision(c.revision);
    if (c.role != nullptr) encode(*c.role, *change.mutable_role());
    change.set_keeps_progress(c.keeps_progress);
  }
  void operator()(const ReportStandby& c) const {
    wire::ReportStandby& report = *to.mutable_report_standby();
    report.set_vhost(c.vhost);
    report.set_revision(c.revision);
    encode(*c.progress, *report.mutable_progress());
  }
  void operator()(const PauseQueue& c) const {
    wire::PauseQueue& pause = *to.mutable_pause_queue();
    pause.set_vhost(c.vhost);
    pause.set_name(c.name);
    pause.set_qid(c.qid.value);
    pause.set_paused(c.paused);
  }
  void operator()(const SetQueueArguments& c) const {
    encode(c.record, *to.mutable_set_queue_arguments()->mutable_record());
    to.mutable_set_queue_arguments()->set_expected_arguments(c.expected_arguments);
  }
  void operator()(const MoveReplicas& c) const {
    wire::MoveReplicas& move = *to.mutable_move_replicas();
    for (const ReplicaMove& one : c.moves) encode(one, *move.add_moves());
    move.set_concurrency(c.concurrency);
    move.set_cancel(c.cancel);
  }
  void operator()(const DecommissionNode& c) const {
    wire::DecommissionNode& decommission = *to.mutable_decommission_node();
    decommission.set_node(c.node.value);
    decommission.set_concurrency(c.concurrency);
    decommission.set_cancel(c.cancel);
  }
  void operator()(const SetNodeZone& c) const {
    to.mutable_set_node_zone()->set_id(c.node.value);
    to.mutable_set_node_zone()->set_zone(c.zone);
  }
};

// --- bytes to commands ---------------------------------------------------------------------------

SetVhostLimits limits_of(const wire::VhostLimits& from) {
  SetVhostLimits to;
  to.vhost = from.vhost();
  if (from.has_max_connections()) to.limits.max_connections = from.max_connections();
  if (from.has_max_queues()) to.limits.max_queues = from.max_queues();
  if (from.has_max_disk_bytes()) to.limits.max_disk_bytes = from.max_disk_bytes();
  return to;
}

SetUserLimits limits_of(const wire::UserLimits& from) {
  SetUserLimits to;
  to.user = from.user();
  if (from.has_max_connections()) to.limits.max_connections = from.max_connections();
  if (from.has_max_channels()) to.limits.max_channels = from.max_channels();
  return to;
}

DeleteTopicPermission name_of(const wire::DeleteTopicPermission& from) {
  DeleteTopicPermission to{from.vhost(), from.user(), std::nullopt};
  if (from.has_exchange()) to.exchange = from.exchange();
  return to;
}

DeclareQueue declaration_of(const wire::DeclareQueue& from) {
  return {decode(from.record()), ShardId{static_cast<std::uint16_t>(from.client_shard())},
          from.fewest_queues()};
}

DeleteQueue deletion_of(const wire::DeleteQueue& from) {
  DeleteQueue to{from.queue().vhost(), from.queue().name(), Qid{from.queue().qid()}};
  if (from.cause() <= static_cast<std::uint32_t>(DeletionCause::kNodeDown)) {
    to.cause = static_cast<DeletionCause>(from.cause());
  }
  if (from.has_fence()) {
    to.fence = Fence{NodeId{from.fence().node()}, from.fence().life(), from.fence().epoch()};
  }
  return to;
}

DeclareSuperStream declaration_of(const wire::DeclareSuperStream& from) {
  DeclareSuperStream to{{decode(from.exchange())}, from.completes()};
  for (const auto& one : from.partitions()) to.partitions.push_back(declaration_of(one));
  for (const auto& one : from.bindings()) to.bindings.push_back({decode(one)});
  return to;
}

DeleteSuperStream deletion_of(const wire::DeleteSuperStream& from) {
  DeleteSuperStream to{{from.vhost(), from.name()}};
  for (const auto& one : from.partitions()) to.partitions.push_back(deletion_of(one));
  return to;
}

ChangeLink change_of(const wire::ChangeLink& from) {
  const wire::Parameter& link = from.link();
  return {link.component(), link.vhost(), link.name(), link.run(), from.next_run(), from.remove()};
}

SetSiteRole change_of(const wire::SetSiteRole& from) {
  return {from.vhost(), from.revision(),
          from.has_role() ? std::make_shared<const SiteRole>(decode(from.role())) : nullptr,
          from.keeps_progress()};
}

// Those that change who may do what, and the parameters.
std::optional<Command> decode_access(const wire::Command& from) {
  switch (from.command_case()) {
    case wire::Command::kPutVhost:
      return PutVhost{decode(from.put_vhost())};
    case wire::Command::kDeleteVhost:
      return DeleteVhost{from.delete_vhost()};
    case wire::Command::kProtectVhost:
      return ProtectVhost{from.protect_vhost().name(),
                          from.protect_vhost().protected_from_deletion()};
    case wire::Command::kSetVhostLimits:
      return limits_of(from.set_vhost_limits());
    case wire::Command::kPutUser:
      return PutUser{decode(from.put_user())};
    case wire::Command::kDeleteUser:
      return DeleteUser{from.delete_user()};
    case wire::Command::kSetUserLimits:
      return limits_of(from.set_user_limits());
    case wire::Command::kPutPermission:
      return PutPermission{decode(from.put_permission())};
    case wire::Command::kDeletePermission:
      return DeletePermission{from.delete_permission().vhost(), from.delete_permission().user()};
    case wire::Command::kPutTopicPermission:
      return PutTopicPermission{decode(from.put_topic_permission())};
    case wire::Command::kDeleteTopicPermission:
      return name_of(from.delete_topic_permission());
    case wire::Command::kPutPolicy:
      return PutPolicy{decode(from.put_policy())};
    case wire::Command::kDeletePolicy:
      return DeletePolicy{from.delete_policy().vhost(), from.delete_policy().name(),
                          from.delete_policy().of_operator()};
    case wire::Command::kPutParameter:
      return PutParameter{decode(from.put_parameter())};
    case wire::Command::kDeleteParameter:
      return DeleteParameter{from.delete_parameter().component(), from.delete_parameter().vhost(),
                             from.delete_parameter().name()};
    case wire::Command::kChangeLink:
      return change_of(from.change_link());
    case wire::Command::kSetSiteRole:
      return change_of(from.set_site_role());
    case wire::Command::kReportStandby:
      return ReportStandby{
          from.report_standby().vhost(), from.report_standby().revision(),
          std::make_shared<const StandbyProgress>(decode(from.report_standby().progress()))};
    default:
      return std::nullopt;
  }
}

ChangeView change_of(const wire::ChangeView& from) {
  const ViewChangeKind kind = from.lead()          ? ViewChangeKind::kLead
                              : from.evict()       ? ViewChangeKind::kEvict
                              : from.length() != 0 ? ViewChangeKind::kOffer
                                                   : ViewChangeKind::kAdmit;
  return {from.vhost(), from.name(),         Qid{from.qid()}, from.epoch(), from.revision(),
          kind,         NodeId{from.node()}, from.life(),     from.length()};
}

std::optional<Command> change_of(const wire::ChangeReplica& from) {
  if (!wire::ReplicaEvent_IsValid(from.event())) return std::nullopt;
  ChangeView change = change_of(from.change());
  change.kind = static_cast<ViewChangeKind>(kFirstReplicaEvent + from.event());
  change.joined = from.joined();
  return change;
}

PromoteReplica promotion_of(const wire::PromoteReplica& from) {
  PromoteReplica to{from.vhost(), from.name(), Qid{from.qid()}};
  if (from.has_node()) to.node = NodeId{from.node()};
  return to;
}

ResizeQuorum resize_of(const wire::ResizeQuorum& from) {
  return {from.vhost(), from.name(), Qid{from.qid()}, NodeId{from.node()}, from.add(), from.size()};
}

ReportPlacement placement_report_of(const wire::ReportPlacement& from) {
  ReportPlacement to{NodeId{from.node()}, from.life()};
  if (from.has_capacity()) to.capacity = capacity_of(from.capacity());
  for (const auto& one : from.sizes()) to.sizes.push_back({Qid{one.qid()}, one.bytes()});
  for (const auto& one : from.overdue()) to.overdue.push_back({NodeId{one.node()}, one.life()});
  return to;
}

MoveReplicas moves_of(const wire::MoveReplicas& from) {
  MoveReplicas to{{}, from.concurrency(), from.cancel()};
  for (const wire::ReplicaMove& move : from.moves()) to.moves.push_back(decode(move));
  return to;
}

// Those that change who has copies of a mirrored queue, and who leads; then the rest.
std::optional<Command> decode_mirroring(const wire::Command& from) {
  switch (from.command_case()) {
    case wire::Command::kChangeView:
      return change_of(from.change_view());
    case wire::Command::kChangeReplica:
      return change_of(from.change_replica());
    case wire::Command::kPromoteReplica:
      return promotion_of(from.promote_replica());
    case wire::Command::kAcknowledgeLoss:
      return AcknowledgeLoss{from.acknowledge_loss().vhost(), from.acknowledge_loss().name(),
                             Qid{from.acknowledge_loss().qid()},
                             from.acknowledge_loss().lossy_epoch()};
    case wire::Command::kResizeQuorum:
      return resize_of(from.resize_quorum());
    case wire::Command::kLeadQueues:
      return LeadQueues{NodeId{from.lead_queues().node()}, from.lead_queues().life(),
                        from.lead_queues().up_to()};
    case wire::Command::kTransferQueue:
      return TransferQueue{from.transfer_queue().vhost(), from.transfer_queue().name(),
                           Qid{from.transfer_queue().qid()}, NodeId{from.transfer_queue().node()}};
    case wire::Command::kUseNode:
      return UseNode{NodeId{from.use_node().node()}, from.use_node().life(),
                     decode(from.use_node().use())};
    case wire::Command::kSyncQueue:
      return SyncQueue{from.sync_queue().vhost(), from.sync_queue().name(),
                       Qid{from.sync_queue().qid()}, from.sync_queue().cancel()};
    case wire::Command::kMoveReplicas:
      return moves_of(from.move_replicas());
    case wire::Command::kDecommissionNode:
      return DecommissionNode{NodeId{from.decommission_node().node()},
                              from.decommission_node().concurrency(),
                              from.decommission_node().cancel()};
    case wire::Command::kReportPlacement:
      return placement_report_of(from.report_placement());
    case wire::Command::kSetNodeZone:
      return SetNodeZone{NodeId{from.set_node_zone().id()}, from.set_node_zone().zone()};
    default:
      return decode_access(from);
  }
}

std::optional<Command> decode_command(const wire::Command& from) {
  switch (from.command_case()) {
    case wire::Command::kDeclareExchange:
      return DeclareExchange{decode(from.declare_exchange())};
    case wire::Command::kDeleteExchange:
      return DeleteExchange{from.delete_exchange().vhost(), from.delete_exchange().name(),
                            from.delete_exchange().if_unused()};
    case wire::Command::kDeclareQueue:
      return declaration_of(from.declare_queue());
    case wire::Command::kDeleteQueue:
      return DeleteQueue{from.delete_queue().vhost(), from.delete_queue().name(),
                         Qid{from.delete_queue().qid()}};
    case wire::Command::kDeleteQueueWithCause:
      return deletion_of(from.delete_queue_with_cause());
    case wire::Command::kDeclareSuperStream:
      return declaration_of(from.declare_super_stream());
    case wire::Command::kDeleteSuperStream:
      return deletion_of(from.delete_super_stream());
    case wire::Command::kSetQueueArguments:
      return SetQueueArguments{decode(from.set_queue_arguments().record()),
                               from.set_queue_arguments().expected_arguments()};
    case wire::Command::kPauseQueue:
      return PauseQueue{from.pause_queue().vhost(), from.pause_queue().name(),
                        Qid{from.pause_queue().qid()}, from.pause_queue().paused()};
    case wire::Command::kBind:
      return Bind{decode(from.bind())};
    case wire::Command::kUnbind:
      return Unbind{decode(from.unbind())};
    case wire::Command::kNodeUp:
      return NodeUp{decode(from.node_up())};
    case wire::Command::kForcedNodeUp:
      return NodeUp{decode(from.forced_node_up()), true};
    case wire::Command::kEnableFeatureLevel:
      return EnableFeatureLevel{from.enable_feature_level()};
    case wire::Command::kNodeDown:
      return NodeDown{NodeId{from.node_down().node()}, from.node_down().life(),
                      from.node_down().in_order(), from.node_down().term()};
    case wire::Command::kForgetNode:
      return ForgetNode{NodeId{from.forget_node()}};
    case wire::Command::kForceForgetNode:
      return ForgetNode{NodeId{from.force_forget_node()}, true};
    default:
      return decode_mirroring(from);
  }
}

template <typename Message>
bool parse(std::string_view bytes, Message& message) {
  return bytes.size() <= std::numeric_limits<int>::max() &&
         message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

Status check_level(runtime::FeatureLevel level) {
  if (level <= runtime::kSupportedLevel) return {};
  return {Code::kUnsupported, "needs feature level " + std::to_string(level) +
                                  "; this release supports up to " +
                                  std::to_string(runtime::kSupportedLevel)};
}

// Decoding drops unknown fields and enum values, so they show when the result is encoded again.
Status check_understood(const std::string& received, const std::string& encoded_again) {
  if (received == encoded_again) return {};
  return {Code::kUnsupported, "holds a field or value that this version does not know"};
}

template <typename List, typename Add>
void encode_list(const List& list, const Add& add) {
  for (const auto& record : list) encode(*record, *add());
}

template <typename Wires, typename List>
void decode_list(const Wires& wires, List& list) {
  using Record = typename List::value_type::element_type;
  list.reserve(static_cast<std::size_t>(wires.size()));
  for (const auto& one : wires) list.push_back(std::make_shared<Record>(decode(one)));
}

}  // namespace

std::string encode(const Proposal& proposal) {
  wire::Proposal to;
  to.set_node(proposal.node.value);
  to.set_life(proposal.life);
  to.set_first_request(proposal.first_request);
  to.set_oldest_request(proposal.oldest_request);
  for (const Command& command : proposal.commands) {
    std::visit(CommandEncoder{*to.add_commands()}, command);
  }
  return to.SerializeAsString();
}

std::size_t encoded_size(const Command& command) {
  wire::Command to;
  std::visit(CommandEncoder{to}, command);
  return to.ByteSizeLong();
}

Status check_command_size(std::size_t bytes) {
  if (bytes <= kCommandBytesMax) return {};
  return {Code::kInvalid, "the metadata change has " + std::to_string(bytes) +
                              " bytes; the limit is " + std::to_string(kCommandBytesMax)};
}

Result<Proposal> decode_proposal(std::string_view bytes) {
  wire::Proposal from;
  if (!parse(bytes, from)) return Status{Code::kCorrupt, "does not hold a proposal"};
  Proposal proposal{NodeId{from.node()}, from.life(), from.first_request(), from.oldest_request()};
  proposal.commands.reserve(static_cast<std::size_t>(from.commands_size()));
  for (const wire::Command& command : from.commands()) {
    std::optional<Command> known = decode_command(command);
    if (!known) {
      return Status{Code::kUnsupported,
                    "holds a command of a kind that this version does not know"};
    }
    const auto* enable = std::get_if<EnableFeatureLevel>(&*known);
    if (enable != nullptr) RT_TRY(check_level(enable->level));
    proposal.commands.push_back(*std::move(known));
  }
  RT_TRY(check_understood(from.SerializeAsString(), encode(proposal)));
  return proposal;
}

std::string encode(const SavedState& state) {
  wire::State to;
  for (const SavedNode& node : state.nodes) {
    wire::SavedNode& saved = *to.add_nodes();
    encode(*node.record, *saved.mutable_node());
    saved.set_last_request(node.last_request);
  }
  for (const NodeId id : state.forgotten) to.add_forgotten(id.value);
  encode_list(state.vhosts, [&to] { return to.add_vhosts(); });
  encode_list(state.users, [&to] { return to.add_users(); });
  encode_list(state.permissions, [&to] { return to.add_permissions(); });
  encode_list(state.topic_permissions, [&to] { return to.add_topic_permissions(); });
  encode_list(state.policies, [&to] { return to.add_policies(); });
  encode_list(state.parameters, [&to] { return to.add_parameters(); });
  encode_list(state.exchanges, [&to] { return to.add_exchanges(); });
  encode_list(state.queues, [&to] { return to.add_queues(); });
  for (const BindingRecord& binding : state.bindings) encode(binding, *to.add_bindings());
  to.set_next_qid(state.next_qid);
  to.set_last_mark(state.last_mark);
  to.set_index(state.index);
  to.set_feature_level(state.feature_level);
  for (const ReplicaMove& move : state.moves.all()) encode(move, *to.add_moves());
  to.set_move_concurrency(state.moves.concurrency());
  encode_ledger(state.ledger, to);
  return to.SerializeAsString();
}

std::string encode_alone(const ExchangeRecord& record) {
  wire::State to;
  encode(record, *to.add_exchanges());
  return to.SerializeAsString();
}

std::string encode_alone(const QueueRecord& record) {
  wire::State to;
  encode(record, *to.add_queues());
  return to.SerializeAsString();
}

std::string encode_alone(const BindingRecord& record) {
  wire::State to;
  encode(record, *to.add_bindings());
  return to.SerializeAsString();
}

Result<SavedState> decode_state(std::string_view bytes) {
  wire::State from;
  if (!parse(bytes, from)) return Status{Code::kCorrupt, "does not hold the metadata"};
  SavedState state;
  for (const wire::SavedNode& node : from.nodes()) {
    state.nodes.push_back(
        {std::make_shared<const NodeRecord>(decode(node.node())), node.last_request()});
  }
  for (const std::uint32_t id : from.forgotten()) state.forgotten.push_back(NodeId{id});
  decode_list(from.vhosts(), state.vhosts);
  decode_list(from.users(), state.users);
  decode_list(from.permissions(), state.permissions);
  decode_list(from.topic_permissions(), state.topic_permissions);
  decode_list(from.policies(), state.policies);
  decode_list(from.parameters(), state.parameters);
  decode_list(from.exchanges(), state.exchanges);
  decode_list(from.queues(), state.queues);
  state.bindings.reserve(static_cast<std::size_t>(from.bindings_size()));
  for (const wire::Binding& binding : from.bindings()) state.bindings.push_back(decode(binding));
  state.next_qid = from.next_qid();
  state.last_mark = from.last_mark();
  state.index = from.index();
  state.feature_level = from.feature_level();
  for (const wire::ReplicaMove& move : from.moves()) state.moves.put(decode(move));
  state.moves.set_concurrency(from.move_concurrency());
  state.ledger = ledger_of(from);
  RT_TRY(check_level(state.feature_level));
  RT_TRY(check_understood(from.SerializeAsString(), encode(state)));
  return state;
}

}  // namespace ringtail::cluster::metadata
