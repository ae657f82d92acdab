// Holds back the confirms of publishes that did not reach a transient queue on an unreachable node.
// If the cluster declares that node down, the queue is deleted and is owed nothing. Otherwise the
// publishes are rejected after a timeout. Owned by a Publisher.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "broker/session/confirms.h"
#include "broker/session/session_context.h"

namespace ringtail::broker {

class LostPublishes {
 public:
  LostPublishes(const SessionServices& services, QueueClient& queues, Confirms& confirms);

  // Settles the queue's part of the publish, now or later.
  void add(const QueueRecordPtr& queue, PublishId id);

 private:
  struct Waiting {
    QueueRecordPtr queue;
    std::uint64_t deadline_ms = 0;
    std::vector<PublishId> ids = {};
  };

  void check();

  const SessionServices& services_;
  QueueClient& queues_;
  Confirms& confirms_;
  std::map<runtime::Qid, Waiting> by_queue_;
  std::size_t count_ = 0;
  std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::broker
