// Turns facts about a queue into sentences that say why it does not drain or accept messages.
// Pure functions, for any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/http/views/replica_status.h"
#include "broker/session/holds/hold_table.h"
#include "cluster/metadata/queue_options.h"
#include "queue/common/flow_facts.h"
#include "queue/common/queue_actor.h"

namespace ringtail::broker::http {

// Most serious first.
enum class Cause : std::uint8_t {
  kNeedsPromotion,
  kDown,
  kNoMajority,
  kDamaged,
  kBelowMinimum,
  kConfirmsWaiting,
  kAlarm,
  kPublishersHeld,
  kStandby,
  kPaused,
  kKeysFull,
  kNamesFull,
  kRejecting,
  kDiscarding,
  kRetention,
  kDropping,
  kDeadLetterTarget,
  kRequeued,
  kHeld,
  kNotReading,
  kNoCredit,
  kSingleActive,
  kNoConsumer,
  kNotDelivering,
  kRetryLimit,
  kGrowing,
  kNoRoom,
  kLookAhead,
  kRetrying,
  kGroupsBlocked,
  kOk,
  kAutoAck,
  kDuplicates,
  kArguments,
  kReplicaDown,
  kReplicaLag,
  kIncomplete,
};
std::string_view name_of(Cause cause);
// Empty if this version has no such cause.
std::optional<Cause> cause_named(std::string_view name);

struct ReplicaFacts {
  std::string master;                   // the node where it runs, or ran last
  std::vector<std::string> mirrors;     // other nodes that are in sync
  std::vector<std::string> absent;      // nodes with a replica that are not running
  std::vector<std::string> awaited;     // nodes that can bring the queue back
  std::uint64_t minimum = 1;            // with fewer replicas in sync, publishes are rejected
  std::uint64_t quorum = 0;             // with fewer, they are not confirmed
  std::uint64_t slack = 0;              // a confirm does not wait for so many in-sync replicas
  std::vector<ReplicaStatus> statuses;  // empty: the master has not measured them
  bool mirrored = false;
  bool down = false;
  bool needs_promotion = false;
  std::string no_room = {};    // why a replica cannot be placed; empty: none waits for disk space
  std::uint64_t grace_ms = 0;  // the longest grace period that is running for an absent replica
};

struct AlarmFacts {
  std::string node;
  bool memory = false;  // otherwise it is the disk
};

struct HoldFacts {
  std::string node;
  Hold hold;
};

struct QueueFacts {
  cluster::metadata::QueueOptions options;  // arguments and policies merged
  bool internal = false;                    // no client consumes from it
  bool mqtt_session = false;                // it exists to keep messages for an absent client
  bool standby = false;                     // its vhost serves no clients at this site
  bool dead_letter_exchange_missing = false;
  queue::QueueFeatures features = {};            // those in force
  std::vector<std::string> feature_faults = {};  // why an argument for them has no effect
  ReplicaFacts replicas;
  std::string cut_off_node;  // the node that reports, if it reaches no majority
  std::vector<AlarmFacts> alarms;
  std::vector<HoldFacts> holds = {};       // of this queue
  std::optional<queue::QueueStats> stats;  // empty: the master has not answered
  std::optional<queue::FlowFacts> flow;    // empty: the same, or it is too old to have them
  // Whether a finding is a problem does not depend on these, so a survey may leave them out.
  std::vector<queue::ConsumerStats> holders;
};

struct Finding {
  Cause cause = Cause::kOk;
  bool problem = false;  // false: a note
  // A sentence. With `client` it lacks its subject, which is the name of that client.
  std::string text;
  std::string advice = {};
  std::optional<runtime::Address> client = {};
};

// Never empty; problems come first. A queue counts as stalled when it has had messages for
// `stalled_after_ms` and none was consumed.
std::vector<Finding> explain(const QueueFacts& facts, std::uint64_t stalled_after_ms);

// A quick test for surveys. False: explain() finds no problem but those of replicas, alarms and
// holds.
bool may_have_problem(const queue::FlowFacts& flow, const queue::FeatureStats& features,
                      std::uint64_t stalled_after_ms);

struct UnroutableFacts {
  std::string exchange;
  std::optional<std::string> routing_key;  // empty: the user may not see it
  runtime::Burst::Summary publishes;
  std::uint64_t returned = 0;
};
std::string explain(const UnroutableFacts& facts);

}  // namespace ringtail::broker::http
