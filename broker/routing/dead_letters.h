// What becomes of the messages that the queues of a shard drop by rule. A dead letter is a new
// message around the old body: its headers tell of the death (death.h), it has no expiration any
// more, everything else stays as the publisher made it. It is routed from the queue's dead letter
// exchange, under the queue's dead letter routing key or the keys it had (BCC included). The queue
// sees to it that what it reaches gets it (queue/classic/outbox.h).
//
// The queue of an exchange that delays drops nothing: what it lets go is due (delayed_messages.h),
// and is routed from that exchange as if it was published now.
//
// A message that died for an automatic reason is not given to a queue where it has died before
// unless a client rejected it since: it would go round for ever.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "broker/codec/amqp091/field_table.h"
#include "broker/routing/queue_features.h"
#include "broker/routing/recent_history.h"
#include "broker/routing/route_table.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/view.h"
#include "queue/common/dead_letters.h"

namespace ringtail::broker {

// One per shard; lives as long as the shard's replica.
class DeadLetters final : public queue::DeadLetterRouter, public cluster::metadata::Observer {
 public:
  DeadLetters(runtime::Shard& shard, cluster::metadata::View& view, const RouteTable& routes,
              RecentHistory& history, Traffic& traffic);

  void route(const std::shared_ptr<const cluster::metadata::QueueRecord>& queue,
             const cluster::metadata::QueueOptions& options, queue::DeathReason reason,
             const queue::Message& dead, queue::DeadLetter& letter) override;
  queue::MessageRef make_again(const cluster::metadata::QueueRecord& queue,
                               const cluster::metadata::QueueOptions& options,
                               queue::DeathReason reason, const queue::Message& dead) override;
  bool is_at_least_once(const cluster::metadata::QueueRecord& queue) const override;
  std::uint64_t timestamp_of(const queue::Message& message) const override;
  const queue::MessageAnnotator* annotator() const override;
  const queue::FeatureSource* feature_source() const override { return &features_; }

  void queue_removed(const cluster::metadata::QueueRecord& record) override;

 private:
  using Targets = std::vector<const cluster::metadata::QueueRecord*>;

  // What of a dead letter is ready before it is routed.
  struct Letter {
    amqp::FieldTable headers;
    std::string properties;
    std::vector<std::string> further_keys;  // of CC and BCC
    std::string routing_key;
    std::span<const std::uint8_t> blind_keys;
    std::uint64_t delay_ms = 0;  // by the dead letter exchange; 0: none
  };

  // `exchange`: the dead letter exchange; null: it is gone.
  Letter prepare(const cluster::metadata::QueueRecord& queue,
                 const cluster::metadata::QueueOptions& options, const Exchange* exchange,
                 queue::DeathReason reason, const queue::Message& dead) const;
  static queue::MessageRef make(const cluster::metadata::QueueOptions& options,
                                const Letter& letter, const queue::Message& dead);
  void find_targets(const Exchange& exchange, const Letter& letter, Targets& targets);
  void let_go(const Exchange& exchange, const queue::Message& due, queue::DeadLetter& letter);
  void publish_mqtt(const cluster::metadata::QueueRecord& queue, const queue::Message& stored,
                    queue::DeadLetter& letter);
  queue::MessageRef released_mqtt(const queue::Message& stored) const;
  void drop_circles(const cluster::metadata::QueueRecord& queue, const amqp::FieldTable& headers,
                    queue::DeadLetter& letter);

  runtime::Shard& shard_;
  const cluster::metadata::View& view_;
  const RouteTable& routes_;
  RecentHistory& history_;
  Traffic& traffic_;
  const QueueFeatureSource features_{view_};
  // Queues of which the log has said it once.
  std::unordered_set<runtime::Qid> told_no_exchange_;
  std::unordered_set<runtime::Qid> told_circle_;

  // Of the call that is running; kept for its memory.
  std::vector<const Exchange*> remembering_;
};

}  // namespace ringtail::broker
