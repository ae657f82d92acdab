// A queue that a session's user was allowed to read. Only the classes that check this make one, and
// Subscriptions accepts nothing else, so a protocol cannot skip the check.
#pragma once

#include <utility>

#include "broker/queue_client/queue_client.h"

namespace ringtail::broker {

class ReadableQueue {
 public:
  // No queue: it is missing or was refused.
  ReadableQueue() = default;

  explicit operator bool() const { return record_ != nullptr; }
  const QueueRecordPtr& record() const { return record_; }

 private:
  friend class MqttQueues;
  friend class TopologyClient;

  explicit ReadableQueue(QueueRecordPtr record) : record_(std::move(record)) {}

  QueueRecordPtr record_;
};

}  // namespace ringtail::broker
