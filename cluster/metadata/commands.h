// Changes of the metadata. A command is applied by every replica in the same order and has the same
// outcome everywhere: Store::apply() depends on nothing but the store and the command.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <variant>
#include <vector>

#include "cluster/metadata/records.h"
#include "gm/directory.h"

namespace ringtail::cluster::metadata {

// Creates or replaces (a vhost's limits and deletion protection stay as they are); creation brings
// the pre-declared exchanges.
struct PutVhost {
  VhostRecord record;
};

// Removes all that is in the vhost, its permissions and policies too. kInUse: it is protected.
struct DeleteVhost {
  std::string name;
};

// Enables or disables a vhost's deletion protection. Needs runtime::kLossProtectionLevel.
struct ProtectVhost {
  std::string vhost;
  bool enabled = true;
};

struct SetVhostLimits {
  std::string vhost;
  VhostLimits limits;  // in the place of all that was set
};

// Creates or replaces (limits stay as they are).
struct PutUser {
  UserRecord record;
};

// Removes the user's permissions too.
struct DeleteUser {
  std::string name;
};

struct SetUserLimits {
  std::string user;
  UserLimits limits;
};

struct PutPermission {
  PermissionRecord record;
};

struct DeletePermission {
  std::string vhost;
  std::string user;
};

struct PutTopicPermission {
  TopicPermissionRecord record;
};

// `exchange` none: those for all exchanges of the vhost.
struct DeleteTopicPermission {
  std::string vhost;
  std::string user;
  std::optional<std::string> exchange;
};

// Creates or replaces; acts on the queues and exchanges of the vhost at once. What the record says
// has been validated.
struct PutPolicy {
  PolicyRecord record;
};

struct DeletePolicy {
  std::string vhost;
  std::string name;
  bool of_operator = false;
};

struct PutParameter {
  ParameterRecord record;
};

struct DeleteParameter {
  std::string component;
  std::string vhost;
  std::string name;
};

// Starts, restarts, pauses or removes a shovel or federation upstream. kUnchanged: there is no such
// parameter, or its run is no longer `run`. A late command thus cannot affect a redefined link.
struct ChangeLink {
  std::string component;
  std::string vhost;
  std::string name;
  std::uint64_t run = 0;
  std::uint64_t next_run = 0;  // 0 pauses it
  bool remove = false;
};

// Creates the exchange unless one of that name exists; equivalence is the caller's to judge. One
// that delays gets its queue with it, on the node that is up and leads the fewest (kNoNode: there
// is none; kInUse: the name of that queue is taken), and the queue goes when the exchange does.
struct DeclareExchange {
  ExchangeRecord record;
};

struct DeleteExchange {
  std::string vhost;
  std::string name;
  bool if_unused = false;
};

// Creates the queue unless one of that name exists. Its home is the record's, which must be up, or
// with `fewest_queues` the node that is up and leads the fewest (RabbitMQ: min-masters; of several
// the first by name). Where the arguments name nodes for its mirrors the first of them is its home,
// which must be up; where a policy does, one of those that are up, if any is. The store gives it
// qid and shard: an exclusive queue lives on `client_shard`, any other where its home has the
// fewest. A mirrored one has copies, all in sync, on all nodes that are wanted and up.
struct DeclareQueue {
  QueueRecord record;
  ShardId client_shard;
  bool fewest_queues = false;
  // Not a part of the command: what another replica of this node has made of it, to be shared.
  std::shared_ptr<const QueueRecord> made = {};
};

// Replaces `arguments`, `options` and `former_arguments` of the queue with the record's vhost, name
// and qid. kNoDestination: there is no such queue. kInUse: its arguments are no longer
// `expected_arguments`.
struct SetQueueArguments {
  QueueRecord record;
  std::string expected_arguments;
};

// Stops or resumes the deliveries of a queue. kNoDestination: there is no such queue. kUnchanged:
// it is so already, it is a stream or internal, or the level is below runtime::kQueueFeaturesLevel.
struct PauseQueue {
  std::string vhost;
  std::string name;
  Qid qid;
  bool paused = true;
};

// Identifies the master that made a decision about its queue.
struct Fence {
  NodeId node;
  Life life = 0;
  std::uint64_t epoch = 0;  // QueueRecord::latest_epoch

