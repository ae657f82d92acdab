// What the cluster knows: virtual hosts, users and what they may do, policies, parameters,
// exchanges, queues and bindings. Argument tables are opaque here: the bytes of a field table's
// entries (broker/codec/amqp091/field_table.h reads them).
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/feature_level.h"
#include "broker/runtime/ids.h"
#include "broker/runtime/message_format.h"
#include "cluster/metadata/queue_options.h"
#include "gm/directory.h"

namespace ringtail::cluster::metadata {

using runtime::NodeId;
using runtime::Qid;
using runtime::ShardId;

// The connection that owns an exclusive queue, unique in the life of the queue's home; 0: none.
using ConnectionId = std::uint64_t;
// Counts the incarnations of a node; the first is 1. What a life has begun ends with it.
using Life = std::uint64_t;

// What a node is used for in its present life. Unless it is open it is given no copies of mirrored
// queues and no masters, and those that it has go to other members in sync.
enum class NodeUse : std::uint8_t {
  kOpen,
  kDrained,  // by an operator, who may open it again; it serves no clients
  kStops,    // in order, soon
};

// A member of the cluster, or one that was and may come back.
struct NodeRecord {
  NodeId id;
  std::string name = {};  // "rabbit@host"; no two nodes have the same
  std::string host = {};  // where peers reach it: a name or a numeric address
  std::uint16_t port = 0;
  std::uint16_t shards = 0;
  Life life = 0;    // the present one, or the last
  bool up = false;  // its present life has not ended
  // Its last life ended in order, behind those that stopped before it and are not back: 1, 2, ...
  // 0: it did not, or the node is up.
  std::uint32_t stopped = 0;
  std::uint64_t boot = 0;  // drawn by chance for each life: asking twice for one begins one
  // Drawn by chance for each process, all lives of which have it: what lives in a process, as its
  // clients' channels do, goes on from one life of it to the next.
  std::uint64_t process = 0;
  NodeUse use = NodeUse::kOpen;  // while it is up
  // Of its present or last life. Nodes of the base level drop it from their snapshots, so the
  // store's decisions must not depend on it.
  runtime::FeatureLevel supported_level = runtime::kBaseLevel;

  // --- from runtime::kRelocationLevel on; all outlast the node's incarnation ---
  bool witness = false;          // it votes and holds nothing; fixed when the node joins
  bool decommissioning = false;  // its replicas are moved to other nodes
  std::string zone = {};         // empty: none

  // It may be given new masters, replicas and links.
  bool accepts_work() const { return up && use == NodeUse::kOpen && !witness && !decommissioning; }
};

// A limit that is not set is none.
struct VhostLimits {
  std::optional<std::uint64_t> max_connections = {};
  std::optional<std::uint64_t> max_queues = {};
  bool operator==(const VhostLimits&) const = default;
};

struct VhostRecord {
  std::string name = {};
  std::string description = {};
  std::vector<std::string> tags = {};
  std::string default_queue_type = {};  // "classic", "quorum"; empty: not set
  VhostLimits limits = {};
  bool tracing = false;                  // broker/session/tracer.h
  bool protected_from_deletion = false;  // from runtime::kLossProtectionLevel on
};

enum class PasswordHashing : std::uint8_t { kSha256, kSha512, kMd5 };

struct UserLimits {
  std::optional<std::uint64_t> max_connections = {};
  std::optional<std::uint64_t> max_channels = {};
  bool operator==(const UserLimits&) const = default;
};

struct UserRecord {
  std::string name = {};
  // 4 bytes of salt and the digest of salt and password, not encoded; empty: no login by password.
  std::string password_hash = {};
  PasswordHashing hashing = PasswordHashing::kSha256;
  std::vector<std::string> tags = {};
  UserLimits limits = {};
};

// What a user may do in a vhost: patterns (PCRE) that a resource's name is matched with. No record:
// the user may not enter.
struct PermissionRecord {
  std::string vhost = {};
  std::string user = {};
  std::string configure = {};
  std::string write = {};
  std::string read = {};
};

// Patterns that routing keys of one topic exchange are matched with. No record: any key.
struct TopicPermissionRecord {
  std::string vhost = {};
  std::string user = {};
  std::string exchange = {};
  std::string write = {};
  std::string read = {};
};

struct PolicyRecord {
  std::string vhost = {};
  std::string name = {};
  bool of_operator = false;  // an operator policy; names of the two kinds are apart
  std::string pattern = {};  // PCRE, of the names of queues and exchanges
  PolicyTarget apply_to = PolicyTarget::kAll;
  std::int64_t priority = 0;
  PolicyDefinition definition = {};
};

// A runtime parameter. Policies and vhost limits, which RabbitMQ keeps among them, are records of
// their own here. `vhost` and `component` are empty for a global parameter.
struct ParameterRecord {
  std::string component = {};
  std::string vhost = {};
  std::string name = {};
  std::string value = {};  // JSON text

