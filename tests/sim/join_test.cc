// Nodes that die while they begin or join a cluster, and nodes that leave one for good.
#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "cluster/identity.h"
#include "cluster/join_check.h"
#include "tests/sim/cluster_machines.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::join_test {

namespace {

bool has_joined(Cluster& cluster, std::uint32_t number) {
  runtime::SimEnv env(cluster.host(number));
  const auto identity = cluster::read_identity(env.disk(), "/data");
  return identity.ok() && identity.value().has_cluster();
}

// The node is given the new address of one member.
void start_on_new_port(Cluster& cluster, std::uint32_t number, std::uint32_t member) {
  SimClusterOptions options;
  options.port = static_cast<std::uint16_t>(kClusterPort + number);
  options.members_at = {
      {ClusterNode::host_of(member), static_cast<std::uint16_t>(kClusterPort + member)}};
  cluster.start(number, options);
}

// It has been told that it has joined, and knows nothing of the cluster but its number.
void die_after_joining(std::uint64_t seed, std::uint64_t away_s, bool joins) {
  CAPTURE(seed);
  CAPTURE(away_s);
  Cluster cluster(seed, 3);
  SimClusterOptions options = cluster.together;
  if (joins) {
    options.listed.clear();
    options.join = {{ClusterNode::host_of(1), kClusterPort},
                    {ClusterNode::host_of(2), kClusterPort}};
  }
  cluster.start(1, joins ? SimClusterOptions{} : cluster.together);
  cluster.start(2, options);
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  cluster.start(3, options);
  REQUIRE(cluster.run_until([&] { return has_joined(cluster, 3); }));
  REQUIRE(cluster.node(3)->control().raft().members().empty());
  cluster.crash(3);
  cluster.world.run_for(away_s * kSecondNs);
  // It may be the one that it was told of that is gone meanwhile.
  if (away_s > 0) cluster.crash(1);
  if (away_s > 0) cluster.start(1, joins ? SimClusterOptions{} : cluster.together);
  cluster.start(3, options);
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  CHECK(cluster.propose(3, queue("there", *cluster.node(3))).outcome == Outcome::kDone);
}

}  // namespace

TEST_CASE("a node that dies as soon as it has joined joins again") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(8); ++seed) {
    // Short; and so long that the cluster does not wait for it any more.
    die_after_joining(seed, seed % 2 == 0 ? 0 : 90, seed % 4 < 2);
  }
}

TEST_CASE("a node that was frozen while others joined votes for them and follows them") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(4); ++seed) {
    CAPTURE(seed);
    Cluster cluster(seed, 5);
    SimClusterOptions joins;
    joins.join = {{ClusterNode::host_of(1), kClusterPort}};
    const auto start = [&](std::uint32_t number) {
      cluster.start(number, number == 1 ? SimClusterOptions{} : joins);
      const bool serves = cluster.run_until([&] { return cluster.node(number)->serves(); });
      cluster.world.run_for(5 * kSecondNs);  // it becomes a voter
      return serves;
    };
    for (const std::uint32_t number : {1U, 2U, 3U}) REQUIRE(start(number));
    cluster.node(3)->pause();
    cluster.world.run_for(10 * kSecondNs);  // its links end, so no later entry waits in a socket
    for (const std::uint32_t number : {4U, 5U}) REQUIRE(start(number));
    for (const std::uint32_t number : {1U, 2U}) cluster.kill(number);
    cluster.node(3)->resume();
    REQUIRE(cluster.run_until([&] {
      return cluster.node(3)->store(0).node(cluster.node(5)->id()) != nullptr &&
             cluster.node(3)->control().holds_lease();
    }));
    CHECK(cluster.propose(4, queue("there", *cluster.node(4))).outcome == Outcome::kDone);
  }
}

TEST_CASE("a node that dies while it begins its cluster begins it again") {
  for (std::uint64_t after_us = 0; after_us < 30'000; after_us += 500) {
    CAPTURE(after_us);
    Cluster cluster(1 + after_us, 1);
    cluster.start(1, {});
    cluster.world.run_for(after_us * runtime::kMicrosecondNs);
    if (after_us % 1000 == 0) {
      cluster.kill(1);
    } else {
      cluster.crash(1);
    }
    cluster.start(1, {});
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  }
}

