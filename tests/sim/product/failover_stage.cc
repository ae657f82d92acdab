#include "tests/sim/product/failover_stage.h"

#include <doctest/doctest.h>

#include <optional>
#include <set>

#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::product {

std::string Holder::take(Ms pause) {
  std::string bodies;
  while (const std::optional<std::string> payload = client_->receive(pause))
    bodies += keep(*payload);
  return bodies;
}

std::string Holder::get() {
  const std::optional<std::string> payload = amqp091().get(FailoverStage::kQueue);
  return payload ? std::string(1, keep(*payload)) : "";
}

void Holder::settle(const std::string& bodies, Settlement settlement) {
  for (const char body : bodies) {
    const auto found = held_.extract(body);
    if (found.empty()) throw ClientError();
    found.mapped()(settlement);
  }
}

char Holder::keep(const std::string& payload) {
  held_[payload.back()] = client_->settler();
  if (client_->redelivered == true) flagged += payload.back();
  return payload.back();
}

void FailoverStage::run(const Play& play, const std::vector<Change>& changes) {
  const bool trace = environment_number("RINGTAIL_SIM_TRACE", 0) != 0;
  runtime::set_log_level(trace ? runtime::LogLevel::kInfo : runtime::LogLevel::kNone);
  std::uint64_t variant = 4 * first_seed();
  for (const bool is_quorum : {true, false}) {
    for (const Change how : changes) {
      INFO("quorum: ", is_quorum, ", handover: ", how == Change::kHandover);
      Scenario scenario(11 * ++variant + 3);  // these seeds have five nodes
      scenario.cluster.memory_budget = 4096;
      for (const std::uint32_t node : scenario.all_nodes()) scenario.cluster.set_shards(node, 2);
      // A silent node keeps its lease, and so its clients, for longer than a master waits for it.
      scenario.cluster.configure = [others = scenario.cluster.configure](std::uint32_t node,
                                                                         runtime::Config& config) {
        others(node, config);
        config.cluster.disk_timeout_ms = 30'000;
      };
      FailoverStage stage(scenario, is_quorum, how);
      scenario.fibers.run([&] {
        scenario.cluster.start_all();
        CHECK(scenario.await_whole_cluster(60'000));
        CHECK(Scenario::attempt([&] { play(stage); }));
      });
    }
  }
}

void FailoverStage::declare(amqp::FieldTable arguments) {
  if (quorum) {
    arguments.set("x-queue-type", "quorum");
  } else if (!arguments.find("x-ha-policy")) {
    const broker::Json policy = {{"pattern", "^q$"},
                                 {"definition", {{"ha-mode", "exactly"}, {"ha-params", 3}}}};
    CHECK(s.management.request(1, "PUT", "/policies/%2F/ha", policy).status == 201);
  }
  const std::string encoded =
      arguments.set("x-dead-letter-exchange", "").set("x-dead-letter-routing-key", "dead").encode();
  Amqp091Client(at(1)).call<amqp::QueueDeclareOk>(amqp::QueueDeclare{
      .queue = kQueue, .durable = true, .arguments = runtime::as_bytes(encoded)});
  follow(kQueue);
  Amqp091Client(at(near)).call<amqp::QueueDeclareOk>(
      amqp::QueueDeclare{.queue = "dead", .durable = true, .arguments = {}});
}

void FailoverStage::follow(const std::string& queue) {
  followed_ = queue;
  await("three replicas", [this] {
    const QueueRecordPtr now = record();
    return now != nullptr && now->view != nullptr && now->view->in_sync_count() >= 3;
  });
  std::set<std::uint32_t> others = s.all_nodes();
  const QueueRecordPtr placed = record();
  for (std::size_t member = 0; member < 3; ++member)
    others.erase(s.number_of(placed->view->members[member].node));
  near = *others.begin();
  far = *others.rbegin();
}

void FailoverStage::publish(const std::string& bodies, const amqp::BasicProperties& properties) {
  Amqp091Client client(at(near));
  for (const char body : bodies)
    CHECK(client.publish("", kQueue, std::string(1, body), properties));
}

Holder FailoverStage::consume(std::uint32_t node, std::uint16_t prefetch,
                              const amqp::FieldTable& arguments) {
  Holder holder = connect(node);
  holder.amqp091().subscribe(kQueue, prefetch, arguments);
  return holder;
}

std::string FailoverStage::drain(const std::string& queue) {
  s.fibers.pass(200);
  Amqp091Client client(at(near));
  client.call<amqp::BasicConsumeOk>(
      amqp::BasicConsume{.queue = queue, .consumer_tag = "c", .no_ack = true, .arguments = {}});
  std::string bodies;
  while (const std::optional<std::string> body = client.receive(200)) bodies += body->back();
  client.call<amqp::BasicCancelOk>(amqp::BasicCancel{.consumer_tag = "c"});
  return bodies;
}

std::uint32_t FailoverStage::master() { return s.number_of(record()->home); }

std::uint32_t FailoverStage::successor() {
  const QueueRecordPtr now = record();
  for (const cluster::metadata::QueueMember& one : now->view->members) {
    if (one.in_sync && !one.ended && one.node != now->home) return s.number_of(one.node);
  }
  throw ClientError();
}

void FailoverStage::change_master(const std::function<void()>& meanwhile) {
  const std::uint32_t former = master();
  if (change == Change::kKill) {
    s.cluster.freeze(former);
    meanwhile();
    s.fibers.pass(20);
    return kill_master();
  }
  s.fibers.spawn([this, former, node = BrokerCluster::name_of(successor())] {
    s.management.request(former, "POST", "/queues/%2F/" + followed_ + "/actions",
                         {{"action", "transfer"}, {"node", node}});
  });
  s.pause(0, 10);
  meanwhile();
  await_master_after(former);
}

void FailoverStage::kill_master() {
  const std::uint32_t former = master();
  s.cluster.kill(former);
  await_master_after(former);
}

void FailoverStage::silence_far() {
  BrokerNode& node = *s.cluster.node(far);
  for (std::size_t shard = 0; shard < node.shards(); ++shard) node.pause_shard(shard);
}

QueueRecordPtr FailoverStage::record() {
  return s.cluster.node(near)->shard(0).view().queue("/", followed_);
}

void FailoverStage::await(const char* what, const std::function<bool()>& condition) {
  if (s.fibers.wait(condition, 30'000)) return;
  FAIL_CHECK("timed out waiting for " << std::string(what));
  throw ClientError();
}

void FailoverStage::await_master_after(std::uint32_t former) {
  await("a new master", [&] { return master() != former && record()->view->led(); });
  s.fibers.pass(200);
}

}  // namespace ringtail::sim::product
