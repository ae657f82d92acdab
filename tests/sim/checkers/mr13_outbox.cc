// MR13: a dead letter leaves when all that count know of it; the next master sends it again, and
// delivers it to nobody.
#include <doctest/doctest.h>

#include <algorithm>

#include "tests/sim/mirror_world.h"

namespace mr13_outbox {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

namespace {

constexpr int kSteps = 40;

// Queues "q" and "dead", each with copies on a, b and c. Three of four messages of "q" are
// rejected.
struct Dying {
  explicit Dying(MirrorWorld::Disks disks = MirrorWorld::Disks::kNone, std::size_t count = 4,
                 const store::StoreOptions& sizes = MirrorWorld::store_options())
      : world(disks, 1, sizes) {
    world.send_dead_letters_to("dead");
    metadata::QueueOptions options;
    options.dead_letter_exchange = "x";
    world.declare("q", options);
    dead = world.declare("dead");
    consumer.persistent = disks == MirrorWorld::Disks::kKept;
    consumer.consume();
    for (std::size_t number = 0; number < count; ++number) {
      published.push_back(std::to_string(number));
      consumer.publish(published.back());
    }
    world.settle();
    REQUIRE(consumer.delivered.size() == count);
    std::sort(published.begin(), published.end());
  }
  // However far it gets.
  void reject_and_step(int steps) {
    consumer.reject(published.size() * 3 / 4);
    for (int step = 0; step < steps; ++step) {
      const auto from = static_cast<std::uint32_t>(step % 4 + 1);
      const auto to = static_cast<std::uint32_t>((step / 4 + step) % 4 + 1);
      world.deliver(from, to);
      world.deliver(4, 1);
      if (step % 3 == 0) world.deliver(1, 2);
      if (world.disks == MirrorWorld::Disks::kNone) continue;
      // The disks take their time, too.
      world.pass(1);
      for (const std::uint32_t other : {2U, 3U}) {
        world.deliver(1, other);
        world.deliver(2, other);
        world.deliver(other, 1);
      }
    }
  }
  // What is left in a queue.
  std::vector<std::string> drain(const std::string& queue) {
    MirrorChannel channel(world, queue);
    channel.consume();
    world.settle();
    std::vector<std::string> bodies;
    for (const auto& [token, body] : channel.held) bodies.push_back(body);
    channel.end();
    return bodies;
  }
  void judge() {
    consumer.end();
    world.settle();
    const std::vector<std::string> letters = drain("dead");
    const std::vector<std::string> left = drain("q");
    std::vector<std::string> all = letters;
    all.insert(all.end(), left.begin(), left.end());
    std::sort(all.begin(), all.end());
    CHECK_MESSAGE(joined(all) == joined(published), "dead: ", joined(letters),
                  "; left: ", joined(left));
  }

  std::vector<std::string> published;
  MirrorWorld world;
  Qid dead;
  MirrorChannel consumer{world, "q"};
};

}  // namespace

TEST_CASE_IN(kEveryMode, "dead letters are there once, whenever the master of both queues dies") {
  for (int steps = 0; steps < kSteps; ++steps) {
    CAPTURE(steps);
    Dying run;
    run.reject_and_step(steps);
    run.world.lose(1);
    run.world.settle();
    run.judge();
  }
}

TEST_CASE_IN(kEveryMode, "dead letters are there once, whenever the master of either queue dies") {
  for (const std::uint32_t dying : {1U, 2U}) {
    for (int steps = 0; steps < kSteps; ++steps) {
      CAPTURE(dying);
      CAPTURE(steps);
      Dying run;
      run.world.log.push_back(metadata::TransferQueue{"/", "dead", run.dead, NodeId{2}});
      run.world.settle();
      REQUIRE(run.world.master("dead") == 2);
      run.reject_and_step(steps);
      run.world.lose(dying);
      run.world.settle();
      run.judge();
    }
  }
}

TEST_CASE_IN(kEveryMode,
             "dead letters are there once after a hand-over to a copy that joined meanwhile") {
  for (int steps = 0; steps < kSteps; ++steps) {
    CAPTURE(steps);
    Dying run;
    run.world.lose(3);
    run.world.settle();
    run.world.links.clear();
    run.reject_and_step(steps);
    run.world.come_back(3, 2);
    run.world.settle();
    for (const std::uint32_t id : {1U, 2U}) {
      run.world.lose(id);
      run.world.settle();
    }
    REQUIRE(run.world.master() == 3);
    run.judge();
  }
}

TEST_CASE_IN(kEveryMode,
             "dead letters are there once when a slave has their messages on its disk alone") {
  for (int steps = 0; steps < kSteps; ++steps) {
    CAPTURE(steps);
    Dying run(MirrorWorld::Disks::kKept, 60, MirrorWorld::small_memory());
    run.reject_and_step(steps);
    run.world.lose(1);
    // The next one hands over in the middle of it, and leads again.
    for (const std::uint32_t to : {3U, 2U}) {
      for (int step = 0; step < steps; ++step) {
        run.world.apply(2);
        run.world.deliver(2, 3);
      }
      run.world.settle_log();
      run.world.log.push_back(
          metadata::TransferQueue{"/", "q", run.world.record()->qid, NodeId{to}});
      run.world.settle();
    }
    run.judge();
  }
}

TEST_CASE_IN(kEveryMode, "dead letters are there once after all nodes have died at once") {
  for (int steps = 0; steps < kSteps; ++steps) {
    CAPTURE(steps);
    Dying run(MirrorWorld::Disks::kKept);
    // What a copy that joined was told is on its disk, too.
    run.world.lose(3);
    run.world.settle();
    run.consumer.reject(1);
    run.world.settle();
    run.world.come_back(3, 2);
    for (int round = 0; round < 5; ++round) run.world.settle();
    REQUIRE(run.world.members() == "a b c");
    run.reject_and_step(steps);
    for (std::uint32_t id = 1; id <= 3; ++id) run.world.kill(id, steps % 2 == 0);
    for (std::uint32_t id = 1; id <= 3; ++id) run.world.declare_down(id, id == 3 ? 2 : 1);
    const std::uint32_t first = steps % 3 + 1U;
    run.world.come_back(first, first == 3 ? 3 : 2);
    run.world.settle_for(2400);
    if (run.world.mode.majority) {  // MR19
      const std::uint32_t second = first % 3 + 1;
      run.world.come_back(second, second == 3 ? 3 : 2);
      run.world.settle_for(6000);
      REQUIRE(run.world.record()->view->in_sync_count() == 2);
    } else {
      REQUIRE(run.world.members() == std::string(1, static_cast<char>('a' + first - 1)));
    }
    run.judge();
  }
}

TEST_CASE_IN(kEveryMode, "a dead letter leaves when the slowest disk knows of it") {
  for (const std::uint32_t slow : {1U, 2U, 3U}) {
    CAPTURE(slow);
    Dying run(MirrorWorld::Disks::kKept);
    auto& disk = run.world.hosts[slow - 1]->drive().options();
    disk.sync_min_ns = disk.sync_max_ns = 1000 * ringtail::runtime::kMillisecondNs;
    run.consumer.reject(1);
    run.world.settle();
    CHECK(run.world.process("dead").stats().messages_ready == 0);
    disk = {};
    run.world.pass(1500);
    run.world.settle();
    CHECK(run.world.process("dead").stats().messages_ready == 1);
  }
}

}  // namespace mr13_outbox