TEST_CASE("a node that is to be forgotten hears that it is") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(40); ++seed) {
    CAPTURE(seed);
    Cluster cluster(seed, 3);
    cluster.start_all();
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
    const auto gone = static_cast<std::uint32_t>(1 + seed % 3);
    cluster.node(gone)->stop();
    REQUIRE(cluster.run_until([&] { return cluster.node(gone)->stopped(); }));
    cluster.kill(gone);
    SimClusterOptions retires;
    retires.retires = true;
    cluster.start(gone, retires);
    REQUIRE(cluster.run_until([&] { return cluster.node(gone)->retired(); }, 10));
    const std::uint32_t other = gone % 3 + 1;
    REQUIRE(cluster.run_until(
        [&] { return cluster.node(other)->control().raft().members().size() == 2; }, 10));
  }
}

TEST_CASE("nodes that have all moved find each other where they are told to look") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(10); ++seed) {
    CAPTURE(seed);
    Cluster cluster(seed, 3);
    cluster.start_all();
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
    for (std::uint32_t i = 1; i <= 3; ++i) cluster.kill(i);
    // All are told of one, whoever comes to lead.
    const auto one = static_cast<std::uint32_t>(1 + seed % 3);
    for (std::uint32_t i = 1; i <= 3; ++i) start_on_new_port(cluster, i, one);
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
    CHECK(cluster.propose(one, queue("there", *cluster.node(one))).outcome == Outcome::kDone);
  }
}

TEST_CASE("after all ports have changed, a node finds the leader through a follower") {
  std::uint64_t unknown_leaders = 0;
  // Only some seeds make node 3 the leader, so a run with one seed needs these too.
  for (std::uint64_t seed = 1; seed <= std::max<std::uint64_t>(20, seeds(20)); ++seed) {
    CAPTURE(seed);
    Cluster cluster(seed, 3);
    cluster.start_all();
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
    for (std::uint32_t i = 1; i <= 3; ++i) cluster.kill(i);
    cluster.world.network().paths().cut_both(cluster.host(1), cluster.host(3));
    start_on_new_port(cluster, 1, 1);
    start_on_new_port(cluster, 2, 1);
    start_on_new_port(cluster, 3, 2);
    REQUIRE(cluster.run_until([&] { return cluster.node(2)->serves(); }));
    if (cluster.node(3)->control().raft().leads()) ++unknown_leaders;
    cluster.world.network().paths().heal_all();
    CHECK(cluster.run_until([&] { return cluster.is_one(); }));
  }
  CHECK(unknown_leaders > 0);
}

TEST_CASE("a node that has joined and knows nobody says so") {
  Cluster cluster(1, 2);
  cluster.start(1, {});
  SimClusterOptions options;
  options.join = {{ClusterNode::host_of(1), kClusterPort}};
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  cluster.start(2, options);
  REQUIRE(cluster.run_until([&] { return has_joined(cluster, 2); }));
  cluster.crash(2);
  cluster.start(2, {});
  REQUIRE(cluster.run_until([&] { return !cluster.node(2)->ended().ok(); }));
  CHECK(cluster.node(2)->ended().text().find("--join") != std::string::npos);
}

TEST_CASE("a node that has lost its identity and not its log says so, and begins nothing") {
  for (const std::uint32_t machines : {1U, 3U}) {
    CAPTURE(machines);
    Cluster cluster(1, machines);
    cluster.start_all();
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
    cluster.kill(1);
    REQUIRE(runtime::SimEnv(cluster.host(1)).disk().remove(cluster::identity_path("/data")).ok());
    REQUIRE(runtime::SimEnv(cluster.host(1)).disk().remove("/data/node.copy").ok());
    for (int start = 0; start < 2; ++start) {
      cluster.start(1, cluster.together);
      REQUIRE(cluster.run_until([&] { return !cluster.node(1)->ended().ok(); }));
      CHECK(cluster.node(1)->ended().text().find("has lost its identity (/data/node)") !=
            std::string::npos);
      cluster.kill(1);
    }
  }
}

TEST_CASE("a node that has stopped and not yet ended takes nobody in") {
  Cluster cluster(1, 2);
  cluster.start(1, {});
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  cluster.node(1)->stop();
  REQUIRE(cluster.run_until([&] { return cluster.node(1)->stopped(); }));
  SimClusterOptions options;
  options.join = {{ClusterNode::host_of(1), kClusterPort}};
  cluster.start(2, options);
  cluster.world.run_for(5 * kSecondNs);
  CHECK_FALSE(cluster.node(2)->serves());
  CHECK(cluster.node(2)->ended().ok());
}

