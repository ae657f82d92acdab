// The features that decide when a message is delivered: retries, groups and consumer time-outs.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "tests/sim/product/faults.h"
#include "tests/sim/product/master_watch.h"
#include "tests/sim/product/queue_features.h"

namespace ringtail::sim::product {

namespace {

// A client's subscription, and the deliveries that it has taken.
struct Consumer {
  explicit Consumer(Scenario& s) : endpoint(s.endpoint()), client(endpoint), requested(s.now()) {}

  Endpoint endpoint;
  Amqp091Client client;
  Ms requested;
};

std::uint16_t draw_prefetch(Scenario& s) { return static_cast<std::uint16_t>(s.between(1, 4)); }

// A retry does not come before its time. That it comes at all is the ledger's rule.
class Retries {
 public:
  Retries(Scenario& scenario, Queue& queue)
      : s_(scenario),
        queue_(queue),
        master_(queue.checker.master),
        type_(s_.chance(0.7) ? "all" : (s_.chance(0.5) ? "failed" : "returned")),
        delay_(set_back_off(s_, queue, type_.c_str(), 15'000)) {
    queue.history.delivery_checks.emplace_back(
        [this](const Message& message, Ms /*requested*/) { check(message); });
  }

  // The queue's only consumer until the drain, so deliveries are seen in the order of sending.
  void consume() {
    Consumer consumer(s_);
    consumer.client.subscribe(queue_.key, draw_prefetch(s_));
    for (const Ms until = s_.now() + s_.between(500, 6000); s_.now() < until;) {
      const std::optional<std::string> payload = consumer.client.receive(250);
      if (!s_.is_active()) return;
      if (!payload) continue;
      Message* const message = s_.ledger.delivered(queue_.history, *payload, consumer.requested);
      if (message == nullptr) return;
      if (s_.chance(0.6)) {
        requeue(consumer, *message);
      } else {
        message->consumed = true;
        consumer.client.settle(Settlement::kAcknowledge);
      }
    }
  }

 private:
  struct Retry {
    Ms from = 0;
    Ms delay = 0;
    Ms subscribed = 0;
    bool is_safe = false;  // replicated and stored, so it survives its master
  };

  void requeue(Consumer& consumer, const Message& message) {
    const auto is_healthy = [&] {
      return master_.is_healthy_since(consumer.requested, {consumer.endpoint.node});
    };
    const bool fails = s_.chance(0.5);
    if (fails) {
      consumer.client.settle(Settlement::kRequeue);
    } else {
      consumer.client.send(amqp::BasicNack{consumer.client.delivery_tag(), false, true});
    }
    if (type_ != "all" && fails != (type_ == "failed")) return;
    // A master that has lost touch with the consumer has requeued the delivery earlier by itself.
    Retry retry{.from = is_healthy() ? s_.now() : std::max(consumer.requested, message.sent),
                .delay = delay_(consumer.client.delivery_count() + 1),
                .subscribed = consumer.requested};
    if (type_ == "all") waiting_[message.id] = retry;
    if (s_.chance(0.6)) return;
    // The confirm of a later publish on the channel proves that the requeue is safe.
    Message& marker = s_.ledger.sent(queue_.history, 0);
    if (!consumer.client.publish(queue_.key, marker.body())) return;
    s_.ledger.confirmed(marker);
    retry.is_safe = type_ == "all" ? master_.is_same_since(consumer.requested) : is_healthy();
    if (retry.is_safe) waiting_[message.id] = retry;
  }

  void check(const Message& message) {
    const auto found = waiting_.extract(message.id);
    if (found.empty() || queue_.history.may_have_lost(message)) return;
    const Retry& retry = found.mapped();
    const bool same_master = master_.is_same_since(retry.subscribed);
    if (!same_master && !retry.is_safe) return;
    s_.ledger.note(same_master ? "retry came" : "retry came from another master");
    const Ms waited = s_.ledger.latest_due() - retry.from;
    if (waited + 2 >= (same_master ? retry.delay * 99 / 100 : at_least(retry.delay))) return;
    s_.ledger.fail(fmt::format("{}: the retry of {} came after {} ms instead of {}", queue_.key,
                               message.id, waited, retry.delay));
  }

  Scenario& s_;
  Queue& queue_;
  MasterWatch& master_;
  const std::string type_;
  const std::function<Ms(std::uint64_t)> delay_;
  std::map<std::size_t, Retry> waiting_;  // by message
};

// The messages of a key come in order, and only one of them is out at a time.
class Groups {
 public:
  Groups(Scenario& scenario, Queue& queue)
      : s_(scenario), queue_(queue), master_(queue.checker.master), groups_(s_.between(1, 6)) {
    queue.arguments.set("x-message-group-header", kGroupHeader);
    if (s_.chance(0.4)) {
      queue.arguments.set("x-message-group-look-ahead", as_argument(s_.between(1, 10)));
    }
    if (s_.chance(0.4)) set_back_off(s_, queue, "all", 1500);
    queue.history.drop_rules.emplace_back([](const Message& message) { return message.rejected; });
    queue.decorators.emplace_back([this](Message& message, amqp::BasicProperties& properties) {
      if (s_.chance(0.1)) return;
      const std::uint64_t key = s_.between(0, groups_.size() - 1);
      set_header(properties, kGroupHeader, fmt::format("key {}", key));
      groups_[key].messages.push_back(&message);
      group_of_[message.id] = &groups_[key];
    });
  }

