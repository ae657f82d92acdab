// For a consumer on the queue's shard that uses its unacknowledged messages as a store.
#pragma once

#include <vector>

#include "queue/classic/queue_parts.h"

namespace ringtail::queue {

// A view of one channel's deliveries, valid as long as the queue.
class DeliveredMessages {
 public:
  DeliveredMessages(QueueParts& queue, const runtime::Address& channel)
      : queue_(queue), channel_(channel) {}

  // Null: the body is not in memory, or the delivery has ended.
  MessageRef find(DeliveryToken token) const;
  // For deliveries for which find() is null: reads their bodies back into memory, where they stay
  // as long as the budget allows. The channel gets Taken with those that have not ended, unless the
  // queue is damaged or this is called again before.
  void read(std::vector<DeliveryToken> tokens) const;

 private:
  UnackedSlot* find_slot(DeliveryToken token) const;

  QueueParts& queue_;
  runtime::Address channel_;
};

}  // namespace ringtail::queue
