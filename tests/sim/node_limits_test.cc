// A limit that is changed over HTTP is in force on every shard when the client gets its answer.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>

#include "broker/session/alarms.h"
#include "broker/topology/definition_budget.h"
#include "tests/sim/sim_management.h"

namespace ringtail::sim::node_limits_test {

constexpr std::uint16_t kShardCount = 3;
constexpr std::uint64_t kHugeLimit = 1ULL << 50;

struct LimitedNode {
  int set_limit(const std::string& name, std::uint64_t bytes) {
    return api.ask("PUT", "/nodes/n@h/" + name, broker::Json{{"absolute", bytes}}.dump()).status;
  }

  runtime::SimWorld world{1};
  runtime::SimHost host{world};
  BrokerNode node{host, kShardCount};
  Management api{world, node, "n@h"};
};

TEST_CASE("a new memory watermark is in force on every shard before the answer") {
  LimitedNode sim;
  REQUIRE(sim.set_limit("vm-memory-high-watermark", kHugeLimit) == 204);
  for (std::size_t i = 0; i < kShardCount; ++i) {
    CHECK(sim.node.shard(i).alarms().memory_limit() == kHugeLimit);
    CHECK(sim.node.shard(i).definitions().limit() == kHugeLimit / 2);
  }
}

TEST_CASE("a new disk limit is in force on every shard before the answer") {
  LimitedNode sim;
  for (const bool alarm : {true, false}) {
    REQUIRE(sim.set_limit("disk-free-limit", alarm ? kHugeLimit : 0) == 204);
    for (std::size_t i = 0; i < kShardCount; ++i) CHECK(sim.node.shard(i).alarms().disk() == alarm);
  }
}

TEST_CASE("a new limit is not acknowledged while one shard is stalled") {
  LimitedNode sim;
  sim.node.pause_shard(kShardCount - 1);
  CHECK(sim.set_limit("vm-memory-high-watermark", kHugeLimit) == 503);
  sim.node.resume();
  REQUIRE(sim.set_limit("vm-memory-high-watermark", 2 * kHugeLimit) == 204);
  CHECK(sim.node.shard(kShardCount - 1).alarms().memory_limit() == 2 * kHugeLimit);
}

}  // namespace ringtail::sim::node_limits_test
