// ST1: every replica of a stream has the same log, whatever fails meanwhile.
#include "tests/sim/seeds.h"
#include "tests/sim/stream_world.h"

namespace ringtail::queue::test {
namespace {

TEST_CASE("ST1: all replicas have the same records in the same files") {
  StreamStage stream;
  stream.publish(40);
  CHECK(stream.publisher.confirmed.size() == 40);
  CHECK(stream.segments(1).size() > 2);
  for (const std::uint32_t node : {2U, 3U}) {
    CHECK(stream.segments(node) == stream.segments(1));
    CHECK(stream.log_of(node) == stream.log_of(1));
  }
}

// Publishes, reads and fails in single steps.
struct StreamChaos {
  explicit StreamChaos(std::uint64_t seed) : stream({}, seed), rng(seed) { reader.consume_all(); }

  void step() {
    MirrorWorld& world = stream.world;
    const auto node = static_cast<std::uint32_t>(1 + rng.below(3));
    const std::uint64_t dice = rng.below(1000);
    if (dice < 120 && stream.publisher.unsettled.size() < 20) {
      stream.publisher.publish_named("p", stream.published++);
    } else if (dice < 550) {
      world.deliver(static_cast<std::uint32_t>(1 + rng.below(4)),
                    static_cast<std::uint32_t>(1 + rng.below(4)));
    } else if (dice < 650) {
      world.deliver_each();
    } else if (dice < 850) {
      world.apply(static_cast<std::uint32_t>(1 + rng.below(4)));
    } else if (dice < 980) {
      world.pass(rng.chance(0.05) ? 700 : rng.below(4));
    } else if (dice < 990) {
      revive(node);
    } else {
      harm(node, dice);
    }
    stream.publisher.look();
    reader.look();
  }
  void harm(std::uint32_t node, std::uint64_t dice) {
    MirrorWorld& world = stream.world;
    if (dice == 999) {
      for (const std::uint32_t each : {1U, 2U, 3U}) {
        if (world.alive(each) && !world.cut.contains(each)) stream.lose(each, true);
      }
    } else if (dice > 996) {
      world.settle_log();
      world.log.push_back(metadata::TransferQueue{"/", "s", world.record("s")->qid, NodeId{node}});
    } else if (world.alive(node) && !world.cut.contains(node) && dice > 992) {
      dice == 993 ? world.cut_off(node, stream.lives[node]) : stream.lose(node, dice == 994);
    }
  }
  void revive(std::uint32_t node) {
    if (!stream.world.alive(node)) return stream.restart(node);
    if (stream.world.cut.contains(node)) stream.world.go_on(node, ++stream.lives[node]);
  }
  void heal() {
    for (const std::uint32_t node : {1U, 2U, 3U}) revive(node);
    for (int round = 0; round < 40; ++round) {
      stream.settle_for(300);
      reader.look();
    }
  }

  StreamStage stream;
  StreamSession reader{stream.world};
  runtime::SimRng rng;
};

TEST_CASE("ST1: after random failures the logs are equal, and hold each publish once") {
  for (std::uint64_t seed = sim::first_seed(); seed < sim::first_seed() + sim::seeds(40); ++seed) {
    CAPTURE(seed);
    StreamChaos chaos(seed);
    for (int step = 0; step < 3000; ++step) chaos.step();
    chaos.heal();
    StreamStage& stream = chaos.stream;
    REQUIRE(stream.world.members("s").size() == 5);
    REQUIRE(stream.publisher.confirmed.size() == stream.published);
    const std::vector<std::string> all = StreamStage::numbers(0, stream.published);
    REQUIRE(joined(chaos.reader.bodies) == joined(all));
    REQUIRE(joined(stream.read()) == joined(all));
    REQUIRE(stream.log_of(2) == stream.log_of(1));
    REQUIRE(stream.log_of(3) == stream.log_of(1));
  }
}

}  // namespace
}  // namespace ringtail::queue::test
