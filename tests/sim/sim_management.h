// The management API of a simulated node.
#pragma once

#include <doctest/doctest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/text/base64.h"
#include "tests/sim/sim_broker.h"

namespace ringtail::sim {

inline constexpr std::uint64_t kGatewayTimeoutNs = 10 * runtime::kSecondNs;

// Where threads would wait, the world runs on.
class SimGateway final : public broker::Gateway {
 public:
  SimGateway(runtime::SimWorld& world, BrokerNode& node) : world_(world), node_(node) {}
  std::uint16_t shards() const override { return static_cast<std::uint16_t>(node_.shards()); }
  runtime::Status on_shard(runtime::ShardId shard,
                           const std::function<void(broker::BrokerShard&)>& call) override {
    node_.run_on_shard(shard.value, [&] { call(node_.shard(shard.value)); });
    return {};
  }
  runtime::Status on_shard_later(
      runtime::ShardId shard,
      const std::function<void(broker::BrokerShard&, std::function<void()>)>& call) override {
    const auto done = std::make_shared<bool>(false);
    node_.run_on_shard(shard.value,
                       [&] { call(node_.shard(shard.value), [done] { *done = true; }); });
    const auto over = [&] {
      if (between) between();
      return *done;
    };
    if (world_.run_until(over, kGatewayTimeoutNs)) return {};
    return {runtime::Code::kTimeout, "the shard did not answer in time"};
  }

  // What others do meanwhile, on threads of their own.
  std::function<void()> between;

 private:
  runtime::SimWorld& world_;
  BrokerNode& node_;
};

// A client of that node's management, who is an administrator.
struct Management {
  Management(runtime::SimWorld& world, BrokerNode& node, const std::string& name)
      : gateway(world, node) {
    config.node_name = name;
    config.data_dir = "/";
    facts.config = &config;
    broker::http::add_routes(router);
  }
  broker::http::Response ask(const std::string& method, const std::string& target,
                             const std::string& body = "") {
    broker::http::Request request;
    request.method = method;
    REQUIRE(broker::http::read_target("/api" + target, request));
    request.body = body;
    request.peer = "127.0.0.1";
    request.peer_is_loopback = true;
    request.headers["authorization"] = "Basic " + broker::base64_encode("guest:guest");
    return router.answer(request, 1000);
  }
  broker::Json get(const std::string& target) {
    const broker::http::Response response = ask("GET", target);
    REQUIRE_MESSAGE(response.status == 200, response.body);
    return broker::Json::parse(response.body);
  }
  broker::Json node(const std::string& name) { return get("/nodes/" + name); }

  // From now on this node answers others, whenever answer_others() is called.
  void open_desk(BrokerNode& node) {
    node.run_on_shard(0, [&] {
      node.shard(0).peer_calls().set_answerer(
          [this](const broker::PeerCalls::Asker& asker, broker::PeerRequest request) {
            asked.emplace_back(asker, std::move(request));
          });
    });
  }
  void answer_others(BrokerNode& node) {
    for (const auto& [asker, request] : std::exchange(asked, {})) {
      const broker::PeerReply reply = router.answer_peer(request);
      node.run_on_shard(0, [&, &to = asker] { node.shard(0).peer_calls().answer(to, reply); });
    }
  }
  std::vector<std::pair<broker::PeerCalls::Asker, broker::PeerRequest>> asked;

  runtime::Config config;
  broker::http::NodeFacts facts;
  SimGateway gateway;
  broker::http::Router router{gateway, facts};
};

}  // namespace ringtail::sim
