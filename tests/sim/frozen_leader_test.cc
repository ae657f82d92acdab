// A node that leads the cluster stands still. The others find a new leader and get their leases
// from it before the old ones end, since a node without a lease stops delivering.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "broker/queue_client/peers.h"
#include "cluster/control_plane.h"
#include "tests/sim/broker_cluster.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::frozen_leader_test {

TEST_CASE("a leader that stands still costs no other node its lease") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(30); ++seed) {
    CAPTURE(seed);
    BrokerCluster cluster(seed, 3, 1, false);
    cluster.start_all();
    REQUIRE(cluster.world.run_until([&] { return cluster.is_one(); }, 60 * runtime::kSecondNs));
    cluster.world.run_for(cluster.world.rng().between(0, 500) * runtime::kMillisecondNs);
    const runtime::NodeId leader = cluster.node(1)->control().raft().leader();
    const auto each = [&](const auto& does) {
      for (std::uint32_t number = 1; number <= 3; ++number) does(*cluster.node(number));
    };
    each([&](BrokerNode& node) {
      if (node.id() == leader) node.pause();
    });
    const auto a_lease_has_ended = [&] {
      bool found = false;
      each([&](BrokerNode& node) {
        if (node.id() == leader) return;
        found = found || !node.control().holds_lease() || node.shard(0).peers().is_cut_off();
      });
      return found;
    };
    CHECK_FALSE(cluster.world.run_until(a_lease_has_ended, 6 * runtime::kSecondNs));
  }
}

TEST_CASE("proposals that a frozen leader has swallowed are applied as soon as another one leads") {
  constexpr std::uint64_t kMs = runtime::kMillisecondNs;
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(10); ++seed) {
    CAPTURE(seed);
    BrokerCluster cluster(seed, 3, 1, false);
    cluster.start_all();
    REQUIRE(cluster.world.run_until([&] { return cluster.is_one(); }, 60 * runtime::kSecondNs));
    const runtime::NodeId leader = cluster.node(1)->control().raft().leader();
    std::vector<BrokerNode*> survivors;
    for (std::uint32_t number = 1; number <= 3; ++number) {
      BrokerNode& node = *cluster.node(number);
      node.id() == leader ? node.pause() : survivors.push_back(&node);
    }
    for (BrokerNode* const node : survivors) {
      const std::string name = std::to_string(node->id().value);
      node->run_on_shard(0, [&] {
        const cluster::metadata::PolicyRecord policy{
            .vhost = "/", .name = name, .pattern = "", .definition = {{"max-length", 1L}}};
        node->shard(0).propose(cluster::metadata::PutPolicy{policy}, [](const auto&) {});
      });
    }
    const auto has_new_leader = [&] {
      return survivors[0]->control().raft().leads() || survivors[1]->control().raft().leads();
    };
    REQUIRE(cluster.world.run_until(has_new_leader, 5000 * kMs));
    const auto both_applied = [&] {
      std::size_t policies = 0;
      survivors[0]->shard(0).view().for_each_policy([&](const auto&) { ++policies; });
      return policies == 2;
    };
    CHECK(cluster.world.run_until(both_applied, 200 * kMs));
  }
}

}  // namespace ringtail::sim::frozen_leader_test
