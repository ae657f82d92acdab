// MR7: a copy that joins is complete when it has all that is alive.
#include <doctest/doctest.h>

#include <algorithm>

#include "tests/sim/mirror_world.h"

namespace mr7_joining {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

TEST_CASE_FIXTURE_IN(
    kEveryMode, MirrorStage,
    "a mirror that comes back joins, and leads with everything when the others die") {
  for (const char* body : {"1", "2", "3"}) channel.publish(body);
  world.settle();
  world.lose(3);
  world.settle();
  CHECK(world.members() == "a b");
  consumer.consume();
  world.settle();
  consumer.ack(1);
  channel.publish("4");
  world.settle();
  world.come_back(3, 2);
  world.settle();
  CHECK(world.members() == "a b c");
  channel.publish("5");
  world.settle();
  for (const std::uint32_t node : {1U, 2U}) {
    world.lose(node);
    world.settle();
  }
  CHECK(world.members() == "c");
  consumer.delivered.clear();
  consumer.look();
  channel.look();
  world.settle();
  CHECK(joined(consumer.delivered) == "2* 3* 4* 5*");
  CHECK(joined(channel.confirmed) == "1 2 3 4 5");
}

// Node c is back while 1, 2 and 3 are in the queue; its copy waits to be synchronised.
struct Waiting {
  explicit Waiting(std::uint64_t batch_size = 0) : channel(world, "q"), consumer(world, "q") {
    world.mirrors.automatic_sync = false;
    world.mirrors.sync_batch_size = batch_size;
    world.declare("q");
    world.lose(3);
    for (const char* body : {"1", "2", "3"}) channel.publish(body);
    world.settle();
    world.come_back(3, 2);
    settle();
    channel.publish("4");
    settle();
    CHECK(world.members() == "a b c?");
    CHECK(world.sent.empty());
  }
  void settle() { world.settle_for(3000); }
  // What c has when nobody else is left.
  std::string of_last() {
    for (const std::uint32_t node : {1U, 2U}) {
      world.lose(node);
      world.settle();
    }
    consumer.end();
    MirrorChannel drain(world, "q");
    drain.consume(true);
    settle();
    return joined(drain.delivered);
  }

  MirrorWorld world;
  MirrorChannel channel;
  MirrorChannel consumer;
};

TEST_CASE_IN(
    kEveryMode,
    "a mirror that waits is brought what is older when somebody wants it, and that alone") {
  Waiting waiting;
  waiting.world.sync();
  waiting.settle();
  CHECK(waiting.world.members() == "a b c");
  CHECK(joined(waiting.world.sent) == "1 2 3");
  CHECK(waiting.of_last() == "1 2 3 4");
}

TEST_CASE_IN(kEveryMode,
             "a mirror that waits is in sync when all that is older has left the queue") {
  Waiting waiting;
  waiting.consumer.consume();
  waiting.settle();
  waiting.consumer.ack(2);
  waiting.settle();
  CHECK(waiting.world.members() == "a b c?");
  waiting.consumer.ack(1);
  waiting.settle();
  CHECK(waiting.world.members() == "a b c");
  CHECK(waiting.world.sent.empty());
  CHECK(waiting.of_last() == "4*");
}

TEST_CASE_IN(
    kEveryMode,
    "synchronising is stopped and goes on where it was, in portions of ha-sync-batch-size") {
  Waiting waiting(1);
  MirrorWorld& world = waiting.world;
  world.sync();
  while (world.sent.empty()) {
    for (std::uint32_t id = 1; id <= 4; ++id) world.apply(id);
    world.deliver(3, 1);
    world.deliver(1, 3);
    world.deliver(1, 2);
    world.deliver(2, 3);
    world.deliver(2, 1);
  }
  CHECK(joined(world.sent) == "1");
  CHECK(world.process().stats().messages_synced == 1);
  world.sync(true);
  while (world.apply(1) || world.apply(2) || world.apply(3)) {
  }
  waiting.settle();
  const std::vector<std::string> sent = world.sent;
  CHECK(sent.size() <= 2);
  CHECK(world.members() == "a b c?");
  world.sync();
  waiting.settle();
  CHECK(joined(world.sent) == "1 2 3");
  CHECK(world.members() == "a b c");
}

namespace {

// Only node c is left.
void lose_others(MirrorWorld& world) {
  for (const std::uint32_t node : {1U, 2U}) {
    world.lose(node);
    world.settle();
  }
  REQUIRE(world.members() == "c");
}

// All that is under way arrives but for what a sends c: c's left neighbour is b.
void go_round(MirrorWorld& world) {
  for (int round = 0; round < 10; ++round) {
    for (std::uint32_t from = 1; from <= 4; ++from) {
      world.apply(from);
      for (std::uint32_t to = 1; to <= 4; ++to) {
        if (from != 1 || to != 3) world.deliver(from, to);
      }
    }
  }
}

// Until there is a portion on its way from a to c.
void await_older(MirrorWorld& world) {
  const auto& link = world.links[{1, 3}];
  const auto is_older = [](const auto& one) { return one.letter->kind == kOlder; };
  while (std::none_of(link.begin(), link.end(), is_older)) {
    world.deliver(1, 3);
    go_round(world);
  }
}

// Takes the next batch of messages for c off the link, so that later frames overtake it.
MirrorWorld::UnderWay intercept_batch(MirrorWorld& world) {
  auto& link = world.links[{1, 3}];
  const auto batch_is_next = [&link] {
    return !link.empty() && link.front().letter->kind == kOlder &&
           !static_cast<const Older&>(*link.front().letter).messages.empty();
  };
  for (int round = 0; round < 100 && !batch_is_next(); ++round) {
    world.deliver(1, 3);
    go_round(world);
  }
  REQUIRE(batch_is_next());
  MirrorWorld::UnderWay batch = std::move(link.front());
  link.pop_front();
  return batch;
}

}  // namespace

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "who joined knows what was published before, should it come again") {
  world.lose(3);
  world.settle();
  channel.publish("1");
  for (int round = 0; round < 5; ++round) {
    world.deliver(4, 1);
    world.deliver(1, 2);
    world.deliver(2, 1);
  }
  REQUIRE(!world.links[{1, 4}].empty());
  world.links[{1, 4}].clear();  // that it is settled
  world.come_back(3, 2);
  world.settle();
  REQUIRE(world.members() == "a b c");
  lose_others(world);
  if (world.mode.majority) world.come_back(2, 2);  // MR18
  channel.look();
  world.settle();
  CHECK(joined(channel.confirmed) == "1");
  CHECK(world.process().stats().messages_ready == 1);
}