  // It holds several deliveries at a time, and settles them in any order.
  void consume() {
    const bool drains = s_.phase == Scenario::Phase::kDraining;
    const auto worker = std::make_shared<Worker>(s_);
    Amqp091Client& client = worker->client;
    const bool polls = !drains && s_.chance(0.15);
    const Ms work = drains || s_.chance(0.2) ? 0 : s_.between(1, s_.chance(0.3) ? 4000 : 1000);
    if (!polls) client.subscribe(queue_.key, draw_prefetch(s_));
    workers_.push_back(worker);
    const Ms until = s_.now() + s_.between(500, 6000);
    while (drains || (s_.is_active() && s_.now() < until)) {
      if (polls) s_.pause(10, 100);
      if (const auto payload = polls ? client.get(queue_.key) : client.receive(drains ? 250 : 30)) {
        Message* const message = s_.ledger.delivered(queue_.history, *payload, worker->requested);
        if (message == nullptr) return;
        if (group_of_.contains(message->id)) check(*worker, *message);
        worker->held.emplace(s_.now() + s_.between(0, work),
                             Held{message, client.delivery_tag(), s_.now()});
      }
      while (!worker->held.empty() && worker->held.begin()->first <= s_.now()) {
        const Held held = worker->held.extract(worker->held.begin()).mapped();
        if (!master_.is_same_since(held.since) && is_attached(*worker))
          s_.ledger.note("kept by a group's holder");
        settle(client, held, drains);
      }
    }
  }

 private:
  struct Seen {
    const Message* message;
    Ms subscribed;
    Ms time;
    const void* worker;
  };
  struct Group {
    std::vector<const Message*> messages;
    std::vector<Seen> seen;
  };
  struct Held {
    Message* message;
    std::uint64_t tag;
    Ms since;
  };
  struct Worker : Consumer {
    using Consumer::Consumer;
    std::multimap<Ms, Held> held;  // by the time at which it will be settled
  };

  void settle(Amqp091Client& client, const Held& held, bool drains) {
    if (!drains && s_.chance(0.25)) return client.send(amqp::BasicReject{held.tag, true});
    if (!drains && s_.chance(0.1)) {
      held.message->rejected = true;
      return client.send(amqp::BasicReject{held.tag, false});
    }
    held.message->consumed = true;
    client.send(amqp::BasicAck{held.tag});
  }

  bool is_attached(const Worker& worker) {
    return master_.is_attached_since(worker.requested, worker.endpoint.node);
  }

  void check(const Worker& worker, const Message& message) {
    Group& group = *group_of_[message.id];
    const auto fail = [&](std::string_view how, const Message& other) {
      s_.ledger.fail(fmt::format("{}: {} came {} {}", queue_.key, message.id, how, other.id));
    };
    s_.ledger.note(message.consumed ? "group repeated" : "group advanced");
    for (const Message* earlier : group.messages) {
      if (earlier->confirmed <= message.sent && !queue_.history.may_have_left(*earlier)) {
        fail("before the settlement of", *earlier);
      }
    }
    // Deliveries to different consumers may overtake each other.
    for (const Seen& seen : group.seen) {
      const bool was_sent_earlier = seen.time < worker.requested ||
                                    (seen.worker == &worker && seen.subscribed == worker.requested);
      if (was_sent_earlier && message.confirmed <= seen.message->sent &&
          master_.is_same_since(seen.subscribed)) {
        fail("from the same master after", *seen.message);
      }
    }
    group.seen.push_back({&message, worker.requested, s_.now(), &worker});
    for (const std::weak_ptr<Worker>& one : workers_) {
      const std::shared_ptr<Worker> holder = one.lock();
      if (holder == nullptr) continue;
      for (const auto& [time, held] : holder->held) {
        const auto found = group_of_.find(held.message->id);
        if (found != group_of_.end() && found->second == &group && is_attached(*holder) &&
            is_attached(worker)) {
          fail("while a consumer held", *held.message);
        }
      }
    }
  }

  Scenario& s_;
  Queue& queue_;
  MasterWatch& master_;
  std::vector<Group> groups_;
  std::map<std::size_t, Group*> group_of_;  // by message
  std::vector<std::weak_ptr<Worker>> workers_;
};

// A delivery that is held for too long comes back, and its late acknowledgement removes nothing:
// the ledger still expects the message, and all others, to be consumed.
class Timeouts {
 public:
  Timeouts(Scenario& scenario, Queue& queue)
      : s_(scenario), queue_(queue), master_(queue.checker.master) {}