  // --- shovels and federation upstreams, from runtime::kRelocationLevel on ---
  // Random, and new with each start or restart. 0: the link is paused.
  std::uint64_t run = 0;
  // The node that runs the link, set by the store. None: it is paused, or no node is in service.
  std::optional<NodeId> owner = {};

  bool paused() const { return run == 0; }
};

// The type of the exchanges that delay. What one holds back lies in a queue of its own, which has
// the exchange's name behind the prefix. No client can declare a queue of such a name.
inline constexpr std::string_view kDelayingType = "x-delayed-message";
inline constexpr std::string_view kDelayedPrefix = "amq.delayed.";

// Queues with this prefix hold MQTT state, from runtime::kContainerLevel on. No client can use
// them. What they drop is published by its own route, if it is an MQTT message.
inline constexpr std::string_view kMqttStatePrefix = "amq.mqtt.";
inline constexpr std::string_view kMqttSubscriptionPrefix = "mqtt-subscription-";
// These accept publishes only from the channel of their exclusive consumer.
inline constexpr std::string_view kMqttLogPrefix = "amq.mqtt.session.";
inline constexpr std::string_view kRetainedQueue = "amq.mqtt.retained";

struct ExchangeRecord {
  std::string vhost = {};
  std::string name = {};
  std::string type = {};
  bool durable = false;
  bool auto_delete = false;
  bool internal = false;
  bool predeclared = false;  // the default exchange and amq.*: never deleted
  std::string arguments = {};
  std::shared_ptr<const EffectivePolicy> policy = {};  // set by the store; null: none

  bool delays() const { return type == kDelayingType; }
  // If it `delays()`: the name of the queue for that.
  std::string delay_queue() const { return std::string(kDelayedPrefix) + name; }
};

// One copy of a mirrored queue: on a node, in one of its lives.
struct QueueMember {
  NodeId node;
  Life life = 0;
  ShardId shard;  // of that node
  // The revision of the first view that this copy was in; 1: the queue's first copies. A copy that
  // goes on in another life of its node keeps it: it names the copy's files.
  std::uint64_t joined = 0;
  // It has all that is committed: nothing is committed without it, and it may lead. Otherwise it
  // joins.
  bool in_sync = false;
  // Its life has ended. Only members that were in sync are kept then: such a one has all that is
  // persistent on its disk, so that it may lead when its node is back and nobody better is there.
  // Until a master that lives has it taken out (LeadQueues) nothing is committed.
  bool ended = false;
  // It joins and is brought nothing older before an operator asks for that (SyncQueue). When all
  // that is older has left the queue it is in sync all the same.
  bool waits = false;
  // While its queue elects a master (QueueView::elects): the number that the next message would get
  // by what is on its disk. 0: it has not said.
  std::uint64_t length = 0;
  friend bool operator==(const QueueMember&, const QueueMember&) = default;
};

// Why a former replica cannot become the master automatically.
enum class ReplicaFault : std::uint8_t {
  kNone,      // it has every confirmed persistent message
  kOutdated,  // it is readable, but may lack confirmed messages
  kDamaged,   // its files are missing or corrupt
  // The queue continued from a replica that may lack messages of this one. Its files are set aside.
  kSuperseded,
};

// A replica that was in sync. Its node keeps its files as long as this record exists.
struct FormerReplica {
  NodeId node = {};
  ShardId shard = {};
  std::uint64_t joined = 0;  // QueueMember::joined: identifies its files
  std::uint64_t left = 0;    // the revision in which it stopped being in sync
  ReplicaFault fault = ReplicaFault::kNone;
  // Its position: the number that its next message would get. 0: it has not reported one.
  std::uint64_t length = 0;
  bool reported = false;  // in the present life of its node
  // The lowest position from which a master has restarted since it left; 0: none has. From there on
  // a message that the master lacks was not necessarily removed.
  std::uint64_t shared_below = 0;
  // That master was elected on the evidence of one disk, and this replica has not compared yet.
  bool unchecked = false;