  bool holds(const QueueRecord& queue, const NodeRecord& home) const {
    return queue.home == node && queue.latest_epoch() == epoch && home.up && home.life == life;
  }
};

// Removes the queue and its bindings. Compares the qid, so that a late delete cannot remove the
// queue's successor. kUnavailable: the fence no longer holds, and the queue stays. The log carries
// the cause and the fence from runtime::kLossProtectionLevel on.
struct DeleteQueue {
  std::string vhost;
  std::string name;
  Qid qid;
  DeletionCause cause = DeletionCause::kUnknown;
  std::optional<Fence> fence = {};
};

// Of a mirrored queue, by its master. kAdmit: a member that joins is in sync from here on. kEvict:
// a member joins again, as one that has just come. kLead, by a member that joins, where nobody in
// sync can lead: it does, if the queue's policy lets it (ha-promote-on-failure, -on-shutdown) and
// nobody before it joins, too. kOffer: while the queue elects a master (QueueView::elects), of a
// member on a node in its present life, whatever the revision: its disk has messages up to that
// before `length`. When all have said so, or the master that it is time (kLead), the election is
// over. Counts only where epoch and revision are the view's; otherwise, and
// where there is no such member, kUnchanged.
// kDamaged to kAhead need runtime::kDiskFaultLevel, and count whatever the revision is. The further
// kinds need a direct view.
using ViewChangeKind = gm::ViewChange::Kind;
struct ChangeView {
  std::string vhost;
  std::string name;
  Qid qid;
  std::uint64_t epoch = 0;
  std::uint64_t revision = 0;
  ViewChangeKind kind = ViewChangeKind::kAdmit;
  NodeId node;
  Life life = 0;
  std::uint64_t length = 0;  // kOffer, kReport, kAhead, kStart; kLowerSlack: the slack
  std::uint64_t joined = 0;  // kDamaged, kReport, kAhead: which replica of the node
};

// A node says, by itself, that it lives and leads (owner.h): members that have ended are taken out
// of the views of which its present life is the master, where the last mark was `up_to` or before
// (Store::last_mark).
struct LeadQueues {
  NodeId node;
  Life life = 0;
  std::uint64_t up_to = 0;
};

// A member in sync becomes the master. kNoNode: it is none, or on a node that is to have no masters
// (UseNode). kNotReady: nobody leads for certain.
struct TransferQueue {
  std::string vhost;
  std::string name;
  Qid qid;
  NodeId node;
};

// Copies that join are brought what is older from here on, or, with `cancel`, no more of it.
// kUnchanged: there was nothing to begin or to stop. kNoNode: the queue has no mirrors.
struct SyncQueue {
  std::string vhost;
  std::string name;
  Qid qid;
  bool cancel = false;
};

// Brings back a queue that is down, accepting the loss of messages (QueueView::loss). It
// takes the replica on `node`, or else the best: the readable former replica that was in sync last,
// then one that was joining, then an empty one. CommandResult::node is the node chosen.
// kUnchanged: the queue is not down. kNoNode: `node` is down or has no replica. kNotReady: no node
// was named, and that of the best replica (CommandResult::node) is down.
struct PromoteReplica {
  std::string vhost;
  std::string name;
  Qid qid;
  std::optional<NodeId> node = {};
};

// Changes the replicas of a quorum queue: adds or removes the one on `node`, or, where `size` is
// not 0, sets their number. kUnchanged: it is so already. kNoNode: it is no quorum queue, or the
// node to add is not in service. kInUse: it is the last replica. kNotReady: the queue has no
// master, or the remaining in-sync replicas would be no majority.
struct ResizeQuorum {
  std::string vhost;
  std::string name;
  Qid qid;
  NodeId node = {};
  bool add = false;
  std::uint32_t size = 0;
};

// Raises the cluster's level. The proposer has checked that every member supports it.
struct EnableFeatureLevel {
  runtime::FeatureLevel level = runtime::kBaseLevel;
};

struct Bind {
  BindingRecord record;
};

struct Unbind {
  BindingRecord record;
};

// The two commands for super streams are compound: see parts_of(). Below
// runtime::kDeliverySafetyLevel, their parts are proposed instead, and the result is the last
// one's.
//
// kUnchanged: the exchange or a partition exists. kNoExchange: there is none to complete.
struct DeclareSuperStream {
  DeclareExchange exchange = {};
  bool completes = false;                     // the exchange exists, and is not declared
  std::vector<DeclareQueue> partitions = {};  // the new ones, in the order of their bindings
  std::vector<Bind> bindings = {};
};

// kUnchanged: the exchange is gone, or a partition has been replaced.
struct DeleteSuperStream {
  DeleteExchange exchange;
  std::vector<DeleteQueue> partitions = {};  // without fences
};

// Begins the next life of a node, a new node's first one too; a life that it had ends. A node of
// the same name that is down is replaced: it lost its disk, or was never meant to come back, and
// durable queues of which nobody else has a whole copy have the new one as their home, without
// their messages. `record.life` and
// `record.up` do not count. Where the present life was begun with the same `boot` nothing happens,
// nor for the number of a node that was forgotten or replaced (kNoNode).
struct NodeUp {
  NodeRecord record;
  bool forced = false;  // after force_boot: other nodes may have confirmed more than this log shows
};

// Ends that life, if it is the present one: the queues of the node that are not durable go, and the
// exclusive ones. Of mirrored queues that it led the next member in sync is the master, in the next
// epoch; where there is none a durable queue waits for a node that had a whole copy. `in_order`:
// the node itself says so, because it stops. Otherwise it is a leader's verdict, which counts in
// the entries of the leader's own term alone: the next leader may have heard of that node, and
// given it a lease.
struct NodeDown {
  NodeId node;
  Life life = 0;
  bool in_order = false;
  std::uint64_t term = 0;  // of the leader; 0: whatever the term
};

// A node in its present life is used for something else from here on. Where it is not open any more
// the mirrored queues that it leads for certain have, by this one entry, other masters in the next
// epoch, each a member in sync on an open node; those of which nobody there has a whole copy stay,
// until somebody has.
struct UseNode {
  NodeId node;
  Life life = 0;
  NodeUse use = NodeUse::kOpen;
};

// Forgets a node that is down, and the queues of which nobody else has a whole copy. Its number is
// kept, so that it is never used again. From runtime::kLossProtectionLevel on, kInUse: a mirrored
// queue would lose messages (node_removal.h), and the cluster has other nodes.
struct ForgetNode {
  NodeId node;
  bool force = false;  // accepts that loss; needs runtime::kLossProtectionLevel
};

// An operator has taken note of a possible loss. Needs runtime::kLossProtectionLevel. kUnchanged:
// it is acknowledged already. kNoDestination: there is no such queue, or it has another
// LossRecord::epoch.
struct AcknowledgeLoss {
  std::string vhost;
  std::string name;
  Qid qid;
  std::uint64_t lossy_epoch = 0;
};

// Schedules moves for queues that have none, and sets how many run at once. A move that is
// impossible when its turn comes, or becomes so, is dropped. With `cancel`, drops all moves except
// evacuations instead.
struct MoveReplicas {
  std::vector<ReplicaMove> moves;
  std::uint32_t concurrency = 0;  // see MoveSchedule::request_concurrency
  bool cancel = false;
};

// Starts or cancels the evacuation of a node. kNoNode: there is no such node. kInUse: no other node
// could hold queues.
struct DecommissionNode {
  NodeId node;
  std::uint32_t concurrency = 0;  // see MoveSchedule::request_concurrency
  bool cancel = false;
};

// Affects later placements only.
struct SetNodeZone {
  NodeId node;
  std::string zone;
};

// What a node has measured for placement (placement_ledger.h). kUnchanged: that incarnation has
// ended, or the level is below runtime::kDeliverySafetyLevel.
struct ReportPlacement {
  struct Size {
    Qid qid;
    std::uint64_t bytes = 0;
  };
  struct Absence {
    NodeId node;
    Life life = 0;
  };
  NodeId node;
  Life life = 0;
  std::optional<NodeCapacity> capacity = {};
  std::vector<Size> sizes = {};       // of queues that it leads
  std::vector<Absence> overdue = {};  // nodes whose grace period has passed
};

// Replaces a vhost's role if it still has `revision`; 0 stands for no role. A vhost that becomes a
// standby is created if necessary. kUnchanged: the revision differs. kInUse: it is to become a
// standby and has queues. kNotReady: the level is below runtime::kDeliverySafetyLevel.
struct SetSiteRole {
  std::string vhost;
  std::uint64_t revision = 0;
  std::shared_ptr<const SiteRole> role = {};  // null removes it
  bool keeps_progress = true;                 // otherwise `role` has the new progress
};

// kUnchanged: the role has another revision.
struct ReportStandby {
  std::string vhost;
  std::uint64_t revision = 0;
  std::shared_ptr<const StandbyProgress> progress = {};  // never null
};

using CommandVariant = std::variant<
    PutVhost, DeleteVhost, SetVhostLimits, PutUser, DeleteUser, SetUserLimits, PutPermission,
    DeletePermission, PutTopicPermission, DeleteTopicPermission, PutPolicy, DeletePolicy,
    PutParameter, DeleteParameter, DeclareExchange, DeleteExchange, DeclareQueue, DeleteQueue, Bind,
    Unbind, NodeUp, NodeDown, ForgetNode, ChangeView, LeadQueues, TransferQueue, UseNode, SyncQueue,
    PromoteReplica, ResizeQuorum, EnableFeatureLevel, ChangeLink, SetQueueArguments, MoveReplicas,
    DecommissionNode, SetNodeZone, AcknowledgeLoss, ProtectVhost, PauseQueue, ReportPlacement,
    DeclareSuperStream, DeleteSuperStream, SetSiteRole, ReportStandby>;

template <typename Kind, typename Variant>
inline constexpr bool kIsAlternative = false;
template <typename Kind, typename... Kinds>
inline constexpr bool kIsAlternative<Kind, std::variant<Kinds...>> = (std::is_same_v<Kind, Kinds> ||
                                                                      ...);

template <typename Kind>
concept CommandKind = kIsAlternative<Kind, CommandVariant>;

// Any one command; read it with std::visit or std::get_if. The members are defined in commands.cc,
// because compiling them for so large a variant takes seconds in every unit that uses them.
class Command : public CommandVariant {
 public:
  Command();
  template <CommandKind Kind>
  Command(Kind command);
  Command(const Command& other);
  Command(Command&& other) noexcept;
  Command& operator=(const Command& other);
  Command& operator=(Command&& other) noexcept;
  ~Command();
};

// Whether this is a verdict of a leader in an entry of another leader's term.
inline bool is_void(const Command& command, std::uint64_t term) {
  const auto* const down = std::get_if<NodeDown>(&command);
  return down != nullptr && down->term != 0 && down->term != term;
}

enum class Outcome : std::uint8_t {
  kDone,       // created, removed, bound, unbound
  kUnchanged,  // it was so already: exists, is absent, is bound, is not bound
  kReplaced,   // a Put: there was one, and it was changed
  kNoVhost,
  kNoUser,
  kQueueLimit,     // the vhost has as many queues as its limit allows
  kNoExchange,     // of a binding: the source
  kNoDestination,  // of a binding: the destination queue or exchange
  kInUse,          // exchange delete if-unused: it is the source of bindings; DeclareExchange
  kNoNode,         // there is no such node (any more), or (of a declaration) it is not up
  kNodeUp,         // of a node to forget: it is up; of one that comes: another of its name is up
  kNotReady,       // of a transfer: the queue is not led for certain at the moment
  kUnavailable,    // nobody knows: no majority has agreed in time, it may happen yet
  kNoRoom,         // of ResizeQuorum: the replica would not fit on the disk of the node
};

class View;

template <typename Kind>
concept CompoundCommand =
    std::is_same_v<Kind, DeclareSuperStream> || std::is_same_v<Kind, DeleteSuperStream>;

// The commands that a compound one applies, in order. Empty: it is not compound.
std::vector<Command> parts_of(const Command& command);
// kDone: all parts of the compound command can be applied. Otherwise none is.
Outcome check_compound(const View& view, const Command& command);

// What came of a command. The records are those in force after it (null when there is none).
struct CommandResult {
  Outcome outcome = Outcome::kDone;
  std::shared_ptr<const QueueRecord> queue;
  std::shared_ptr<const ExchangeRecord> exchange;
  std::shared_ptr<const NodeRecord> node = {};
};

}  // namespace ringtail::cluster::metadata
