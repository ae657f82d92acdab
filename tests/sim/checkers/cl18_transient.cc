// CL18: what a node that has the log alone lost with its power, nobody else has ever seen, and it
// is nothing but transient proposals (raft_cluster.h checks both).
#include <doctest/doctest.h>

#include "tests/sim/raft_cluster.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim {

namespace {

raft::RaftNodeOptions options() {
  raft::RaftNodeOptions options;
  options.election_timeout_ms = 200;
  options.heartbeat_ms = 5;
  options.tick_ms = 5;
  options.snapshot_entries = 30;
  options.log.file_bytes = 2000;
  options.log.trailing = 10;
  options.log.unhurried_ms = 30;
  return options;
}

struct Work {
  RaftCluster& cluster;
  const NodeId first;
  const NodeId second;
  std::uint64_t proposed = 0;

  void act() {
    runtime::SimRng& rng = cluster.world().rng();
    RaftProcess* const leader = cluster.leader();
    switch (rng.between(0, 19)) {
      case 0:
        cluster.crash(first, true);
        return cluster.start(first);
      case 1:
        if (cluster.process(second) == nullptr) return cluster.start(second);
        if (rng.chance(0.3)) cluster.crash(second, true);
        return;
      case 2:
      case 3:
        if (leader != nullptr) change(*leader, rng.chance(0.5));
        return;
      default:
        if (leader != nullptr) propose(*leader, rng.chance(0.7));
    }
  }

  void change(RaftProcess& leader, bool add) {
    const auto ignore = [](const runtime::Status&) {};
    leader.enter([&] {
      if (add) {
        leader.node().set_server({second, "node2", raft::Role::kStandby}, ignore);
      } else {
        leader.node().remove_server(second, ignore);
      }
    });
  }

  void propose(RaftProcess& leader, bool transient) {
    const std::string name = (transient ? "t" : "p") + std::to_string(++proposed);
    cluster.propose(leader, {name}, transient);
  }
};

}  // namespace

TEST_CASE("a crash of a server that is alone takes its last transient proposals and nothing else") {
  std::uint64_t lost = 0;
  // Not every seed loses a proposal, so a run of one seed goes on until one does.
  const auto end = [&] { return first_seed() + (lost == 0 ? 60 : seeds(60)); };
  for (std::uint64_t seed = first_seed(); seed < end(); ++seed) {
    CAPTURE(seed);
    RaftCluster cluster(seed, options());
    cluster.world().set_buggify(seed % 2 == 0);
    Work work{cluster, cluster.add_host(true), cluster.add_host(false)};
    REQUIRE(cluster.await_leader());
    for (int step = 0; step < 300 && cluster.failures() == 0; ++step) {
      work.act();
      cluster.world().run_for(cluster.world().rng().between(0, 4000) * runtime::kMicrosecondNs);
    }
    if (cluster.process(work.second) == nullptr) cluster.start(work.second);
    const bool led = cluster.await_leader();
    REQUIRE_MESSAGE(led, cluster.describe());
    const std::size_t before = cluster.acknowledged();
    work.propose(*cluster.leader(), false);
    REQUIRE(cluster.world().run_until([&] { return cluster.acknowledged() > before; }));
    REQUIRE(cluster.await_equal());
    cluster.check_nothing_lost(cluster.leader()->machine());
    lost += cluster.transient_lost();
  }
  CHECK(lost > 0);  // it has come to that
}

}  // namespace ringtail::sim