  // In direct views: the lowest position at which an epoch has started since it left; 0: none has.
  // Its messages below that are those of the master's history.
  std::uint64_t common_below = 0;

  // --- in direct views, for the comparison of MR17 ---
  // While it is unchecked: the revision in which it became so; 0: the view was not direct.
  std::uint64_t unchecked_since = 0;
  // Its first report since it left, or since the last in-sync replica stopped in order; 0: none.
  // Messages that it has received since may never have reached the master's disk.
  std::uint64_t settled_length = 0;
  // The view's last loss is withdrawn if this replica reports at least this length; 0: it is not.
  std::uint64_t refutes_loss_at = 0;

  // It has every confirmed message that `other` could show to be missing, and is still unchecked.
  bool covers(const FormerReplica& other) const {
    return fault == ReplicaFault::kNone && unchecked && other.unchecked && node != other.node &&
           unchecked_since != 0 && unchecked_since <= other.unchecked_since;
  }

  friend bool operator==(const FormerReplica&, const FormerReplica&) = default;
};

// Who has the copies of a mirrored queue, and who leads. Only the metadata changes it.
struct QueueView {
  std::uint64_t epoch = 1;     // grows with each new master
  std::uint64_t revision = 1;  // grows with every change
  // In ring order: the master, those in sync by age, those that join. Those that have ended are
  // where they were; one that has ended is first only while nobody can lead.
  std::vector<QueueMember> members;
  // While members have ended: the number of the mark (LeadQueues) that was set when the last of
  // them did, or when the master became that.
  std::uint64_t marked = 0;
  // All who had everything have ended, and the master is the first of them that is back. Others
  // that follow soon may have more on their disks; who has most of those leads, and nobody is led
  // for certain before.
  bool elects = false;
  // When nobody in sync was left and a member led that was not: the epoch that began so (0: there
  // was none), the revision in which it did, and that member's `joined`.
  std::uint64_t lossy_epoch = 0;
  std::uint64_t lossy_revision = 0;
  std::uint64_t lossy_joined = 0;

  // --- from runtime::kDiskFaultLevel on ---
  // At most one for each node. That node may also have a member: the same replica while it is
  // `ended` or stands for election, or the one that joins to replace it.
  std::vector<FormerReplica> former = {};
  // Messages below this number may have been delivered without the master's disk showing it.
  std::uint64_t delivered_below = 0;
  // Quorum queues: the replicas wanted, how many must have a message before it is confirmed, and
  // the nodes that an operator has removed from the group. 0 for other queues, except that a
  // classic queue that confirms_on_majority() has a quorum.
  std::uint32_t group_size = 0;
  std::uint32_t quorum = 0;
  std::vector<NodeId> excluded = {};

