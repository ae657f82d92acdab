#include "tests/sim/product/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "tests/sim/product/streams.h"

namespace ringtail::sim::product {

namespace {

using Phase = Scenario::Phase;

// A client learns of the end of its connection up to this much later than the broker.
constexpr Ms kNoticeDelay = 1000;

std::unique_ptr<Client> connect_amqp091(const Endpoint& endpoint) {
  return std::make_unique<Amqp091Client>(endpoint);
}

}  // namespace

Workload::Workload(Scenario& its_scenario) : scenario(its_scenario) {}
Workload::~Workload() = default;

// The operator's mirroring policy matches the names that begin with "ha".
Queue& Workload::add_queue(const std::string& role) {
  const std::uint64_t kind = scenario.between(0, 9);
  Queue& queue =
      add_implicit_queue(fmt::format("{}{}{}", kind < 5 ? "ha" : "", role, queues_.size()), {});
  queue.declare = [this, &queue] { declare(queue); };
  queue.quorum = kind == 5 || kind == 6;
  if (queue.quorum) queue.arguments.set("x-queue-type", "quorum");
  if (kind == 7) queue.arguments.set("x-ha-policy", "all");
  queue.consumers = {connect_amqp091};
  queue.consumer_count = scenario.between(0, 2);
  return queue;
}

Queue& Workload::add_implicit_queue(const std::string& name, std::function<void()> declare) {
  Queue& queue = queues_.emplace_back(scenario.ledger.add_queue(name));
  queue.declare = std::move(declare);
  queue.publishers = {connect_amqp091};
  return queue;
}

Queue& Workload::add_delayed_exchange(const std::string& exchange, Queue& target) {
  Queue& waiting = add_implicit_queue("amq.delayed." + exchange, [this, exchange] {
    const std::string arguments = amqp::FieldTable().set("x-delayed-type", "topic").encode();
    Amqp091Client client(scenario.endpoint());
    client.call<amqp::ExchangeDeclareOk>(
        amqp::ExchangeDeclare{.exchange = exchange,
                              .type = "x-delayed-message",
                              .durable = true,
                              .arguments = runtime::as_bytes(arguments)});
    client.call<amqp::ExchangeBindOk>(amqp::ExchangeBind{
        .destination = "amq.topic", .source = exchange, .routing_key = "#", .arguments = {}});
  });
  waiting.history.forwards_to.push_back(&target.history);
  return waiting;
}

Queue& Workload::add_stream() {
  Queue& queue = add_implicit_queue(fmt::format("stream{}", queues_.size()), {});
  queue.declare = [this, &queue] { declare(queue); };
  queue.stream = true;
  streams_.push_back(std::make_unique<StreamWorkload>(scenario, queue));
  return queue;
}

void Workload::add_publisher(Queue& queue) {
  scenario.repeat(10, 400, [this, &queue] { publish(queue); });
}

void Workload::add_goal(std::string violation, std::function<bool()> is_reached) {
  goals_.emplace_back(std::move(violation), std::move(is_reached));
}

void Workload::await_goals(Ms limit) {
  for (const auto& [violation, is_reached] : goals_) {
    if (!scenario.fibers.wait(is_reached, limit)) scenario.ledger.fail(violation);
  }
}

void Workload::start() {
  for (Queue& queue : queues_) {
    scenario.fibers.spawn([this, &queue] { keep_declared(queue); });
    if (queue.consumers.empty() || queue.stream) continue;
    for (std::uint64_t at = 0; at < std::max<std::uint64_t>(1, queue.consumer_count); ++at) {
      scenario.fibers.spawn([this, &queue] { run_consumer(queue, queue.consumer_count == 0); });
    }
  }
}

bool Workload::is_declared() const {
  return std::ranges::all_of(queues_,
                             [](auto& queue) { return queue.history.available != kNever; });
}

void Workload::check_topology() {
  const auto& view = scenario.cluster.node(1)->shard(0).view();
  for (const Queue& queue : queues_) {
    const std::string& name = queue.history.name;
    if (queue.history.available == kNever) continue;  // the ledger judges its deletion
    if (view.queue("/", name) == nullptr) {
      scenario.ledger.fail(name + " is missing");
    } else if ((queue.stream || !queue.consumers.empty()) &&
               !scenario.cluster.knows_binding(1, name, queue.key)) {
      scenario.ledger.fail(name + " has lost its binding");
    }
  }
}

void Workload::check_streams(Ms limit) {
  const auto is_settled = [](const auto& stream) { return stream->why_not_settled().empty(); };
  const Ms deadline = scenario.now() + limit;
  while (!std::ranges::all_of(streams_, is_settled) && scenario.now() < deadline) {
    scenario.fibers.pass(250);
  }
  for (const auto& stream : streams_) stream->close();
}

void Workload::declare(const Queue& queue) {
  Amqp091Client client(scenario.endpoint());
  const std::string arguments = queue.arguments.encode();
  const std::string& name = queue.history.name;
  try {
    client.call<amqp::QueueDeclareOk>(
        amqp::QueueDeclare{.queue = name,
                           .durable = true,
                           .auto_delete = queue.auto_delete,
                           .arguments = runtime::as_bytes(arguments)});
  } catch (const ClientError& error) {
    if (error.code == 406) scenario.ledger.fail("the declaration of " + name + " was refused");
    throw;
  }
  client.call<amqp::QueueBindOk>(amqp::QueueBind{
      .queue = name, .exchange = "amq.topic", .routing_key = queue.key, .arguments = {}});
}

void Workload::keep_declared(Queue& queue) {
  QueueHistory& history = queue.history;
  for (;; scenario.pause(20, 500)) {
    scenario.fibers.wait([&] { return history.available == kNever; }, kNever);
    const std::size_t deletions = history.deletions.size();
    if (!Scenario::attempt(queue.declare) || history.deletions.size() != deletions) continue;
    history.available = scenario.now();
    scenario.ledger.note("queue declared", history.name);
  }
}

void Workload::publish(Queue& queue) {
  const auto& connect = scenario.pick(queue.publishers);
  const Endpoint endpoint = scenario.endpoint();
  const std::unique_ptr<Client> client = connect(endpoint);
  auto* const amqp091 = dynamic_cast<Amqp091Client*>(client.get());
  for (std::uint64_t left = scenario.between(1, 30); left > 0 && scenario.is_active(); --left) {
    const bool large = amqp091 != nullptr && scenario.chance(0.03);
    Message& message = scenario.ledger.sent(queue.history, large ? queue.large_size : 0);
    message.staged = client->stages_publishes();
    message.sent_with_lease = scenario.holds_lease(endpoint.node);
    amqp::BasicProperties properties;
    for (const auto& decorate : queue.decorators) decorate(message, properties);
    const bool confirmed =
        amqp091 == nullptr ? client->publish(queue.key, message.body())
                           : amqp091->publish("amq.topic", queue.key, message.body(), properties);
    if (confirmed) scenario.ledger.confirmed(message);
    scenario.pause(0, 400);
  }
}

void Workload::run_consumer(Queue& queue, bool only_drains) {
  const auto may_consume = [&] {
    return scenario.phase == Phase::kDraining || (!only_drains && scenario.is_active());
  };
  for (;;) {
    scenario.fibers.wait(may_consume, kNever);
    const Endpoint endpoint = scenario.endpoint();
    Subscription* subscription = nullptr;
    std::unique_ptr<Client> client;
    const bool left = Scenario::attempt([&] {
      client = scenario.pick(queue.consumers)(endpoint);
      subscription = &queue.history.subscriptions.emplace_back(
          Subscription{.node = endpoint.node, .requested = scenario.now()});
      consume(queue, *subscription, *client);
    });
    if (subscription != nullptr) {
      const auto* const amqp091 = dynamic_cast<Amqp091Client*>(client.get());
      const bool cancelled = amqp091 != nullptr && amqp091->cancelled();
      subscription->closed = scenario.now();
      subscription->ended =
          scenario.now() - std::min(scenario.now(), left || cancelled ? 0 : kNoticeDelay);
      scenario.ledger.note("consumer ended",
                           fmt::format("{} on node {}", queue.history.name, endpoint.node));
    }
    client.reset();
    const bool stays_away = left && scenario.chance(0.3);
    scenario.fibers.wait([&] { return stays_away && scenario.phase == Phase::kDraining; },
                         scenario.between(20, stays_away ? 6000 : 400));
  }
}

void Workload::consume(Queue& queue, Subscription& subscription, Client& client) {
  const bool drains = scenario.phase == Phase::kDraining;
  const auto prefetch = static_cast<std::uint16_t>(drains ? 50 : scenario.between(1, 3));
  subscription.prefetch = prefetch;
  client.subscribe(queue.history.name, prefetch);
  // The other clients do not wait for the broker to confirm a subscription.
  if (dynamic_cast<Amqp091Client*>(&client) != nullptr) subscription.confirmed = scenario.now();
  scenario.ledger.note("consumer started",
                       fmt::format("{} on node {}", queue.history.name, subscription.node));
  const Ms until = scenario.now() + scenario.between(500, 15'000);
  const Ms work = scenario.chance(0.5) ? 0 : scenario.between(1, 800);
  while (scenario.now() < until && (drains || scenario.is_active())) {
    const std::optional<std::string> payload = client.receive(250);
    if (!payload) continue;
    Message* const message =
        scenario.ledger.delivered(queue.history, *payload, subscription.requested);
    if (message == nullptr) return;
    if (!drains && work > 0) scenario.pause(0, work);
    if (!drains && scenario.chance(queue.requeue_share)) {
      client.settle(Settlement::kRequeue);
    } else if (!drains && scenario.chance(queue.reject_share)) {
      message->rejected = true;
      client.settle(Settlement::kReject);
    } else {
      message->consumed = true;
      client.settle(Settlement::kAcknowledge);
    }
  }
}

}  // namespace ringtail::sim::product
