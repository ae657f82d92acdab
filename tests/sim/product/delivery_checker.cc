#include "tests/sim/product/delivery_checker.h"

#include <fmt/format.h>

#include <algorithm>

namespace ringtail::sim::product {

namespace {

// Between healthy nodes, a request or the end of a connection reaches its queue within this time.
constexpr Ms kQuietTime = 1000;

// Deliveries to different consumers may overtake each other on their way.
bool was_sent_before(const DeliveryChecker::Delivery& earlier,
                     const DeliveryChecker::Delivery& later) {
  return earlier.subscription == later.subscription || earlier.time < later.subscription->requested;
}

// A move puts back what it could not move, and does not flag it.
bool was_never_held(const DeliveryChecker::Delivery& delivery, const QueueHistory& queue) {
  return delivery.redelivered == false && queue.forwards_to.empty();
}

}  // namespace

DeliveryChecker::DeliveryChecker(Scenario& scenario, QueueHistory& queue)
    : master(scenario, queue.name), s_(scenario), queue_(queue) {}

DeliveryChecker::Delivery& DeliveryChecker::delivered(const Message& message,
                                                      const Subscription& subscription,
                                                      std::optional<bool> redelivered) {
  const Delivery delivery{&message, &subscription, redelivered, s_.now()};
  s_.ledger.note(redelivered == true ? "redelivery checked" : "delivery checked",
                 fmt::format("{} on node {}", message.id, subscription.node));
  std::vector<const Delivery*>& earlier = by_message_[message.id];
  if (!may_be_enqueued_twice(message)) {
    for (const Delivery* one : earlier) check_repeat(*one, delivery);
    if (earlier.empty()) check_needless_flag(delivery);
    if (!traits.reorders) check_order(delivery);
  }
  if (!traits.reorders) check_skipped(delivery);
  for (Purge& purge : purges_) check_purge(purge, delivery);
  if (traits.single_active || traits.exclusive) check_single_active(delivery);
  earlier.push_back(&deliveries_.emplace_back(delivery));
  return deliveries_.back();
}

void DeliveryChecker::subscribed(const Subscription& subscription) {
  if (!traits.exclusive || !is_attached(subscription)) return;
  for (const Subscription& one : queue_.subscriptions) {
    if (&one != &subscription && one.confirmed != kNever && one.closed == kNever &&
        is_attached(one))
      s_.ledger.fail(queue_.name + " has accepted a second exclusive consumer");
  }
}

bool DeliveryChecker::is_attached(const Subscription& subscription, Ms since) {
  if (subscription.cancels_on_failover)
    return master.is_healthy_since(subscription.requested, {subscription.node});
  return master.is_attached_since(std::max(since, subscription.requested), subscription.node);
}

void DeliveryChecker::purged(Ms requested) { purges_.push_back({requested, s_.now()}); }

void DeliveryChecker::set_when_quiet(std::uint32_t node, Ms& time) {
  s_.fibers.spawn([this, node, &time] {
    do {
      s_.fibers.pass(kQuietTime);
    } while (!master.is_healthy_since(s_.now() - kQuietTime, {node}));
    time = s_.now();
  });
}

void DeliveryChecker::check_repeat(const Delivery& earlier, const Delivery& delivery) {
  if (delivery.redelivered == false &&
      (earlier.redelivered == false || was_sent_before(earlier, delivery))) {
    // A queue may deliver what another has passed on before it has stored it. If it then loses the
    // message in a crash, the source sends it again. A restore does the same with a page that has
    // failed, in a new request.
    const Message& message = *delivery.message;
    const Ms since = std::max(message.sent, earlier.subscription->requested);
    const bool is_sent_again = message.is_restored || !message.goes_straight_to(queue_);
    if (is_sent_again && s_.may_have_lost_memory(queue_.name, since)) {
      return s_.ledger.note("passed on again after a crash");
    }
    // MR16. A master that is alone delivers before it may confirm, and a former replica is eligible
    // until then. If that one is elected, the page fails, and is new to it.
    const auto failed_the_page = [&](Ms time) { return since <= time && time < message.confirmed; };
    if (message.is_restored && message.goes_straight_to(queue_) &&
        std::ranges::any_of(queue_.former_replicas_returned, failed_the_page)) {
      return s_.ledger.note("restored again to a former replica");
    }
    // So is a message that another queue sends again for lack of that confirm.
    if (!message.goes_straight_to(queue_) && !queue_.former_replicas_returned.empty() &&
        queue_.former_replicas_returned.back() >= since) {
      return s_.ledger.note("passed on again to a former replica");
    }
    // A repeated page is new to a queue that was deleted and declared again.
    const std::vector<Deletion>& deletions = message.first_queue->deletions;
    if (message.is_restored && !deletions.empty() && deletions.back().time >= message.sent) return;
    return fail(delivery, "came again without the redelivered flag");
  }
  const bool was_returned = earlier.settlement ? earlier.settlement == Settlement::kRequeue
                                               : earlier.subscription->closed != kNever;
  const Ms sent = delivery.message->sent;
  if (!was_returned && is_attached(*earlier.subscription, sent) &&
      is_attached(*delivery.subscription, sent)) {
    fail(delivery, earlier.settlement ? "came again after it was settled"
                                      : "came again while a consumer held it");
  }
}

void DeliveryChecker::check_order(const Delivery& delivery) {
  if (!was_never_held(delivery, queue_)) return;
  for (auto at = deliveries_.rbegin();
       at != deliveries_.rend() && at->time >= delivery.message->sent; ++at) {
    if (delivery.message->precedes(*at->message, queue_) && was_sent_before(*at, delivery)) {
      return fail(delivery, fmt::format("first came after the later message {}", at->message->id));
    }
  }
}

// A skipped message must have a reason to be gone now. It is not enough that it expires or exceeds
// a length limit before the end of the run.
void DeliveryChecker::check_skipped(const Delivery& delivery) {
  const Ms since = std::max(delivery.subscription->requested, delivery.message->sent);
  std::size_t held =
      held_by_others(delivery, was_never_held(delivery, queue_) ? since : 0, s_.now());
  for (const Message* one : queue_.messages) {
    if (one->id >= delivery.message->id) return;
    if (one->deliveries > 0 || !one->precedes(*delivery.message, queue_) ||
        queue_.may_have_left(*one))
      continue;
    if (held-- == 0) return fail(delivery, fmt::format("overtook message {}", one->id));
  }
}

// After a failure, a master also flags messages that are published after it has taken over.
void DeliveryChecker::check_needless_flag(const Delivery& delivery) {
  if (!delivery.redelivered) return;
  const Ms sent = delivery.message->sent;
  if (had_only_handovers(delivery)) {
    if (!master.is_same_since(sent)) s_.ledger.note("flag checked after a handover");
  } else if (held_by_others(delivery, sent, s_.now()) > 0 || !master.is_first() ||
             !master.is_healthy_since(sent, {delivery.subscription->node})) {
    return;
  }
  if (*delivery.redelivered) fail(delivery, "has the redelivered flag on its first delivery");
}

// A purge spares only the messages that consumers hold.
void DeliveryChecker::check_purge(Purge& purge, const Delivery& delivery) {
  const Message& message = *delivery.message;
  if (!message.goes_straight_to(queue_) || message.confirmed >= purge.requested ||
      delivery.subscription->requested <= purge.answered || purge.requested <= queue_.rewound)
    return;
  purge.survivors.insert(message.id);
  if (was_never_held(delivery, queue_) ||
      purge.survivors.size() > held_by_others(delivery, purge.requested, purge.answered)) {
    fail(delivery, fmt::format("came although it was purged at {} ms", purge.answered));
  }
}

void DeliveryChecker::check_single_active(const Delivery& delivery) {
  if (deliveries_.empty()) return;
  const Subscription& active = *deliveries_.back().subscription;
  if (&active == delivery.subscription) return;
  s_.ledger.note("active consumer changed");
  if (active.closed == kNever && is_attached(active) && is_attached(*delivery.subscription)) {
    fail(delivery, "went to a second active consumer");
  }
}

bool DeliveryChecker::may_be_enqueued_twice(const Message& message) const {
  if (message.sent <= queue_.rewound || message.may_be_passed_again_to(queue_)) return true;
  if (traits.receives_duplicates) return true;
  const auto was_unconfirmed = [&](Ms time) {
    return message.sent <= time && time < message.confirmed;
  };
  if (std::ranges::any_of(message.first_queue->mirrors_removed, was_unconfirmed)) return true;
  // A restore may repeat a page, which a new queue of the same name has not seen.
  if (message.is_restored && !queue_.deletions.empty() &&
      message.sent <= queue_.deletions.back().time)
    return true;
  return message.is_will && s_.ledger.disturbances_since(message.sent) > 0;
}

// No node has failed, and no consumer can have returned the message without having seen it.
bool DeliveryChecker::had_only_handovers(const Delivery& delivery) {
  const Ms sent = delivery.message->sent;
  const auto may_have_returned = [sent](const Subscription& one) {
    return one.released >= sent && (one.closed != kNever || one.cancels_on_failover);
  };
  return !traits.has_unseen_consumers && s_.ledger.were_healthy(s_.all_nodes(), 0) &&
         std::ranges::none_of(queue_.subscriptions, may_have_returned) &&
         master.is_attached_since(sent, delivery.subscription->node);
}

std::size_t DeliveryChecker::held_by_others(const Delivery& delivery, Ms from, Ms to) const {
  if (traits.has_unseen_consumers) return SIZE_MAX;
  std::size_t held = 0;
  for (const Subscription& one : queue_.subscriptions) {
    if (&one != delivery.subscription && one.requested <= to && one.released >= from)
      held += one.prefetch;
  }
  return held;
}

void DeliveryChecker::fail(const Delivery& delivery, const std::string& how) {
  s_.ledger.fail(fmt::format("{}: message {} {}", queue_.name, delivery.message->id, how));
}

}  // namespace ringtail::sim::product
