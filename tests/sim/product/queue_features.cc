#include "tests/sim/product/queue_features.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>

namespace ringtail::sim::product {

namespace {

// --- on a queue with other features, where the ledger's rules are the only check ---

void mix_in_retries(Workload& w, Queue& q) {
  set_back_off(w.scenario, q, "all", 3000);
  q.requeue_share = std::max(q.requeue_share, 0.3);
}

void add_group_header(Scenario& s, Queue& q) {
  q.checker.traits.reorders = true;
  q.decorators.emplace_back([&s](Message&, amqp::BasicProperties& properties) {
    set_header(properties, kGroupHeader, as_argument(s.between(1, 4)));
  });
}

void add_unique_key(Queue& q) {
  q.decorators.emplace_back([](Message& message, amqp::BasicProperties& properties) {
    set_header(properties, kDeduplicationHeader, as_argument(message.id));
  });
}

void mix_in_groups(Workload& w, Queue& q) {
  q.arguments.set("x-message-group-header", kGroupHeader);
  q.arguments.set("x-message-group-look-ahead", as_argument(w.scenario.between(1, 30)));
  add_group_header(w.scenario, q);
}

void mix_in_deduplication(Workload& w, Queue& q) {
  q.arguments.set("x-message-deduplication", true);
  if (w.scenario.chance(0.5))
    q.arguments.set("x-cache-size", as_argument(w.scenario.between(1, 9)));
  add_unique_key(q);
}

// Only one policy applies to a queue, so the queues with the mirroring policy are left out.
void switch_by_policy(Workload& w, Queue& q) {
  if (q.key.starts_with("ha")) return;
  Scenario& s = w.scenario;
  add_group_header(s, q);
  add_unique_key(q);
  q.requeue_share = std::max(q.requeue_share, 0.3);
  s.repeat(200, 4000, [&s, &q] {
    broker::Json definition = {{"delayed-retry-type", s.chance(0.5) ? "all" : "disabled"},
                               {"delayed-retry-min", s.between(50, 3000)}};
    if (s.chance(0.5)) definition["message-group-header"] = s.chance(0.8) ? kGroupHeader : "other";
    if (s.chance(0.5)) {
      definition["message-deduplication"] = true;
      if (s.chance(0.5)) definition["cache-ttl"] = s.between(1, 3000);
    }
    const broker::Json policy = {{"pattern", "^" + q.key + "$"}, {"definition", definition}};
    const int status = s.request("PUT", "/policies/%2F/" + q.key, policy).status;
    if (status == 400) s.ledger.fail("the policy of " + q.key + " was refused");
    if (status < 300) s.ledger.note("features switched by policy");
  });
}

// --- pauses ---

// Whether the queue's master has learnt of the pause.
bool is_paused_at_home(Scenario& s, const std::string& name) {
  for (const std::uint32_t number : s.all_nodes()) {
    if (!s.cluster.knows_all(number)) continue;
    BrokerNode& node = *s.cluster.node(number);
    const QueueRecordPtr record = node.shard(0).view().queue("/", name);
    if (record == nullptr || record->home != node.id()) continue;
    const QueueRecordPtr own = node.shard(record->shard.value).view().queue("/", name);
    return record->paused && own != nullptr && own->paused;
  }
  return false;
}

// Nothing is delivered that was published, or asked for, during a pause.
void pauses(Workload& w, Queue& q) {
  struct Pause {
    Ms since = kNever;
    std::size_t deletions = 0;
    bool resume_in_doubt = false;  // it may take effect at any later time
  };
  Scenario& s = w.scenario;
  const auto pause = std::make_shared<Pause>();
  q.history.delivery_checks.emplace_back([&s, &q, pause](const Message& message, Ms requested) {
    // A node that resumes may still serve an earlier, deleted queue of this name for a moment.
    const bool of_deleted =
        !q.history.deletions.empty() && message.sent <= q.history.deletions.back().time;
    if (std::max(message.sent, requested) > pause->since && !of_deleted &&
        q.history.deletions.size() == pause->deletions) {
      s.ledger.fail(fmt::format("{} delivered {} while it was paused", q.key, message.id));
    }
  });
  const std::string route = "/queues/%2F/" + q.key;
  s.repeat_to_the_end(500, 4000, [&s, &q, pause, route] {
    pause->deletions = q.history.deletions.size();
    if (s.is_active() && s.request("PUT", route + "/pause").status < 300) {
      const Ms until = s.now() + s.between(500, 8000);
      while (s.now() < until && !is_paused_at_home(s, q.key)) s.fibers.pass(20);
      s.fibers.pass(20);
      if (s.now() < until && !pause->resume_in_doubt) {
        pause->since = s.now();
        s.ledger.note("paused", q.key);
        s.fibers.pass(until - s.now());
      }
    }
    pause->since = kNever;
    pause->resume_in_doubt |= s.request("PUT", route + "/resume").status >= 500;
  });
}

void add_paused_queue(Workload& w) {
  Queue& queue = w.add_queue("paused");
  queue.consumer_count = 2;
  w.add_publisher(queue);
  pauses(w, queue);
}

// --- cancelling delayed messages ---

// A message never arrives if its cancellation was reported. The ledger expects all others, unless
// a request for them got no answer.
class Cancellations {
 public:
  Cancellations(Workload& w, Queue& target)
      : s_(w.scenario),
        target_(target),
        exchange_(target.key + "delayed"),
        waiting_(w.add_delayed_exchange(exchange_, target).history) {
    waiting_.drop_rules.emplace_back(
        [this](const Message& message) { return may_be_cancelled_.contains(message.id); });
    target.history.delivery_checks.emplace_back(
        [this](const Message& message, Ms /*requested*/) { check(message, true); });
  }

