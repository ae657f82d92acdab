// Publishes the messages of a deleted queue that is being restored (docs/operate/messages.md).
#pragma once

#include <cstddef>
#include <vector>

#include "broker/queue_client/queue_calls.h"
#include "broker/session/alarms.h"
#include "cluster/metadata/view.h"
#include "queue/store/deleted/deleted_queues.h"

namespace ringtail::broker {

// A DeletedQueueRestore::Publish, on shard 0, which outlives what it borrows from. It publishes as
// many messages as the queue's length limits allow.
class RestoreDestination {
 public:
  using Published = queue::store::DeletedQueueRestore::Published;

  RestoreDestination(const cluster::metadata::View& view, QueueCalls& calls, const Alarms& alarms,
                     cluster::metadata::QueueRecord destination)
      : view_(view), calls_(calls), alarms_(alarms), queue_(std::move(destination)) {}

  // One batch at a time. The object must stay in place until `done` has run.
  void operator()(std::vector<queue::MessageRef> messages, Published done);

 private:
  using Step = void (RestoreDestination::*)(const QueueAnswer&);

  void ask(const QueueQuestion& question, Step then);
  void publish_what_fits(const QueueAnswer& inspected);
  void check_queue(const QueueAnswer& published);
  void confirm(const QueueAnswer& inspected);
  void fail(std::size_t confirmed, const char* problem);

  const cluster::metadata::View& view_;
  QueueCalls& calls_;
  const Alarms& alarms_;
  cluster::metadata::QueueRecord queue_;
  std::vector<queue::MessageRef> batch_;
  std::size_t sent_ = 0;
  std::size_t accepted_ = 0;
  Published done_;
};

}  // namespace ringtail::broker