namespace {

// What a node without a cluster on machine `number` hears when it asks whether it could join there.
runtime::Status could_join(Cluster& cluster, std::uint32_t number, const std::string& host,
                           const std::string& cookie = "secret", const std::string& bind = {}) {
  const runtime::NodeId id{77};
  runtime::SimNode node(cluster.host(number), id, 1);
  std::unique_ptr<cluster::JoinCheck> check;
  std::optional<runtime::Status> status;
  node.driver(0).run([&] {
    check = std::make_unique<cluster::JoinCheck>(
        node.shard(0), cookie, nullptr,
        cluster::MemberAddress{
            id, ClusterNode::name_of(number), {ClusterNode::host_of(number), kClusterPort}});
    check->start({bind.empty() ? ClusterNode::host_of(number) : bind}, {host, kClusterPort},
                 [&](const runtime::Status& said) { status = said; });
  });
  REQUIRE(cluster.run_until([&] { return status.has_value(); }, 10));
  node.driver(0).run([&] { check.reset(); });
  return *status;
}

bool speaks_of(const runtime::Status& status, const std::string& address, const std::string& why) {
  CAPTURE(status.text());
  const bool does = !status.ok() && status.text().find(address) != std::string::npos &&
                    status.text().find(why) != std::string::npos;
  CHECK(does);
  return does;
}

}  // namespace

TEST_CASE("a node hears whether it could join, and nothing changes") {
  Cluster cluster(1, 4);
  for (std::uint32_t i = 1; i <= 3; ++i) {
    SimClusterOptions options;
    if (i > 1) options.join = {{ClusterNode::host_of(1), kClusterPort}};
    cluster.start(i, options);
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  }
  // Whoever leads.
  for (std::uint32_t i = 1; i <= 3; ++i)
    CHECK(could_join(cluster, 4, "10.0.0." + std::to_string(i)).ok());
  cluster.world.run_for(5 * kSecondNs);
  CHECK(cluster.node(1)->control().raft().members().size() == 3);

  speaks_of(could_join(cluster, 4, "nowhere"), "nowhere:25672", "unreachable");
  speaks_of(could_join(cluster, 4, "10.0.0.4"), "10.0.0.4:25672", "belongs to no cluster");
  speaks_of(could_join(cluster, 4, "10.0.0.1", "secret", "127.0.0.1"), "10.0.0.1:25672",
            "does not reach this node (--node-name, --bind): 10.0.0.4:25672: refused");
  speaks_of(could_join(cluster, 4, "10.0.0.2", "other"), "10.0.0.2:25672", "another cookie");
  cluster.kill(2);
  cluster.kill(3);
  cluster.world.run_for(5 * kSecondNs);
  speaks_of(could_join(cluster, 4, "10.0.0.1"), "10.0.0.1:25672", "a majority of it has to run");
}

TEST_CASE("a node that waits at its start knows for whom") {
  Cluster cluster(1, 3);
  cluster.start_all();
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  const auto waits_for = [&](std::uint32_t number, const std::string& what) {
    cluster.world.run_for(5 * kSecondNs);
    REQUIRE_FALSE(cluster.node(number)->serves());
    const std::string said = cluster.node(number)->control().awaited();
    CAPTURE(said);
    CHECK(said.find(what) != std::string::npos);
  };
  SUBCASE("a majority") {
    for (std::uint32_t i = 1; i <= 3; ++i) cluster.kill(i);
    cluster.start(2, cluster.together);
    waits_for(2, "not reached: n1@10.0.0.1, n3@10.0.0.3; if lost for good");
  }
  SUBCASE("who has stopped last") {
    for (std::uint32_t i = 1; i <= 3; ++i) {
      cluster.node(i)->stop();
      REQUIRE(cluster.run_until([&] { return cluster.node(i)->stopped(); }));
      cluster.kill(i);
    }
    cluster.start(1, cluster.together);
    cluster.start(2, cluster.together);
    for (const std::uint32_t number : {1U, 2U}) {
      waits_for(number, "not reached: n3@10.0.0.3; if lost for good");
    }
  }
  SUBCASE("a cluster that cannot reach it") {
    cluster.node(3)->stop();
    REQUIRE(cluster.run_until([&] { return cluster.node(3)->stopped(); }));
    cluster.kill(3);
    REQUIRE(runtime::SimEnv(cluster.host(3)).disk().remove_tree("/data").ok());
    SimClusterOptions options;
    options.join = {{ClusterNode::host_of(1), kClusterPort}};
    options.host = "no-such-host";
    cluster.start(3, options);
    waits_for(3, "to connect to this node at no-such-host:25672");
  }
}

}  // namespace ringtail::sim::join_test
