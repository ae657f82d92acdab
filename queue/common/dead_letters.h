// What becomes of the messages that a queue drops by rule. The queue layer does not route: the
// broker implements this (STYLE L3).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "cluster/metadata/records.h"
#include "queue/common/annotations.h"
#include "queue/common/features.h"
#include "queue/common/message.h"

namespace ringtail::queue {

// In x-death: "rejected", "expired", "maxlen", "delivery_limit".
enum class DeathReason : std::uint8_t { kRejected, kExpired, kMaxLength, kDeliveryLimit };

inline constexpr std::size_t kDeathReasons = 4;

// How many messages the queues of one type have dropped by rule, by reason.
struct DeathCounts {
  std::array<std::uint64_t, kDeathReasons> dropped{};        // nobody was to have them
  std::array<std::uint64_t, kDeathReasons> dead_lettered{};  // there was an exchange for them
  std::uint64_t arrived = 0;                                 // all targets have it
};

// A message that has died, as other queues are to have it.
struct DeadLetter {
  MessageRef message;
  // None: nobody is to have it. Valid as long as the metadata stays as it is.
  std::vector<const cluster::metadata::QueueRecord*> targets;
  // Set by the caller: without targets the message stays in its queue, and is routed again later.
  bool waits = false;
};

// One per shard, on its thread; outlives the queues. Never acts inside a call on any queue.
class DeadLetterRouter {
 public:
  virtual ~DeadLetterRouter() = default;
  // The message leaves `queue` for `reason`. Called only where options.dead_letter_exchange is set;
  // `options` are those in force (arguments and policies merged). Fills `letter`.
  virtual void route(const std::shared_ptr<const cluster::metadata::QueueRecord>& queue,
                     const cluster::metadata::QueueOptions& options, DeathReason reason,
                     const Message& dead, DeadLetter& letter) = 0;
  // The letter alone, of a message that was routed before: by a former run, or another node.
  virtual MessageRef make_again(const cluster::metadata::QueueRecord& queue,
                                const cluster::metadata::QueueOptions& options, DeathReason reason,
                                const Message& dead) = 0;
  // Whether the queue's argument, or else its policy, asks for at-least-once dead lettering.
  virtual bool is_at_least_once(const cluster::metadata::QueueRecord&) const { return false; }
  // The time that its publisher gave it, for listings; 0: none. Asked here because a queue has
  // nobody else who can read a message's properties.
  virtual std::uint64_t timestamp_of(const Message&) const { return 0; }
  // Null: its queues refuse annotations.
  virtual const MessageAnnotator* annotator() const { return nullptr; }
  // Null: its queues have no retries, groups or deduplication.
  virtual const FeatureSource* feature_source() const { return nullptr; }
};

}  // namespace ringtail::queue
