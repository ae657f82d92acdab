// The management interface of a node that has others beside it: what it lists of them and of their
// queues, also when they go or keep silent, and what it says when no majority agrees.
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/shard/peer_events.h"
#include "cluster/link/peer_watcher.h"
#include "tests/sim/sim_management.h"
#include "tests/sim/sim_peers.h"

namespace http_cluster_test {

using namespace ringtail;
using namespace ringtail::sim;
using broker::Json;
using broker::http::Response;
using cluster::metadata::Command;
using cluster::metadata::NodeDown;
using cluster::metadata::NodeRecord;
using cluster::metadata::NodeUp;
using cluster::metadata::Outcome;
using runtime::kSecondNs;
using runtime::NodeId;
using runtime::SimHost;
using runtime::SimWorld;

namespace {

// Two nodes; the first is asked. A queue on each, with a message in the second's.
struct Two {
  Two()
      : world(3),
        peers(world),
        host(world),
        far_host(world),
        node(host, 2, {}, NodeId{11}),
        far(far_host, 2, {}, NodeId{22}),
        management(world, node, "sim11@localhost"),
        far_management(world, far, "sim22@localhost") {
    far_management.open_desk(far);
    management.gateway.between = [this] { far_management.answer_others(far); };
    peers.link({&node, &far});
    peers.declare("near", node);
    far_queue = peers.declare("far", far);
    AmqpClient client(host);
    client.connect();
    REQUIRE(client.await_open());
    REQUIRE(client.open_channel(1));
    client.publish(1, "", "far", "x");
    REQUIRE(client.close());
    settle();
    REQUIRE(peers.process(*far_queue)->stats().messages_ready == 1);
  }
  void settle() { REQUIRE(world.run_until_idle()); }

  SimWorld world;
  SimPeers peers;
  SimHost host;
  SimHost far_host;
  BrokerNode node;
  BrokerNode far;
  Management management;
  Management far_management;
  std::shared_ptr<const cluster::metadata::QueueRecord> far_queue;
};

// A node that is alone with its metadata, and a made-up one beside it.
struct One {
  One() : world(5), host(world), node(host, 1, {}, NodeId{11}) {}
  Outcome propose(const Command& command) {
    Outcome outcome = Outcome::kUnavailable;
    bool done = false;
    node.run_on_shard(0, [&] {
      node.shard(0).propose(command, [&](const cluster::metadata::CommandResult& result) {
        outcome = result.outcome;
        done = true;
      });
    });
    REQUIRE(world.run_until([&] { return done; }));
    return outcome;
  }