TEST_CASE_FIXTURE_IN(
    kEveryMode, MirrorStage,
    "what leaves the queue does not come back with a portion that was put together before") {
  consumer.consume();
  for (const char* body : {"1", "2"}) channel.publish(body);
  world.settle();
  world.lose(3);
  world.settle();
  world.come_back(3, 2);
  MirrorWorld::UnderWay batch = intercept_batch(world);
  // It is under way while the ring says that the first message has left.
  consumer.ack(1);
  world.settle();
  world.links[{1, 3}].push_back(std::move(batch));
  world.settle();
  REQUIRE(world.members() == "a b c");
  lose_others(world);
  consumer.delivered.clear();
  consumer.look();
  world.settle();
  CHECK(joined(consumer.delivered) == "2*");
}

TEST_CASE_FIXTURE_IN(
    kEveryMode, MirrorStage,
    "an answer to one that joined before is none for who joins anew on the same node") {
  world.lose(3);
  channel.publish("1");
  world.settle();
  world.come_back(3, 2);
  await_older(world);
  channel.publish("2");
  go_round(world);
  const auto record = world.record();
  world.log.push_back(metadata::ChangeView{"/", "q", record->qid, record->view->epoch,
                                           record->view->revision, metadata::ViewChangeKind::kEvict,
                                           NodeId{3}, 2});
  go_round(world);
  world.settle();
  REQUIRE(world.members() == "a b c");
  lose_others(world);
  CHECK(world.process().stats().messages_ready == 2);
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStageOnDisks,
                     "who joins counts when all that is persistent is on its disk") {
  world.lose(3);
  world.settle();
  channel.publish("1");
  world.settle();
  REQUIRE(joined(channel.confirmed) == "1");
  world.come_back(3, 2);
  while (world.apply(3)) {
  }
  auto& disk = world.hosts[2]->drive().options();
  disk.sync_min_ns = disk.sync_max_ns = 1000 * ringtail::runtime::kMillisecondNs;
  world.settle();
  CHECK(joined(world.sent) == "1");
  CHECK(world.members() == "a b c?");
  world.pass(1500);
  world.settle();
  CHECK(world.members() == "a b c");
}

// Node c hears nothing from the queue's creation on, but is never declared down.
TEST_CASE_IN(kDirect, "a demoted mirror without entries fetches what a restarted master has") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  world.cut.insert(3);
  world.declare("q");
  MirrorChannel channel(world, "q");
  channel.persistent = true;
  channel.publish("confirmed");
  world.settle_for(70'000);
  REQUIRE(channel.confirmed.size() == 1);
  REQUIRE(world.members() == "a b c?");
  for (const std::uint32_t id : {2U, 1U}) world.lose(id);
  world.cut.erase(3);
  world.settle();
  for (const std::uint32_t id : {1U, 2U}) world.come_back(id, 2);
  world.settle_for(70'000);
  REQUIRE(world.record()->view->in_sync_count() == 3);
  CHECK(joined(world.sent) == "confirmed");
}

// Both replicas number their requests from 1.
TEST_CASE_IN(kEveryMode, "a new replica ignores a batch for an earlier replica on its node") {
  MirrorWorld world;
  world.declare_plain("q");
  MirrorChannel channel(world, "q");
  std::vector<MirrorWorld::UnderWay> batches;
  for (const char* body : {"1", "2"}) {
    world.mirror_all({"a", "b"});
    world.settle();
    REQUIRE(world.members() == "a b");
    channel.publish(body);
    world.settle();
    world.mirror_all({"a", "b", "c"});
    batches.push_back(intercept_batch(world));
  }
  for (MirrorWorld::UnderWay& batch : batches) world.links[{1, 3}].push_back(std::move(batch));
  world.settle();
  REQUIRE(world.members() == "a b c");
  lose_others(world);
  CHECK(world.process().stats().messages_ready == 2);
}

}  // namespace mr7_joining
