// The features that make publishing safe to repeat: deduplication, and transactions that consume.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "tests/sim/product/master_watch.h"
#include "tests/sim/product/queue_features.h"

namespace ringtail::sim::product {

namespace {

bool publish_with_key(Amqp091Client& client, const Queue& queue, const Message& message,
                      std::size_t key) {
  amqp::BasicProperties properties;
  set_header(properties, kDeduplicationHeader, fmt::format("key {}", key));
  return client.publish("amq.topic", queue.key, message.body(), properties);
}

// Each attempt to publish a key is a message of its own. Only one of them is enqueued, and if any
// is confirmed, one is consumed.
class Window {
 public:
  Window(Scenario& scenario, Queue& queue)
      : s_(scenario), queue_(queue), master_(queue.checker.master) {
    // Neither limit is reached within a run.
    const bool by_time = s_.chance(0.6);
    if (by_time) queue.arguments.set("x-cache-ttl", 600'000);
    if (!by_time || s_.chance(0.5)) queue.arguments.set("x-cache-size", 10'000);
    queue.history.drop_rules.emplace_back([this](const Message& message) {
      return std::ranges::any_of(key_of_.at(message.id)->attempts, [this](const Message* one) {
        return one->consumed || queue_.history.may_have_lost(*one);
      });
    });
    queue.history.delivery_checks.emplace_back(
        [this](const Message& message, Ms requested) { check(message, requested); });
  }

  // Several publishers repeat the latest key until it is confirmed, and now and then an old one.
  void publish() {
    Amqp091Client client(s_.endpoint());
    for (std::uint64_t left = s_.between(1, 30); left > 0 && s_.is_active(); --left) {
      if (keys_.empty() || keys_.back().confirmed != kNever) keys_.emplace_back();
      const std::size_t last = keys_.size() - 1;
      const std::size_t number = s_.chance(0.25) ? s_.between(0, last) : last;
      Key& key = keys_[number];
      Message& message = s_.ledger.sent(queue_.history, 0);
      key.attempts.push_back(&message);
      key_of_[message.id] = &key;
      if (publish_with_key(client, queue_, message, number)) {
        s_.ledger.confirmed(message);
        key.confirmed = std::min(key.confirmed, s_.now());
        if (key.attempts.size() > 1) note_repeat(key);
      }
      s_.pause(0, s_.chance(0.3) ? 1 : 400);
    }
  }

 private:
  struct Key {
    std::vector<const Message*> attempts;
    Ms confirmed = kNever;  // for the first time
    const Message* delivered = nullptr;
    Ms subscribed = 0;  // for that delivery
  };

  void note_repeat(const Key& key) {
    const bool same_master = master_.is_same_since(key.attempts.front()->sent);
    s_.ledger.note(same_master ? "key repeated" : "key repeated to another master");
  }

  // A master may deliver a message that is not safe yet, and lose it together with its key.
  void check(const Message& message, Ms requested) {
    Key& key = *key_of_.at(message.id);
    if (queue_.history.may_have_lost(*key.attempts.front())) return;
    if (message.sent > key.confirmed) {
      s_.ledger.fail(fmt::format("{}: {} was enqueued after its key had been confirmed", queue_.key,
                                 message.id));
    }
    const Ms earlier = std::min(key.subscribed, requested);
    if (key.delivered != nullptr && key.delivered != &message &&
        (earlier > key.confirmed || master_.is_same_since(earlier))) {
      s_.ledger.fail(fmt::format("{}: {} and {} have the same key", queue_.key, key.delivered->id,
                                 message.id));
    }
    key.delivered = &message;
    key.subscribed = requested;
  }

  Scenario& s_;
  Queue& queue_;
  MasterWatch& master_;
  std::deque<Key> keys_;
  std::map<std::size_t, Key*> key_of_;  // by message
};

// Without a window, a key is refused while its message is in the queue, and only then.
class KeysInQueue {
 public:
  KeysInQueue(Scenario& scenario, Queue& queue)
      : s_(scenario), queue_(queue), accepted_(s_.between(2, 20)) {}

  void publish() {
    Amqp091Client client(s_.endpoint());
    for (std::uint64_t left = s_.between(1, 30); left > 0 && s_.is_active(); --left) {
      offer(client, s_.between(0, accepted_.size() - 1));
      s_.pause(0, 300);
    }
  }

  // While the queue is drained, each key must be accepted once more.
  void publish_each_key() {
    if (is_finished()) return;
    Amqp091Client client(s_.endpoint());
    while (!is_finished() && offer(client, accepted_in_drain_)) ++accepted_in_drain_;
  }
  bool is_finished() const { return accepted_in_drain_ == accepted_.size(); }

 private:
  bool offer(Amqp091Client& client, std::size_t key) {
    Message& message = s_.ledger.sent(queue_.history, 0);
    if (!publish_with_key(client, queue_, message, key)) {
      s_.ledger.note("key refused");
      return false;
    }
    s_.ledger.confirmed(message);
    const Message* const previous = std::exchange(accepted_[key], &message);
    if (previous == nullptr || previous->confirmed > message.sent) return true;
    s_.ledger.note("key accepted again");
    if (!queue_.history.may_have_left(*previous)) {
      s_.ledger.fail(fmt::format("{}: {} was accepted while {} had its key", queue_.key, message.id,
                                 previous->id));
    }
    return true;
  }

  Scenario& s_;
  Queue& queue_;
  std::vector<const Message*> accepted_;  // the latest, by key
  std::size_t accepted_in_drain_ = 0;
};

// Only the output's consumer marks a message as consumed, so the ledger misses an input that was
// acknowledged without its output.
void forward_in_transactions(Scenario& s, Queue& input, const Queue& output) {
  Amqp091Client client(s.endpoint());
  const Ms requested = s.now();
  client.call<amqp::TxSelectOk>(amqp::TxSelect{});
  client.subscribe(input.key, static_cast<std::uint16_t>(s.between(1, 4)));
  while (s.is_active() || s.phase == Scenario::Phase::kDraining) {
    const std::optional<std::string> payload = client.receive(250);
    if (!payload) continue;
    if (s.ledger.delivered(input.history, *payload, requested) == nullptr) return;
    const bool acknowledges_first = s.chance(0.5);
    if (acknowledges_first) client.settle(Settlement::kAcknowledge);
    client.send_message("amq.topic", output.key, *payload);
    if (!acknowledges_first) client.settle(Settlement::kAcknowledge);
    try {
      client.call<amqp::TxCommitOk>(amqp::TxCommit{});
    } catch (const ClientError& error) {
      if (error.code == 406) s.ledger.note("commit refused");
      throw;
    }
    s.ledger.note("forwarded in a transaction");
  }
}

}  // namespace

void add_deduplication_window(Workload& workload) {
  Scenario& s = workload.scenario;
  Queue& queue = workload.add_queue("window");
  queue.arguments.set("x-message-deduplication", true);
  queue.checker.traits.reorders = true;  // a confirmed repeat is not enqueued
  queue.requeue_share = 0.1;
  const auto window = std::make_shared<Window>(s, queue);
  s.keep(window);
  for (std::uint64_t left = s.between(1, 3); left > 0; --left) {
    s.repeat(10, 400, [window] { window->publish(); });
  }
}

void add_deduplication_in_queue(Workload& workload) {
  Scenario& s = workload.scenario;
  Queue& queue = workload.add_queue("unique");
  queue.arguments.set("x-message-deduplication", true);
  queue.requeue_share = 0.2;
  queue.reject_share = 0.2;
  queue.history.drop_rules.emplace_back([](const Message& message) { return message.rejected; });
  const auto keys = std::make_shared<KeysInQueue>(s, queue);
  s.repeat_to_the_end(10, 400, [&s, keys] {
    s.phase == Scenario::Phase::kDraining ? keys->publish_each_key() : keys->publish();
  });
  workload.add_goal(queue.key + " refuses a key although it is drained",
                    [keys] { return keys->is_finished(); });
}

void add_transactional_worker(Workload& workload) {
  Scenario& s = workload.scenario;
  Queue& input = workload.add_queue("input");
  Queue& output = workload.add_queue("output");
  input.consumers.clear();
  output.checker.traits.receives_duplicates = true;
  input.history.forwards_to.push_back(&output.history);
  if (s.chance(0.6)) {
    output.arguments.set("x-max-length", as_argument(s.between(1, 5)));
    output.arguments.set("x-overflow", "reject-publish");
  }
  workload.add_publisher(input);
  s.repeat_to_the_end(10, 500,
                      [&s, &input, &output] { forward_in_transactions(s, input, output); });
}

}  // namespace ringtail::sim::product