  SimWorld world;
  SimHost host;
  BrokerNode node;
  Management management{world, node, "sim11@localhost"};
};

}  // namespace

TEST_CASE("nodes and queues of the whole cluster are listed") {
  Two t;
  const Json nodes = t.management.get("/nodes");
  REQUIRE(nodes.size() == 2);
  CHECK(nodes[0]["name"] == "sim11@localhost");
  CHECK(nodes[0].contains("os_pid"));
  CHECK(nodes[1]["name"] == "sim22@localhost");
  CHECK(nodes[1].contains("os_pid"));
  CHECK(t.management.node("sim22@localhost")["db_dir"] == nodes[1]["db_dir"]);
  CHECK(t.management.ask("GET", "/nodes/sim33@localhost").status == 404);
  CHECK(t.management.node("sim22@localhost/memory")["memory"]["strategy"] == "rss");
  CHECK(t.management.ask("GET", "/nodes/sim33@localhost/memory").status == 404);

  for (const char* target : {"/queues", "/queues/%2F"}) {
    const Json queues = t.management.get(target);
    REQUIRE(queues.size() == 2);
    CHECK(queues[0]["name"] == "far");
    CHECK(queues[0]["node"] == "sim22@localhost");
    CHECK(queues[0]["state"] == "running");
    CHECK(queues[0]["messages"] == 1);
    CHECK(queues[1]["name"] == "near");
    CHECK(queues[1]["node"] == "sim11@localhost");
    CHECK(queues[1]["messages"] == 0);
  }
  const std::uint64_t letters = t.peers.letters();
  CHECK_FALSE(t.management.get("/queues?disable_stats=true")[0].contains("messages"));
  CHECK(t.peers.letters() == letters);  // nobody was asked for what is not shown
  CHECK(t.management.get("/queues/%2F/far")["node"] == "sim22@localhost");
  CHECK(t.management.get("/overview")["object_totals"]["queues"] == 2);
  CHECK(t.management.get("/definitions")["queues"].size() == 2);
  CHECK(t.management.get("/vhosts/%2F")["cluster_state"] ==
        Json({{"sim11@localhost", "running"}, {"sim22@localhost", "running"}}));
  CHECK_FALSE(t.management.get("/health/checks/node-is-quorum-critical").contains("reason"));
  CHECK(t.management.get("/healthchecks/node/sim22@localhost")["status"] == "ok");
}

TEST_CASE("an exchange says how many messages it delays, wherever these wait") {
  Two t;
  t.peers.declare("second", t.node);  // so that the other node has the fewest
  using amqp::FieldTable;
  t.peers.apply(cluster::metadata::DeclareExchange{
      {.vhost = "/",
       .name = "later",
       .type = "x-delayed-message",
       .arguments = FieldTable().set("x-delayed-type", "direct").encode()}});
  REQUIRE(t.node.shard(0).view().queue("/", "amq.delayed.later")->home == t.far.id());
  AmqpClient client(t.host);
  client.connect();
  REQUIRE(client.await_open());
  REQUIRE(client.open_channel(1));
  amqp::BasicProperties properties;
  properties.headers = FieldTable().set("x-delay", std::int32_t{3'600'000});
  client.publish(1, "later", "key", "x", false, properties.encode());
  REQUIRE(client.close());
  t.settle();

  const auto delayed = [&](const std::string& target) {
    return t.management.get("/exchanges" + target + "?columns=messages_delayed");
  };
  CHECK(delayed("/%2F/later")["messages_delayed"] == 1);
  CHECK(delayed("/%2F/amq.direct").empty());
  std::size_t rows = 0;
  for (const Json& row : delayed("/%2F")) rows += row.contains("messages_delayed") ? 1 : 0;
  CHECK(rows == 1);
  // The queue is there to look at, but counts for nothing that clients use.
  CHECK(t.management.get("/queues/%2F/amq.delayed.later")["delayed_exchange"] == "later");
  CHECK_FALSE(t.management.get("/queues/%2F/far").contains("delayed_exchange"));
  CHECK(t.management.get("/overview")["queue_totals"]["messages"] == 1);
  CHECK(t.management.get("/overview")["object_totals"]["queues"] == 3);
  CHECK(t.management.get("/bindings").size() == 3);
  const Response kept = t.management.ask("DELETE", "/queues/%2F/amq.delayed.later");
  CHECK(kept.body.find("exchange 'later'") != std::string::npos);

  CHECK(t.management.ask("DELETE", "/queues/%2F/amq.delayed.later/contents").status == 204);
  CHECK(delayed("/%2F/later")["messages_delayed"] == 0);
  t.peers.cut();
  t.settle();
  CHECK(delayed("/%2F/later").empty());
}

TEST_CASE("connections, channels and consumers of the whole cluster are listed and closed") {
  Two t;
  AmqpClient here(t.host);
  AmqpClient there(t.far_host);
  for (AmqpClient* const client : {&here, &there}) {
    client->connect();
    REQUIRE(client->await_open());
    REQUIRE(client->open_channel(1));
    amqp::BasicConsume consume;
    consume.queue = "near";
    client->send(1, consume);
    REQUIRE(client->await<amqp::BasicConsumeOk>(1));
  }
  const auto nodes_of = [&](const std::string& target) {
    std::vector<std::string> nodes;
    for (const Json& row : t.management.get(target)) {
      const Json& at = row.contains("node") ? row : row["channel_details"];
      nodes.push_back(at["node"]);
    }
    std::sort(nodes.begin(), nodes.end());
    return nodes;
  };
  const std::vector<std::string> both = {"sim11@localhost", "sim22@localhost"};
  for (const char* const target :
       {"/connections", "/channels", "/consumers", "/vhosts/%2F/connections",
        "/vhosts/%2F/channels", "/consumers/%2F", "/connections/username/guest"}) {
    CHECK_MESSAGE(nodes_of(target) == both, target);
  }
  CHECK(t.management.get("/queues/%2F/near")["consumer_details"].size() == 2);
  CHECK(t.management.get("/overview")["object_totals"]["connections"] == 2);
  const Json page = t.management.get("/connections?page=1&page_size=1&columns=node");
  CHECK(page["total_count"] == 2);
  CHECK(page["items"].size() == 1);

  const Json rows = t.management.get("/connections");
  const Json& far = rows[rows[0]["node"] == "sim22@localhost" ? 0 : 1];
  const std::string path =
      "/connections/" + broker::http::percent_encode(far["name"].get<std::string>());
  CHECK(t.management.get(path)["node"] == "sim22@localhost");
  CHECK(t.management.get(path + "/channels").size() == 1);
  CHECK(t.management.ask("DELETE", path).status == 204);
  REQUIRE(t.world.run_until([&] {
    there.poll();
    return there.close_code() != 0;
  }));
  CHECK(there.close_text() == "CONNECTION_FORCED - Closed via management plugin");
  CHECK(t.management.ask("DELETE", path).status == 404);
  CHECK(nodes_of("/connections") == std::vector<std::string>{"sim11@localhost"});
}

TEST_CASE("a node that does not answer is named, and holds up nobody for long") {
  Two t;
  t.management.gateway.between = nullptr;
  const std::uint64_t begin = t.world.now_ns();
  const Response nodes = t.management.ask("GET", "/nodes");
  CHECK(t.world.now_ns() - begin < 6 * kSecondNs);
  REQUIRE(nodes.status == 200);
  CHECK_FALSE(Json::parse(nodes.body)[1].contains("os_pid"));
  REQUIRE(nodes.headers.size() == 1);
  CHECK(nodes.headers[0].first == "X-Silent-Nodes");
  CHECK(nodes.headers[0].second == "sim22@localhost");
  // Whom it does not know it does not answer either.
  t.far.run_on_shard(0, [&] { t.far.shard(0).peer_calls().set_answerer(nullptr); });
  CHECK(t.management.get("/connections").empty());
}

TEST_CASE("another node asks as the user who has asked it") {
  Two t;
  AmqpClient client(t.host);
  client.connect();
  REQUIRE(client.await_open());
  const auto status = [&](const std::string& user, const std::string& target) {
    return t.management.router.answer_peer({user, "GET", target, {}}).status;
  };
  CHECK(status("guest", "/api/connections") == 200);
  CHECK(status("nobody", "/api/connections") == 401);
  CHECK(status("guest", "/api/none") == 404);
  CHECK(status("guest", "/api/%") == 400);
}

TEST_CASE("messages are published and got over HTTP as by a client of AMQP") {
  Two t;
  const auto publish = [&](const std::string& exchange, const std::string& key,
                           const std::string& payload, const std::string& encoding = "string") {
    return t.management.ask("POST", "/exchanges/%2F/" + exchange + "/publish",
                            Json({{"routing_key", key},
                                  {"properties", {{"priority", 3}, {"headers", {{"a", 1}}}}},
                                  {"payload", payload},
                                  {"payload_encoding", encoding}})
                                .dump());
  };
  const auto get = [&](const std::string& queue, int count, const std::string& mode) {
    const Response response =
        t.management.ask("POST", "/queues/%2F/" + queue + "/get",
                         Json({{"count", count}, {"ackmode", mode}, {"encoding", "auto"}}).dump());
    REQUIRE_MESSAGE(response.status == 200, response.body);
    return Json::parse(response.body);
  };
  for (const char* const queue : {"near", "far"}) {
    CAPTURE(queue);
    get(queue, 10, "ack_requeue_false");
    CHECK(publish("amq.default", queue, "one").body == R"({"routed":true})");
    CHECK(publish("amq.default", queue, "/w==", "base64").body == R"({"routed":true})");
    const Json seen = get(queue, 10, "ack_requeue_true");
    REQUIRE(seen.size() == 2);
    CHECK(seen[0] == Json({{"payload_bytes", 3},
                           {"redelivered", false},
                           {"exchange", ""},
                           {"routing_key", queue},
                           {"message_count", 1},
                           {"properties", {{"priority", 3}, {"headers", {{"a", 1}}}}},
                           {"payload", "one"},
                           {"payload_encoding", "string"}}));
    CHECK(seen[1]["payload"] == "/w==");
    CHECK(seen[1]["payload_encoding"] == "base64");
    // What went back is there when the answer is.
    const Json again = get(queue, 1, "ack_requeue_false");
    REQUIRE(again.size() == 1);
    CHECK(again[0]["redelivered"] == true);
    CHECK(get(queue, 5, "reject_requeue_false").size() == 1);
    CHECK(get(queue, 5, "ack_requeue_false").empty());
  }
  CHECK(publish("amq.default", "none", "x").body == R"({"routed":false})");
  CHECK(publish("none", "near", "x").status == 400);
  CHECK(t.management.get("/connections").empty());
}

TEST_CASE("a node that is not reached is down, and so are its queues") {
  Two t;
  t.peers.cut();
  t.settle();
  CHECK(t.management.node("sim22@localhost")["running"] == false);
  const Json far = t.management.get("/queues")[0];
  CHECK(far["name"] == "far");
  CHECK(far["state"] == "down");
  CHECK(far["durable"] == true);
  CHECK_FALSE(far.contains("messages"));
  CHECK(t.management.get("/queues/%2F/far")["state"] == "down");
  CHECK(t.management.get("/healthchecks/node/sim22@localhost")["reason"] == "nodedown");
  // It has not stopped in order: the cluster counts on its vote.
  const auto critical = t.management.ask("GET", "/health/checks/node-is-quorum-critical");
  CHECK(critical.status == 503);
  CHECK(critical.body.find("would lose its majority") != std::string::npos);
  CHECK(t.management.get("/vhosts/%2F")["cluster_state"]["sim22@localhost"] == "nodedown");
  const auto record = t.node.shard(0).view().node(t.far.id());
  t.peers.apply(NodeDown{record->id, record->life});
  CHECK(t.management.get("/queues").size() == 2);
  t.peers.join();
  t.settle();
  // Its links stand, but its life is over until it begins another.
  CHECK(t.management.node("sim22@localhost")["running"] == false);
}

TEST_CASE("a lost majority shows: who is not reached, and that nobody can say more") {
  Two t;
  const auto own = [&] { return t.management.node("sim11@localhost"); };
  CHECK(own()["partitions"] == Json::array());
  CHECK(own()["cut_off"] == false);
  for (std::size_t i = 0; i < t.node.shards(); ++i) {
    t.node.run_on_shard(i, [&] {
      t.node.shard(i).peer_watcher().peer_reached(t.far.id(), false);
      t.node.shard(i).receive(std::make_unique<broker::CutOff>(true));
    });
  }
  t.settle();
  CHECK(own()["partitions"] == Json::array({"sim22@localhost"}));
  CHECK(own()["cut_off"] == true);
  CHECK(t.management.ask("DELETE", "/queues/%2F/far").body.find("no majority") !=
        std::string::npos);
}

TEST_CASE("a node that keeps silent does not hold up a list") {
  Two t;
  t.peers.set_delay_ns(60 * kSecondNs);
  const Json queues = t.management.get("/queues");
  REQUIRE(queues.size() == 2);
  CHECK(queues[0]["state"] == "running");
  CHECK_FALSE(queues[0].contains("messages"));
  CHECK(queues[1]["messages"] == 0);
}

TEST_CASE("a node that went before this one began does not hold up a list") {
  Two t;
  NodeRecord gone{NodeId{33}, "gone@localhost", "127.0.0.1", 1, 1};
  gone.boot = 7;
  t.peers.apply(NodeUp{gone});
  cluster::metadata::DeclareQueue lost;
  lost.record = *t.far_queue;
  lost.record.name = "lost";
  lost.record.home = gone.id;
  t.peers.apply(lost);
  t.peers.apply(NodeDown{gone.id, t.node.shard(0).view().node(gone.id)->life});
  const Json queues = t.management.get("/queues");
  REQUIRE(queues.size() == 3);
  CHECK(queues[0]["messages"] == 1);
  CHECK(queues[1]["state"] == "down");
}

TEST_CASE("a queue that is declared over HTTP lives on the node that was asked") {
  One t;
  CHECK(t.management.ask("PUT", "/queues/%2F/q", R"({"durable":true})").status == 201);
  const auto queue = t.node.shard(0).view().queue("/", "q");
  REQUIRE(queue != nullptr);
  CHECK(queue->home == t.node.id());
  CHECK(t.management.get("/aliveness-test/%2F")["status"] == "ok");
  CHECK(t.management
            .ask("POST", "/definitions/%2F",
                 R"({"queues":[{"name":"r","durable":true,"auto_delete":false,"arguments":{}}]})")
            .status == 204);
  CHECK(t.node.shard(0).view().queue("/", "r") != nullptr);
}

TEST_CASE("a node that is down is forgotten on request") {
  One t;
  const std::string path = "/nodes/gone@localhost";
  CHECK(t.management.ask("DELETE", path).status == 404);
  NodeRecord gone{NodeId{33}, "gone@localhost", "127.0.0.1", 1, 1};
  gone.boot = 7;
  REQUIRE(t.propose(NodeUp{gone}) == Outcome::kDone);
  const Response runs = t.management.ask("DELETE", path);
  CHECK(runs.status == 400);
  CHECK(Json::parse(runs.body)["reason"] == "node gone@localhost is running: stop it first");
  t.propose(NodeDown{gone.id, 1});
  CHECK(t.management.get("/nodes").size() == 2);
  CHECK(t.management.ask("DELETE", path).status == 204);
  CHECK(t.management.get("/nodes").size() == 1);
  CHECK(t.management.ask("DELETE", path).status == 404);
  const Response self = t.management.ask("DELETE", "/nodes/sim11@localhost");
  CHECK(self.status == 400);
  CHECK(Json::parse(self.body)["reason"].get<std::string>().find("is the one that was asked") !=
        std::string::npos);
}

TEST_CASE("a drained node closes its clients' connections, and takes none until it is revived") {
  One t;
  AmqpClient client(t.host);
  client.connect();
  REQUIRE(client.await_open());
  const Response drained = t.management.ask("POST", "/app/drain");
  CHECK(drained.status == 200);
  CHECK(Json::parse(drained.body) == Json({{"node", "sim11@localhost"},
                                           {"drained", true},
                                           {"queues_led", 0},
                                           {"finished", true},
                                           {"interrupted", 0},
                                           {"connections", 0}}));
  CHECK(t.management.node("sim11@localhost")["being_drained"] == true);
  REQUIRE(t.world.run_until([&] {
    client.poll();
    return client.close_code() != 0;
  }));
  CHECK(client.close_code() == 320);
  CHECK(client.close_text() == "CONNECTION_FORCED - Node was put into maintenance mode");
  AmqpClient refused(t.host);
  refused.connect();
  CHECK(t.world.run_until([&] {
    refused.poll();
    return refused.closed();
  }));
  CHECK(t.management.ask("POST", "/app/revive").status == 200);
  CHECK(t.management.node("sim11@localhost")["being_drained"] == false);
  AmqpClient taken(t.host);
  taken.connect();
  CHECK(taken.await_open());
}

TEST_CASE("a mirrored queue without a master is listed as down, with who could lead it") {
  One t;
  NodeRecord other{NodeId{33}, "other@localhost", "127.0.0.1", 1, 1};
  other.boot = 7;
  REQUIRE(t.propose(NodeUp{other}) == Outcome::kDone);
  REQUIRE(t.management
              .ask("PUT", "/queues/%2F/q",
                   R"({"durable":true,"arguments":{"x-ha-policy":"nodes",)"
                   R"("x-ha-policy-params":["other@localhost"]}})")
              .status == 201);
  Json queue = t.management.get("/queues?disable_stats=true")[0];
  CHECK(queue["node"] == "other@localhost");
  CHECK(queue["epoch"] == 1);
  t.propose(NodeDown{other.id, 1});
  for (const char* target : {"/queues", "/queues/%2F"}) {
    queue = t.management.get(target)[0];
    CHECK(queue["state"] == "down");
    CHECK(queue["slave_nodes"] == Json::array());
    CHECK(queue["synchronised_slave_nodes"] == Json::array());
    CHECK(queue["recoverable_slaves"] == Json::array({"other@localhost"}));
    CHECK_FALSE(queue.contains("messages"));
  }
  CHECK(t.management.get("/queues/%2F/q")["state"] == "down");
  CHECK(t.management.get("/definitions")["queues"].size() == 1);
  CHECK(
      t.management
          .ask("POST", "/queues/%2F/q/actions", R"({"action":"transfer","node":"sim11@localhost"})")
          .status == 503);
  CHECK(
      t.management.ask("POST", "/queues/%2F/q/actions", R"({"action":"transfer","node":"nobody"})")
          .status == 400);
  // Nobody can say whether it is empty, and nobody is needed to delete it.
  CHECK(t.management.ask("DELETE", "/queues/%2F/q?if-empty=true").status == 404);
  CHECK(t.management.ask("DELETE", "/queues/%2F/q").status == 204);
  CHECK(t.management.get("/queues").empty());
}

TEST_CASE("a queue whose node is down is deleted without it") {
  One t;
  NodeRecord gone{NodeId{33}, "gone@localhost", "127.0.0.1", 1, 1};
  gone.boot = 7;
  REQUIRE(t.propose(NodeUp{gone}) == Outcome::kDone);
  REQUIRE(t.management
              .ask("PUT", "/queues/%2F/q",
                   R"({"durable":true,"arguments":{"x-queue-master-locator":"min-masters"}})")
              .status == 201);
  REQUIRE(t.node.shard(0).view().queue("/", "q")->home == gone.id);
  REQUIRE(t.propose(NodeDown{gone.id, 1}) == Outcome::kDone);
  REQUIRE(t.management.get("/queues").size() == 1);
  CHECK(t.management.ask("DELETE", "/queues/%2F/q?if-empty=true").status == 404);
  CHECK(t.management.ask("DELETE", "/queues/%2F/q?if-unused=true").status == 204);
  CHECK(t.management.get("/queues").empty());
}

TEST_CASE("without an agreement a change is 503, whatever it is") {
  One t;
  t.host.drive().options().sync_min_ns = 30 * kSecondNs;
  t.host.drive().options().sync_max_ns = 31 * kSecondNs;
  struct Change {
    const char* method;
    const char* target;
    const char* body;
  };
  for (const Change& change :
       {Change{"PUT", "/vhosts/v", "{}"}, Change{"PUT", "/queues/%2F/q", "{}"},
        Change{"DELETE", "/users/guest", ""},
        Change{"POST", "/definitions", R"({"vhosts":[{"name":"w"}]})"}}) {
    const Response response = t.management.ask(change.method, change.target, change.body);
    CHECK_MESSAGE(response.status == 503, change.target);
    const Json json = Json::parse(response.body);
    CHECK(json["error"] == "service_unavailable");
    CHECK(json["reason"] ==
          "the cluster has not agreed in time: this node reaches no majority of it");
  }
}

}  // namespace http_cluster_test
