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

// What a node tells placement about itself.
struct NodeCapacity {
  std::uint64_t room = 0;      // the bytes that new replicas may take on its disk
  std::uint64_t copied = 0;    // PlacementLedger::Node::copied before `room` was measured
  std::uint64_t grace_ms = 0;  // how long its replicas keep their places while it is down
};

// A limit that is not set is none.
struct VhostLimits {
  std::optional<std::uint64_t> max_connections = {};
  std::optional<std::uint64_t> max_queues = {};
  // What its queues may store on each node; from runtime::kDeliverySafetyLevel on.
  std::optional<std::uint64_t> max_disk_bytes = {};
  bool operator==(const VhostLimits&) const = default;
};

// What the queues of a virtual host may do. It follows from the SiteRole.
enum class VhostMode : std::uint8_t {
  kServing,
  kPaused,  // it has no clients, and nothing is delivered, dropped or expired
  kFrozen,  // queues also refuse publishes
};

// Defined in vhosts/site_role.h.
struct SiteRole;
struct StandbyProgress;

struct VhostRecord {
  std::string name = {};
  std::string description = {};
  std::vector<std::string> tags = {};
  std::string default_queue_type = {};  // "classic", "quorum"; empty: not set
  VhostLimits limits = {};
  bool tracing = false;                  // broker/session/tracer.h
  bool protected_from_deletion = false;  // from runtime::kLossProtectionLevel on
  // Null: it is not paired with another site. From runtime::kDeliverySafetyLevel on.
  std::shared_ptr<const SiteRole> role = {};

  VhostMode mode() const;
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
  std::uint64_t origin = 0;                            // for its delay queue; see QueueRecord

  bool delays() const { return type == kDelayingType; }
  // If it `delays()`: the name of the queue for that.
  std::string delay_queue() const { return std::string(kDelayedPrefix) + name; }
};

// Defined in views/queue_view.h. Most code needs only what QueueRecord says about its view.
struct FormerReplica;
struct QueueView;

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
  // Identifies the queue at another site that this one was made to copy. 0: it was not.
  std::uint64_t origin = 0;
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
  bool exclusive() const { return exclusive_owner != 0; }
  bool owned_by(NodeId node, ConnectionId connection) const {
    return exclusive_owner == connection && home == node;
  }
  runtime::Address address() const { return {home, shard, runtime::ActorId{qid.value}}; }

  // --- what the view says; 0, false or empty if the queue has none ---
  std::uint64_t epoch() const;
  // The current epoch, or the last one if the queue is no longer mirrored.
  std::uint64_t latest_epoch() const;
  // No replica can be the master at present.
  bool vacant() const;
  // The number of running in-sync members.
  std::size_t in_sync_count() const;
  // A second member is in sync, or was when its node stopped.
  bool has_in_sync_mirror() const;
  // Another node has a member or a former replica.
  bool has_replica_beside(NodeId node) const;
  bool has_member_on(NodeId node) const;
  std::vector<NodeId> member_nodes() const;
};

// The new master may not recognise a publish that is sent again: it, or a master between the two
// records, had dropped out and may have read its messages from disk.
bool may_have_forgotten_publishes(const QueueRecord& before, const QueueRecord& now);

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
