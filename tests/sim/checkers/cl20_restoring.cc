// CL20: a node that has lost its Raft log helps to elect no leader that lacks what it acknowledged.
#include "cluster/control_plane.h"
#include "tests/sim/disk_world.h"

namespace ringtail::sim::cl20_restoring {

TEST_CASE("CL20: an entry that two nodes had survives the loss of one of their logs") {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    CAPTURE(seed);
    DiskWorld world(seed);
    world.pass(1000);
    const runtime::NodeId number = world.id(2);
    const DiskWorld::Files before = world.files(2);
    world.brokers.kill(3);
    world.pass(5000);
    world.declare("q");
    world.kill_all();
    const bool noticed = seed % 2 == 0;
    world.damage(2, "/raft/", noticed ? Damage::kDelete : Damage::kStale, true, before);
    if (noticed) {
      world.brokers.start(2);
      world.brokers.start(3);
      world.pass(20'000);
      CHECK_FALSE(world.brokers.serves(3));
    }
    world.converge();
    CHECK(world.id(2) == number);
    CHECK(world.publish("q", 1) == 1);
  }
}

TEST_CASE("CL20: a log that ends while its node was the only voter does not elect it") {
  DiskWorld world(1);
  world.stop(3);
  world.stop(2);
  world.pass(1000);
  const DiskWorld::Files before = world.files(1);
  world.converge();
  world.declare("q");
  world.pass(1000);
  world.kill_all();
  world.damage(1, "/raft/log", Damage::kStale, true, before);
  world.converge();
  CHECK(world.publish("q", 1) == 1);
}

TEST_CASE("CL20: a node whose shortened log does not name the leader keeps its link to it") {
  int unnamed_leaders = 0;
  for (std::uint64_t seed = 1; seed <= 200 && unnamed_leaders < 3; ++seed) {
    CAPTURE(seed);
    DiskWorld world(seed);
    world.kill_all();
    world.damage(2, "/raft/log", Damage::kTruncate, true);
    // Catching up then takes longer than a tick of the control plane.
    runtime::SimNetOptions& net = world.brokers.world.network().options();
    net.latency_min_ns = net.latency_max_ns = 80 * runtime::kMillisecondNs;
    world.brokers.come_back();
    cluster::ControlPlane& control = world.brokers.node(2)->control();
    const cluster::raft::RaftNode& raft = control.raft();
    REQUIRE(world.brokers.world.run_until([&] { return raft.leader().value != 0; }));
    if (raft.members().empty() || raft.engine().log().server(raft.leader()) != nullptr) continue;
    ++unnamed_leaders;
    const runtime::NodeId leader = raft.leader();
    bool dropped = false;
    CHECK(world.brokers.world.run_until([&] {
      dropped = dropped || control.links().control().peer_name(leader).empty();
      return dropped || world.brokers.serves(2);
    }));
    CHECK_FALSE(dropped);
  }
  CHECK(unnamed_leaders == 3);
}

}  // namespace ringtail::sim::cl20_restoring
