// The routed publishes that one session keeps while a queue of theirs is held (decision 0088). They
// leave together and in order. Owned by a Publisher.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <vector>

#include "broker/runtime/timer.h"
#include "broker/session/session_context.h"

namespace ringtail::broker {

class KeptPublishes {
 public:
  struct Publish {
    queue::MessageRef message;
    queue::MessageRef delayed = {};  // for the queue of a delayed exchange; may be null
    std::vector<QueueRecordPtr> queues = {};
    PublishId id = 0;  // 0: it is not confirmed
    bool mandatory = false;
    bool committing = false;
    bool leased = false;  // the node knew all bindings when it was routed
    bool exempt = false;  // the holds of `queues` do not apply to it
  };

  // While it waits, it schedules a flush of `queues` now and then, so that the session looks again.
  KeptPublishes(const SessionContext& context, QueueClient& queues);

  void add(Publish publish);
  // Waits for a queue that a message will reach by way of another one.
  void await(const QueueRecordPtr& queue) { awaited_[queue->qid] = {queue, false}; }
  // Whether any of the queues is held. If so, the connection is blocked until take().
  bool must_wait();
  std::vector<Publish> take();
  // One of them has no confirm that could report its loss.
  bool has_unconfirmed() const { return has_unconfirmed_; }

  // The present record of the queue. Null: it has been deleted.
  QueueRecordPtr current(const cluster::metadata::QueueRecord& queue) const;
  // The queue is held, and wants its publishers to get a nack instead of waiting.
  bool is_refused_by(const cluster::metadata::QueueRecord& queue) const;

 private:
  struct Awaited {
    QueueRecordPtr queue;
    bool may_refuse = false;
  };

  const SessionServices& services_;
  ConnectionHold& hold_;
  const std::unique_ptr<runtime::Timer> timer_;
  std::vector<Publish> publishes_;
  std::map<runtime::Qid, Awaited> awaited_;
  std::size_t bytes_ = 0;
  bool waiting_ = false;
  bool has_unconfirmed_ = false;
};

}  // namespace ringtail::broker
