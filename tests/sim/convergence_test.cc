// Races after which a cluster did not return to normal. Both need many things to happen within the
// few microseconds that a letter takes from one shard to another, which random faults rarely give.
#include "broker/queue_client/peers.h"
#include "cluster/control_plane.h"
#include "tests/sim/disk_world.h"

namespace ringtail::sim::convergence_test {

TEST_CASE("mirrors synchronise after their node has begun a new life with several shards") {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    DiskWorld world(seed);
    for (std::uint32_t queue = 0; queue < 6; ++queue)
      world.declare("q" + std::to_string(queue), queue % 2 + 1);
    world.brokers.kill(3);
    for (int pause = 0; pause < 4; ++pause) {
      world.pass(4000);
      world.brokers.freeze(world.brokers.node(1)->control().raft().leads() ? 1 : 2);
      world.pass(2300);
      world.brokers.come_back();
      world.brokers.kill(3);
      REQUIRE(world.await([&] {
        world.pass(2000);
        const auto is_mirrored = [&](int queue) {
          const auto& members = world.view("q" + std::to_string(queue)).members;
          return members.size() == 2 && members.back().in_sync;
        };
        return std::ranges::all_of(std::array{0, 1, 2, 3, 4, 5}, is_mirrored);
      }));
    }
  }
}

TEST_CASE("a client that arrives as the lease returns does not leave its shard cut off") {
  int raced = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    DiskWorld world(seed);
    world.declare("q");
    BrokerNode& node = *world.brokers.node(1);
    std::vector<std::unique_ptr<AmqpClient>> clients;
    clients.reserve(node.shards());
    for (std::size_t shard = 0; shard < node.shards(); ++shard) clients.push_back(world.connect(1));
    for (const std::uint32_t other : {2U, 3U}) world.brokers.freeze(other);
    REQUIRE(world.await([&] { return node.shard(0).peers().is_cut_off(); }));
    world.brokers.come_back();
    REQUIRE(world.brokers.world.run_until([&] { return node.control().holds_lease(); }));
    // The shards are slow to wake, and then find the news and a publish waiting together.
    raced += node.shard(0).peers().is_cut_off() ? 1 : 0;
    for (std::size_t shard = 0; shard < node.shards(); ++shard) node.pause_shard(shard);
    for (const auto& client : clients) client->publish(1, "", "q", "1");
    world.pass(300);
    node.resume();
    world.converge();
  }
  CHECK(raced > 0);
}

}  // namespace ringtail::sim::convergence_test
