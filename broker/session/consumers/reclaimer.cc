#include "broker/session/consumers/reclaimer.h"

#include <utility>

#include "broker/session/consumers/subscribe_options.h"

namespace ringtail::broker {

void Reclaimer::move(const Successors& consumers) {
  for_each_held([&](Unacked::Entry& entry) {
    QueueLink& from = *entry.link;
    if (from.heir == nullptr || entry.position == 0) return;
    if (const auto found = consumers.find(entry.consumer); found != consumers.end()) {
      if (!found->second) return;
      entry.consumer = *found->second;
    } else if (cancels_on_failover({}, *from.record)) {
      return;  // a delivery without a consumer follows its queue's default
    }
    entry.link = from.heir;
    entry.token = entry.position | queue::kReclaimedTokenBit;
    --from.unacked;
    ++entry.link->unacked;
    if (entry.consumer == 0) return;
    --from.prefetched;
    ++entry.link->prefetched;
  });
}

void Reclaimer::claim(const std::vector<QueueLink*>& links) {
  std::map<const QueueLink*, std::vector<queue::Claim>> held;
  for (const QueueLink* link : links) {
    if (link->claims.are_due() && !link->down && !link->waiting()) held.try_emplace(link);
  }
  if (held.empty()) return;
  for_each_held([&held](const Unacked::Entry& entry) {
    const auto found = held.find(entry.link);
    if (found == held.end() || entry.position == 0) return;
    found->second.push_back({entry.position, entry.consumer, entry.delivery_count, {}, true});
  });
  for (QueueLink* link : links) {
    const auto found = held.find(link);
    if (found == held.end()) continue;
    const DeliveryClaims::Route route = claim_route(services_, queues_.address(), *link);
    if (!link->claims.send(route, std::move(found->second))) give_up(*link);
  }
}

void Reclaimer::handle(const queue::Reclaimed& reply) {
  QueueLink* const link = queues_.find(reply.qid);
  if (link == nullptr || link->epoch != reply.epoch) return;
  link->claims.answered();
  if (!reply.granted) give_up(*link);  // RC3
  // So that the same settlements do not travel to every later master.
  queues_.send_batches();
  if (!link->waiting()) link->claims.commit(claim_route(services_, queues_.address(), *link));
}

void Reclaimer::handle(const queue::SettlementsCommitted& reply) {
  QueueLink* const link = queues_.find(reply.qid);
  if (link != nullptr && link->epoch == reply.epoch) link->claims.committed(reply);
}

// The client may still settle these deliveries, but their tokens mean nothing to the master.
void Reclaimer::give_up(QueueLink& link) {
  for_each_held([&](Unacked::Entry& entry) {
    if (entry.link != &link || (entry.token & queue::kReclaimedTokenBit) == 0) return;
    entry.position = 0;
    if (std::exchange(entry.consumer, 0) == 0) return;
    --link.prefetched;
    prefetch_.released(1);
  });
}

void Reclaimer::close() {
  for_each_held([](const Unacked::Entry& entry) {
    if (entry.link->lost || !entry.link->mirrored()) return;
    entry.link->claims.settled(entry.position, entry.delivery_count, queue::Settlement::kRequeue);
  });
}

}  // namespace ringtail::broker
