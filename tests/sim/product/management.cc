#include "tests/sim/product/management.h"

#include <memory>
#include <utility>

#include "broker/http/routes/routes.h"
#include "broker/runtime/text/base64.h"

namespace ringtail::sim::product {

// Serves one request for one process of a node. Where a thread would wait, the fiber does.
class Management::Server final : private broker::Gateway {
 public:
  Server(Management& management, std::uint32_t number)
      : management_(management),
        number_(number),
        start_(management.starts_[number]),
        shards_(is_gone() ? 1 : static_cast<std::uint16_t>(node()->shards())) {
    config_.node_name = BrokerCluster::name_of(number);
    config_.data_dir = "/";
    facts_.config = &config_;
    broker::http::add_routes(router_);
  }

  broker::http::Router& router() { return router_; }

  std::uint16_t shards() const override { return shards_; }

  runtime::Status on_shard(runtime::ShardId shard,
                           const std::function<void(broker::BrokerShard&)>& call) override {
    const bool runs = management_.fibers_.wait(
        [this] { return is_gone() || !management_.cluster_.frozen(number_); }, kTimeout);
    if (!runs) return {runtime::Code::kTimeout, "the shard did not answer in time"};
    if (is_gone()) return {runtime::Code::kClosed, "the node is stopping"};
    node()->run_on_shard(shard.value, [&] { call(node()->shard(shard.value)); });
    return {};
  }

  runtime::Status on_shard_later(
      runtime::ShardId shard,
      const std::function<void(broker::BrokerShard&, std::function<void()>)>& call) override {
    const auto done = std::make_shared<bool>(false);
    runtime::Status status =
        on_shard(shard, [&](broker::BrokerShard& one) { call(one, [done] { *done = true; }); });
    if (!status.ok()) return status;
    management_.fibers_.wait([&] { return *done || is_gone(); }, kTimeout);
    if (*done) return {};
    return {runtime::Code::kTimeout, "the shard did not answer in time"};
  }

 private:
  static constexpr Ms kTimeout = 10'000;

  BrokerNode* node() const { return management_.cluster_.node(number_); }
  bool is_gone() const {
    return node() == nullptr || !node()->ready() || management_.starts_[number_] != start_;
  }

  Management& management_;
  const std::uint32_t number_;
  const std::uint64_t start_;
  const std::uint16_t shards_;
  runtime::Config config_;
  broker::http::NodeFacts facts_;
  broker::http::Router router_{*this, facts_};
};

void Management::node_started(std::uint32_t number) {
  const std::uint64_t start = ++starts_[number];
  const auto answerer = [this, number, start](const broker::PeerCalls::Asker& asker,
                                              broker::PeerRequest request) {
    fibers_.spawn([this, number, start, asker, asked = std::move(request)] {
      if (starts_[number] != start) return;
      Server server(*this, number);
      const broker::PeerReply reply = server.router().answer_peer(asked);
      (void)server.on_shard(runtime::ShardId{0}, [&](broker::BrokerShard& shard) {
        shard.peer_calls().answer(asker, reply);
      });
    });
  };
  BrokerNode& node = *cluster_.node(number);
  node.run_on_shard(0, [&] { node.shard(0).peer_calls().set_answerer(answerer); });
}

broker::http::Response Management::request(std::uint32_t number, const std::string& method,
                                           const std::string& target, const broker::Json& body) {
  return request_with_bytes(number, method, target, body.is_null() ? "" : broker::json_text(body));
}

broker::http::Response Management::request_with_bytes(std::uint32_t number,
                                                      const std::string& method,
                                                      const std::string& target, std::string body) {
  broker::http::Request request;
  request.method = method;
  RT_CHECK(broker::http::read_target("/api" + target, request), "not a valid request target");
  request.body = std::move(body);
  request.peer = "127.0.0.1";
  request.peer_is_loopback = true;
  request.headers["authorization"] = "Basic " + broker::base64_encode("guest:guest");
  return Server(*this, number).router().answer(request, fibers_.now());
}

}  // namespace ringtail::sim::product
