// Carries a session's unacknowledged deliveries over to new masters.
// docs/decisions/0080-reclaiming-deliveries.md numbers the rules (RC1 ...).
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "broker/queue_client/queue_client.h"
#include "broker/session/prefetch.h"
#include "broker/session/unacked.h"

namespace ringtail::broker {

// A settlement whose transaction has not been committed.
struct DeferredSettlement {
  Unacked::Entry entry;
  queue::Settlement how = queue::Settlement::kAccept;
};

// Owned by the session's Subscriptions.
class Reclaimer {
 public:
  // The new id of each consumer of a lost link, by its former one. None: the failover cancelled it.
  using Successors = std::map<queue::ConsumerId, std::optional<queue::ConsumerId>>;

  Reclaimer(const QueueClientServices& services, QueueClient& queues, Unacked& unacked,
            Prefetch& prefetch)
      : services_(services), queues_(queues), unacked_(unacked), prefetch_(prefetch) {}

  // The client still holds these too. The list must last until close().
  void set_transaction(std::vector<DeferredSettlement>& settlements) {
    transaction_ = &settlements;
  }

  // Moves the deliveries of lost links to their heirs.
  void move(const Successors& consumers);
  // What has not moved no longer counts against the prefetch.
  void link_retired(const QueueLink& link) { prefetch_.released(link.prefetched); }
  // For those of the links whose claims are due and whose master can be reached.
  void claim(const std::vector<QueueLink*>& links);
  void handle(const queue::Reclaimed& reply);
  void handle(const queue::SettlementsCommitted& reply);
  // The end of the session requeues what it holds.
  void close();

 private:
  template <typename Visit>
  void for_each_held(const Visit& visit) {
    unacked_.change_each(visit);
    if (transaction_ == nullptr) return;
    for (DeferredSettlement& one : *transaction_) visit(one.entry);
  }
  void give_up(QueueLink& link);

  const QueueClientServices& services_;
  QueueClient& queues_;
  Unacked& unacked_;
  Prefetch& prefetch_;
  std::vector<DeferredSettlement>* transaction_ = nullptr;
};

}  // namespace ringtail::broker