  void consume() {
    Consumer consumer(s_);
    const Ms timeout = s_.between(100, 1500);
    consumer.client.subscribe(queue_.key, draw_prefetch(s_),
                              amqp::FieldTable().set("x-consumer-timeout", as_argument(timeout)));
    const Message& overdue = receive(consumer);
    const std::uint64_t tag = consumer.client.delivery_tag();
    const bool keeps_place = !queue_.quorum || consumer.client.delivery_count() < kReturnsInPlace;
    if (!await_cancel(consumer, timeout)) return;
    consumer.client.subscribe(queue_.key, draw_prefetch(s_));
    Message& next = receive(consumer);
    if (&next == &overdue) s_.ledger.note("timed-out delivery came back");
    if (keeps_place && overdue.confirmed <= next.sent && s_.is_active() && is_healthy(consumer)) {
      s_.ledger.fail(
          fmt::format("{}: {} timed out, but {} came next", queue_.key, overdue.id, next.id));
    }
    if (&next != &overdue) return;
    try {
      consumer.client.send(amqp::BasicAck{tag});
      consumer.client.call<amqp::BasicQosOk>(amqp::BasicQos{.prefetch_count = 1});
    } catch (const ClientError& error) {
      if (error.code == 406) s_.ledger.fail(queue_.key + ": a late acknowledgement was refused");
      throw;
    }
    if (s_.chance(0.6)) return;
    next.consumed = true;
    consumer.client.settle(Settlement::kAcknowledge);
    s_.pause(0, 100);
  }

 private:
  static constexpr Ms kCancelSlack = 2000;

  bool is_healthy(const Consumer& consumer) {
    return master_.is_healthy_since(consumer.requested, {consumer.endpoint.node});
  }

  Message& receive(Consumer& consumer) {
    const std::optional<std::string> payload = consumer.client.receive(1000);
    Message* const message =
        payload ? s_.ledger.delivered(queue_.history, *payload, consumer.requested) : nullptr;
    if (message == nullptr) throw ClientError();
    return *message;
  }

  bool await_cancel(Consumer& consumer, Ms timeout) {
    const Ms deadline = s_.now() + timeout + kCancelSlack;
    Scenario::attempt([&] {
      while (s_.now() < deadline) consumer.client.receive(deadline - s_.now());
    });
    const bool cancelled = consumer.client.cancelled();
    const Ms waited = s_.now() - consumer.requested;
    if (is_healthy(consumer) && (!cancelled || waited < timeout * 99 / 100)) {
      s_.ledger.fail(fmt::format("{}: a consumer with a time-out of {} ms was {} after {} ms",
                                 queue_.key, timeout, cancelled ? "cancelled" : "not cancelled",
                                 waited));
    }
    return cancelled;
  }

  Scenario& s_;
  Queue& queue_;
  MasterWatch& master_;
};

template <typename Check>
void add_with_one_consumer(Workload& w, const std::string& role) {
  Queue& queue = w.add_queue(role);
  queue.consumer_count = 0;
  queue.checker.traits.has_unseen_consumers = true;
  w.add_publisher(queue);
  const auto check = std::make_shared<Check>(w.scenario, queue);
  w.scenario.keep(check);
  w.scenario.repeat(10, 500, [check] { check->consume(); });
}

}  // namespace

std::function<Ms(std::uint64_t)> set_back_off(Scenario& s, Queue& queue, const char* type,
                                              Ms longest) {
  queue.checker.traits.reorders = true;
  const Ms min = s.between(longest / 30, longest / 2);
  const Ms max = s.between(min, longest);
  const std::uint64_t multiplier = s.chance(0.5) ? 0 : s.between(1, 3);
  const double jitter = s.chance(0.7) ? 0 : 0.25;
  queue.arguments.set("x-delayed-retry-type", type);
  queue.arguments.set("x-delayed-retry-min", as_argument(min));
  queue.arguments.set("x-delayed-retry-max", as_argument(max));
  if (multiplier != 0) queue.arguments.set("x-delayed-retry-multiplier", as_argument(multiplier));
  if (jitter != 0) queue.arguments.set("x-delayed-retry-jitter", jitter);
  return [=](std::uint64_t count) {
    const double factor =
        multiplier == 0 ? static_cast<double>(count) : std::pow(multiplier, count - 1);
    const double delay = std::min(static_cast<double>(min) * factor, static_cast<double>(max));
    return static_cast<Ms>(delay * (1 - jitter));
  };
}

void add_retries(Workload& workload) { add_with_one_consumer<Retries>(workload, "retries"); }

void add_consumer_timeouts(Workload& workload) {
  add_with_one_consumer<Timeouts>(workload, "timeouts");
}

void add_groups(Workload& workload) {
  Scenario& s = workload.scenario;
  Queue& queue = workload.add_queue("groups");
  queue.consumers.clear();
  const auto groups = std::make_shared<Groups>(s, queue);
  s.keep(groups);
  if (s.chance(0.8)) keep_transferring(s, queue.key);
  for (std::uint64_t left = s.between(1, 2); left > 0; --left) workload.add_publisher(queue);
  for (std::uint64_t left = s.between(2, 3); left > 0; --left) {
    s.repeat_to_the_end(10, 500, [groups] { groups->consume(); });
  }
}

}  // namespace ringtail::sim::product