  // Some requests race with the end of the delay.
  void publish_and_cancel() {
    Amqp091Client client(s_.endpoint());
    Message& message = s_.ledger.sent(waiting_, 0);
    const Ms delay = s_.between(1, s_.chance(0.5) ? 500 : 8000);
    message.delay = at_least(delay);
    amqp::BasicProperties properties;
    properties.message_id = std::to_string(message.id);
    set_header(properties, "x-delay", as_argument(delay));
    if (!client.publish(exchange_, target_.key, message.body(), properties)) return;
    s_.ledger.confirmed(message);
    if (s_.chance(0.3)) return;
    s_.chance(0.3) && delay < 500 ? s_.pause(delay * 9 / 10, delay) : s_.pause(0, 500);
    cancel(message);
  }

 private:
  void cancel(const Message& message) {
    const std::string route = "/exchanges/%2F/" + exchange_ + "/delayed";
    broker::Json which = {{"message_id", std::to_string(message.id)}};
    if (s_.chance(0.5)) {
      const auto list = s_.request("GET", fmt::format("{}?message_id={}", route, message.id));
      if (list.status != 200) return;
      const broker::Json rows = broker::Json::parse(list.body).at("messages");
      if (rows.empty()) return;
      which = {{"ids", broker::Json::array({rows.front().at("id")})}};
    }
    const broker::http::Response reply = s_.request("POST", route + "/cancel", which);
    if (reply.status >= 500) may_be_cancelled_.insert(message.id);
    if (reply.status != 200) return;
    if (broker::Json::parse(reply.body).at("cancelled").empty()) {
      return s_.ledger.note("too late to cancel");
    }
    s_.ledger.note("delayed message cancelled", std::to_string(message.id));
    may_be_cancelled_.insert(message.id);
    cancelled_.insert(message.id);
    check(message, message.deliveries > 0);
  }

  void check(const Message& message, bool has_arrived) {
    if (has_arrived && cancelled_.contains(message.id) && !waiting_.may_have_lost(message)) {
      s_.ledger.fail(
          fmt::format("{}: {} arrived although it was cancelled", exchange_, message.id));
    }
  }

  Scenario& s_;
  Queue& target_;
  const std::string exchange_;
  QueueHistory& waiting_;
  std::set<std::size_t> may_be_cancelled_;
  std::set<std::size_t> cancelled_;
};

void add_cancellations(Workload& w) {
  Queue& target = w.add_queue("due");
  target.consumer_count = 1;
  const auto cancellations = std::make_shared<Cancellations>(w, target);
  w.scenario.keep(cancellations);
  for (int left = 2; left > 0; --left) {
    w.scenario.repeat(10, 300, [cancellations] { cancellations->publish_and_cancel(); });
  }
}

struct OwnQueue {
  const char* name;
  void (*add)(Workload&);
};

constexpr OwnQueue kOwnQueues[] = {
    {"retries", add_retries},
    {"groups", add_groups},
    {"consumer time-outs", add_consumer_timeouts},
    {"deduplication window", add_deduplication_window},
    {"deduplication in the queue", add_deduplication_in_queue},
    {"transactional worker", add_transactional_worker},
    {"pauses", add_paused_queue},
    {"cancellations", add_cancellations},
};

}  // namespace

void set_header(amqp::BasicProperties& properties, const char* name, amqp::FieldValue value) {
  if (!properties.headers) properties.headers.emplace();
  properties.headers->set(name, std::move(value));
}

void add_queue_features(Workload& workload, Queue& mixed) {
  Scenario& scenario = workload.scenario;
  for (const OwnQueue& feature : kOwnQueues) {
    if (!scenario.chance(0.4)) continue;
    scenario.ledger.note(fmt::format("queue feature: {}", feature.name));
    feature.add(workload);
  }
  for (const auto mix_in :
       {mix_in_retries, mix_in_groups, mix_in_deduplication, switch_by_policy, pauses}) {
    if (scenario.chance(0.4)) mix_in(workload, mixed);
  }
  scenario.ledger.note("mixed queue", fmt::format("{} {}", mixed.key,
                                                  broker::json_of_table(mixed.arguments).dump()));
}

}  // namespace ringtail::sim::product