  // --- from runtime::kLossProtectionLevel on ---
  bool loss_acknowledged = false;  // an operator has acknowledged `lossy_epoch`
  // The `lossy_epoch` that the present one replaced; 0: none. It returns if the present one is
  // withdrawn. An acknowledged one is kept only from runtime::kMajorityConfirmLevel on.
  std::uint64_t earlier_lossy_epoch = 0;

  // --- from runtime::kMajorityConfirmLevel on ---
  // Its slack counts the electors: eligible members, and former replicas without a fault.
  gm::CommitRule rule = {};
  std::uint64_t elected_epoch = 0;  // the last epoch that belongs to an election
  std::uint64_t started_epoch = 0;  // the last one whose start the former replicas have noted
  bool earlier_loss_acknowledged = false;

  // Null: there is none.
  const QueueMember* member_on(NodeId node) const {
    for (const QueueMember& member : members) {
      if (member.node == node) return &member;
    }
    return nullptr;
  }
  const FormerReplica* former_on(NodeId node) const {
    for (const FormerReplica& replica : former) {
      if (replica.node == node) return &replica;
    }
    return nullptr;
  }
  bool has_replica_beside(NodeId node) const {
    const auto elsewhere = [node](const auto& one) { return one.node != node; };
    return std::any_of(members.begin(), members.end(), elsewhere) ||
           std::any_of(former.begin(), former.end(), elsewhere);
  }
  ReplicaFault fault_on(NodeId node) const {
    const FormerReplica* replica = former_on(node);
    return replica == nullptr ? ReplicaFault::kNone : replica->fault;
  }
  // It has every confirmed message, as far as is known and unless the view has slack.
  bool is_eligible(const QueueMember& member) const {
    return member.in_sync && fault_on(member.node) == ReplicaFault::kNone;
  }
  bool has_eligible_member() const {
    return std::any_of(members.begin(), members.end(),
                       [this](const QueueMember& member) { return is_eligible(member); });
  }
  // The nodes whose replicas may take part in an election.
  std::vector<NodeId> electors() const;
  // Members that are in sync and have not ended.
  std::size_t in_sync_count() const;
  // The queue is down, and no returning node will bring it back: see PromoteReplica.
  bool needs_promotion() const {
    return !has_eligible_member() ||
           (rule.slack > 0 && vacant() && electors().size() <= rule.slack);
  }

  // Whether messages of a former copy may have been lost with others of its age.
  bool has_lost(std::uint64_t copy_joined) const {
    return copy_joined < lossy_revision && copy_joined != lossy_joined;
  }
  bool has_unacknowledged_loss() const { return lossy_epoch != 0 && !loss_acknowledged; }
  // Nobody can lead. From runtime::kLossProtectionLevel on, only joining members may be left after
  // the node of the last in-sync one was forgotten.
  bool vacant() const {
    return members.empty() || members.front().ended || !members.front().in_sync;
  }
  // The master has said, since it became that and since a member in sync ended, that it lives.
  bool led() const {
    if (elects && !former.empty()) return false;
    return std::none_of(members.begin(), members.end(),
                        [](const QueueMember& member) { return member.ended; });
  }
  friend bool operator==(const QueueView&, const QueueView&) = default;
};

struct QueueRecord {
  Qid qid;
  NodeId home;    // where its master lives, or lived last
  ShardId shard;  // of that node
  std::string vhost = {};
  std::string name = {};
  bool durable = false;
  bool auto_delete = false;
  // It keeps what is published to a delaying exchange until it is due, comes and goes with that,
  // and has no consumers.
  bool delays = false;
  bool paused = false;  // see PauseQueue
  ConnectionId exclusive_owner = 0;
  std::string arguments = {};
  QueueOptions options = {};  // the arguments decoded, by whoever declares the queue
  std::shared_ptr<const EffectivePolicy> policy = {};  // set by the store; null: none
  // Null: it is not mirrored. `home` and `shard` are the first member's.
  std::shared_ptr<const QueueView> view = {};
  // Of the last view that it had, while it has none: the next one goes on from there. 0: it had
  // none.
  std::uint64_t last_epoch = 0;
  std::uint64_t last_revision = 0;
  // The argument tables that SetQueueArguments replaced, oldest first.
  Rare<std::vector<std::string>> former_arguments = {};
  // The exchange that it `delays` for.
  std::string_view delayed_exchange() const {
    return std::string_view(name).substr(kDelayedPrefix.size());
  }
  bool holds_mqtt_state() const { return name.starts_with(kMqttStatePrefix); }
  const QueueTypeInfo& type() const { return type_info(options.type); }

