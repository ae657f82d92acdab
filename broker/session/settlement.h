// The ways to settle a delivery, and the batches of a link that carry them to its queue.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/queue_client/queue_client.h"

namespace ringtail::broker {

using queue::Settlement;

// A batch holds one kind of requeue. An earlier one of another kind is sent first, to keep the
// order.
inline void add_requeue(QueueClient& queues, QueueLink& link, queue::DeliveryToken token,
                        Settlement how) {
  const bool returned = how != Settlement::kRequeue;
  const bool released = how == Settlement::kRelease;
  if (link.requeues &&
      (link.requeues->returned != returned || link.requeues->released != released)) {
    queues.send_batches();
    queues.mark_dirty(link);
  }
  if (!link.requeues) {
    link.requeues = std::make_unique<queue::Requeue>(link.record->qid);
    link.requeues->returned = returned;
    link.requeues->released = released;
  }
  link.requeues->tokens.push_back(token);
}

inline void add_settlement(QueueClient& queues, QueueLink& link, queue::DeliveryToken token,
                           Settlement how) {
  queues.mark_dirty(link);
  if (how != Settlement::kAccept && how != Settlement::kReject)
    return add_requeue(queues, link, token, how);
  std::unique_ptr<queue::Ack>& batch = how == Settlement::kAccept ? link.acks : link.rejects;
  if (!batch) {
    batch = std::make_unique<queue::Ack>(link.record->qid);
    batch->rejected = how == Settlement::kReject;
  }
  batch->tokens.push_back(token);
}

// For a delivery that never reached the client.
inline void return_unseen(QueueClient& queues, QueueLink& link, queue::DeliveryToken token) {
  if (!link.bounces) {
    link.bounces = std::make_unique<queue::Requeue>(link.record->qid);
    link.bounces->redelivered = false;
    queues.mark_dirty(link);
  }
  link.bounces->tokens.push_back(token);
}

}  // namespace ringtail::broker
