// MR20: a returning replica keeps its files if its messages are of the master's history.
#include "tests/sim/mirror_world.h"

namespace ringtail::queue::test {
namespace {

// A backlog of 60 persistent messages, most of them on the disks alone.
struct Backlog {
  explicit Backlog(int priorities = 0)
      : world(MirrorWorld::Disks::kKept, 1, MirrorWorld::small_memory()) {
    metadata::QueueOptions options;
    options.max_priority = priorities == 0 ? 0 : 2;
    world.declare("q", options);
    channel.persistent = true;
    channel.priorities = priorities;
    publish(60);
  }
  void publish(int count) {
    for (; count > 0; --count) {
      channel.publish(std::to_string(++published));
      world.settle();
    }
  }
  // Every other one of the first `count`.
  void consume_with_holes(std::size_t count) {
    consumer.consume();
    world.settle();
    for (std::size_t at = 0; at < count; at += 2) {
      consumer.ack(1);
      consumer.held.pop_front();
    }
    consumer.end();
    world.settle();
  }
  std::uint64_t files_of(std::uint32_t node) {
    return world.record()->view->member_on(NodeId{node})->joined;
  }
  // The node must have exactly the messages that were not acknowledged.
  void check_as_master(std::uint32_t node) {
    world.settle_for(3000);
    REQUIRE(world.members().find('?') == std::string::npos);
    world.log.push_back(metadata::TransferQueue{"/", "q", world.record()->qid, NodeId{node}});
    world.settle_for(600);
    REQUIRE(world.master() == node);
    MirrorChannel reader(world, "q");
    reader.consume(true);
    world.settle_for(600);
    std::multiset<std::string> expected(channel.confirmed.begin(), channel.confirmed.end());
    for (const std::string& body : consumer.acked) expected.erase(body);
    std::multiset<std::string> found;
    for (const std::string& body : reader.delivered) found.insert(body.substr(0, body.find('*')));
    CHECK(found == expected);
    reader.end();
    world.settle();
  }

  MirrorWorld world;
  MirrorChannel channel{world, "q"};
  MirrorChannel consumer{world, "q"};
  int published = 0;
};

TEST_CASE_IN(kDirect,
             "MR20: a mirror that returns drops what has left and fetches only what is new") {
  for (const int priorities : {0, 3}) {
    for (const bool restarts : {false, true}) {
      CAPTURE(priorities);
      CAPTURE(restarts);
      Backlog queue(priorities);
      restarts ? queue.world.lose(3) : queue.world.cut_off(3, 1);
      queue.publish(3);
      queue.consume_with_holes(30);
      queue.world.sent.clear();
      restarts ? queue.world.come_back(3, 2) : queue.world.go_on(3, 2);
      queue.check_as_master(3);
      CHECK(queue.files_of(3) == 1);
      CHECK(queue.world.sent.size() <= 3);
    }
  }
}

TEST_CASE_IN(kDirect, "MR20: a former master keeps its files") {
  Backlog queue;
  queue.world.lose(1);
  queue.world.settle();
  queue.publish(3);
  queue.world.come_back(1, 2);
  queue.check_as_master(1);
  CHECK(queue.files_of(1) == 1);
}

TEST_CASE_IN(kDirect,
             "MR20: messages that leave while the mirror compares are removed afterwards") {
  for (int steps = 0; steps < 40; ++steps) {
    CAPTURE(steps);
    Backlog queue(3);
    queue.consumer.consume();
    queue.world.settle();
    queue.world.lose(3);
    queue.consumer.ack(5);
    queue.world.settle();
    queue.world.come_back(3, 2);
    for (int step = 0; step < steps; ++step) {
      for (std::uint32_t id = 1; id <= MirrorWorld::kNodes; ++id) {
        while (queue.world.apply(id)) {
        }
      }
      queue.world.deliver_each();
      queue.world.sim.run_for(100 * runtime::kMicrosecondNs);
      queue.consumer.ack(1);
    }
    queue.consumer.end();
    queue.check_as_master(3);
    CHECK(queue.files_of(3) == 1);
  }
}

TEST_CASE_IN(kDirectAll, "MR20: a mirror with messages that the next master never had is rebuilt") {
  Backlog queue;
  MirrorChannel lost(queue.world, "q");
  lost.persistent = true;
  lost.publish("never confirmed");
  while (queue.world.deliver(4, 1) || queue.world.deliver(1, 3)) {
  }
  queue.world.sim.run_for(100 * runtime::kMillisecondNs);
  queue.world.lose(3);
  queue.world.lose(1);
  queue.world.settle();
  queue.publish(3);
  queue.world.come_back(3, 2);
  queue.check_as_master(3);
  CHECK(queue.files_of(3) != 1);
}

TEST_CASE_IN(kDirect, "MR20: a mirror that has lost transient messages is rebuilt") {
  Backlog queue;
  queue.channel.persistent = false;
  queue.publish(1);
  queue.channel.persistent = true;
  queue.publish(1);
  queue.world.lose(3);
  queue.world.settle();
  queue.world.come_back(3, 2);
  queue.check_as_master(3);
  CHECK(queue.files_of(3) != 1);
}

}  // namespace
}  // namespace ringtail::queue::test