  // --- what the queue layer must know of the queues that protocols use for themselves ---
  // It accepts publishes only from the channel of its exclusive consumer.
  bool single_writer() const { return name.starts_with(kMqttLogPrefix); }
  // Before it expires, it sends its messages on as dead letters.
  bool dead_letter_on_expiry() const { return holds_mqtt_state(); }
  // Whether an operator may restore its messages after it was deleted.
  bool restorable() const {
    return durable && !exclusive() && !holds_mqtt_state() && !type().is_log;
  }
  // No length limit refuses such a message from another queue, because its publisher already has
  // the acknowledgement.
  bool exempts_forwarded(runtime::MessageFormat format) const {
    return format == runtime::MessageFormat::kMqtt && name.starts_with(kMqttSubscriptionPrefix);
  }

  // The broker has declared it for itself.
  bool internal() const { return delays || holds_mqtt_state(); }
  std::uint64_t epoch() const { return view == nullptr ? 0 : view->epoch; }
  // The current epoch, or the last one if the queue is no longer mirrored.
  std::uint64_t latest_epoch() const { return view == nullptr ? last_epoch : view->epoch; }
  bool exclusive() const { return exclusive_owner != 0; }
  bool owned_by(NodeId node, ConnectionId connection) const {
    return exclusive_owner == connection && home == node;
  }
  runtime::Address address() const { return {home, shard, runtime::ActorId{qid.value}}; }
};

// The options by which a queue treats its messages: its arguments and policies, without those
// about replicas, and without those that may not affect an internal queue.
QueueOptions options_in_force(const QueueRecord& record);

// Why a queue was deleted. The values are stored.
enum class DeletionCause : std::uint8_t {
  kUnknown = 0,  // a command from below runtime::kLossProtectionLevel, or a restored snapshot
  kClient = 1,
  kOperator = 2,  // the HTTP API, and so the CLI and the UI
  kExpired = 3,
  kAutoDelete = 4,
  kSessionEnded = 5,  // the connection, link or MQTT session that owned it
  kVhostDeleted = 6,
  kNodeForgotten = 7,
  kExchangeDeleted = 8,  // the queue of a delaying exchange
  kNodeDown = 9,         // it was not durable
};

// A change of the nodes that hold a queue. New replicas are synchronised before old ones leave.
struct ReplicaMove {
  std::string vhost = {};
  std::string name = {};
  Qid qid = {};
  // The nodes that hold the queue afterwards, the master first. An evacuation has none until it
  // starts.
  std::vector<NodeId> nodes = {};
  bool evacuation = false;  // it clears a node that is being decommissioned
  bool running = false;     // otherwise it waits for its turn
  friend bool operator==(const ReplicaMove&, const ReplicaMove&) = default;
};

enum class DestinationKind : std::uint8_t { kQueue, kExchange };

struct BindingRecord {
  std::string vhost = {};
  std::string source = {};  // an exchange
  DestinationKind kind = DestinationKind::kQueue;
  std::string destination = {};
  std::string routing_key = {};
  std::string arguments = {};
  friend bool operator==(const BindingRecord&, const BindingRecord&) = default;
};

}  // namespace ringtail::cluster::metadata
