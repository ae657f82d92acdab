// MR22: when a node's event changes many queues, those with clients go first, and the others follow
// some at a time.
#include <fmt/format.h>

#include "cluster/metadata/views/sliced_command.h"
#include "queue/registry/replica_pacer.h"
#include "tests/sim/mirror_world.h"

namespace ringtail::queue::test::mr22 {
namespace {

// All have their master on node a, and mirrors on b and c.
struct ManyQueues {
  explicit ManyQueues(MirrorWorld::Disks disks = MirrorWorld::Disks::kNone,
                      std::size_t queues = 800)
      : count(queues), world(disks) {
    for (std::size_t number = 0; number < count; ++number) {
      metadata::DeclareQueue command;
      command.record = {.qid = {},
                        .home = NodeId{1},
                        .shard = {},
                        .vhost = "/",
                        .name = name(number),
                        .durable = true};
      command.record.options.mirrors = world.mirrors;
      world.log.push_back(command);
    }
    world.settle_for(900);
  }
  static std::string name(std::size_t number) { return fmt::format("q{}", number); }
  std::string last() const { return name(count - 1); }
  std::size_t deferred(std::uint32_t node) {
    return world.node(node).registry->deferred_replicas();
  }
  // Without waking any replica.
  std::size_t masters_on(std::uint32_t node) {
    std::size_t masters = 0;
    world.node(node).registry->visit_some({}, SIZE_MAX, [&masters](ServedQueue&) { ++masters; });
    return masters;
  }
  std::size_t queues_with_members(std::size_t members) {
    std::size_t found = 0;
    world.node(4).replica.for_each_queue([&](const QueueRecordPtr& record) {
      if (record->in_sync_count() == members && record->view->led()) ++found;
    });
    return found;
  }

  const std::size_t count;
  MirrorWorld world;
};

TEST_CASE_IN(kEveryMode,
             "MR22: after a failure, a queue with a client is served before idle ones") {
  ManyQueues many;
  MirrorChannel channel(many.world, many.last());
  many.world.lose(1);
  many.world.settle();  // no time passes, so no timer wakes a replica
  CHECK(many.masters_on(2) <= metadata::kManyViewChanges);
  channel.publish("first");
  many.world.settle();
  CHECK(joined(channel.confirmed) == "first");
  CHECK(many.masters_on(2) <= metadata::kManyViewChanges + 1);

  many.world.settle_for(3000);
  CHECK(many.masters_on(2) == many.count);
  CHECK(many.deferred(2) + many.deferred(3) == 0);
}

TEST_CASE_IN(kTop,
             "MR22: a mirror that gets the view after its master's question answers at once") {
  ManyQueues many;
  MirrorChannel channel(many.world, many.last());
  many.world.lose(1);
  many.world.settle_log();
  channel.publish("first");
  while (many.world.apply(2) || many.world.deliver(4, 2) || many.world.deliver(2, 3)) {
  }
  many.world.settle();
  CHECK(joined(channel.confirmed) == "first");
}

TEST_CASE_IN(kTop, "MR22: takeovers that get no answer hold back further ones, but not for ever") {
  ManyQueues many;
  many.world.lose(1);
  while (many.world.apply(2)) {
  }
  const std::size_t before = many.deferred(2);
  REQUIRE(before > ReplicaPacer::kWokenMax);
  many.world.pass(500);
  CHECK(many.deferred(2) == before - ReplicaPacer::kWokenMax);
  // One timer for all replicas, and one for the pacer.
  CHECK(many.world.node(2).env.time.running() == 2);
  many.world.pass(1000);
  CHECK(many.deferred(2) == 0);
}

TEST_CASE_IN(kEveryMode, "MR22: replaced masters stop at once, however many there are") {
  ManyQueues many;
  many.world.log.push_back(metadata::NodeDown{NodeId{1}, 1, false});
  while (many.world.apply(1)) {
  }
  CHECK(many.masters_on(1) == 0);
}

TEST_CASE_IN(kEveryMode, "MR22: a queue whose turn has not come answers an inspection in full") {
  ManyQueues many;
  MirrorChannel channel(many.world, many.last());
  for (const char* const body : {"one", "two"}) channel.publish(body);
  many.world.settle_for(900);
  many.world.lose(1);
  many.world.settle();
  REQUIRE(many.masters_on(2) <= metadata::kManyViewChanges);
  channel.look();
  channel.ask<Inspect>();
  many.world.settle();
  CHECK(joined(channel.answers) == "2");
}

TEST_CASE_IN(kTop, "MR22: a master keeps confirming while its shard applies a failure in slices") {
  ManyQueues many(MirrorWorld::Disks::kNone, 10);
  MirrorWorld& world = many.world;
  world.confirm_on("majority");
  MirrorChannel channel(world, ManyQueues::name(0));
  world.settle_for(900);
  world.lose(3);
  MirrorWorld::Node& master = world.node(1);
  metadata::SlicedCommand failure(master.replica, world.log[master.applied++], nullptr);
  const auto publish_without_log = [&](const std::string& body) {
    channel.publish(body);
    for (int hop = 0; hop < 8; ++hop) world.deliver_each();
  };
  REQUIRE_FALSE(failure.advance(5));
  publish_without_log("one");
  world.pass(100);
  publish_without_log("two");
  CHECK(joined(channel.confirmed) == "one two");

  REQUIRE(failure.advance(5));
  publish_without_log("three");
  CHECK(joined(channel.confirmed) == "one two");  // GM11
  world.log.push_back(metadata::LeadQueues{NodeId{1}, 1, master.replica.last_mark()});
  world.settle();
  CHECK(joined(channel.confirmed) == "one two three");
}

TEST_CASE_IN(kTop, "MR22: a failover takes one command for each queue") {
  ManyQueues many(MirrorWorld::Disks::kKept, 10);
  MirrorWorld& world = many.world;
  world.confirm_on("majority");
  world.settle_for(900);
  const std::size_t before = world.log.size();
  world.lose(1);
  world.settle_for(3000);
  const auto is_for_one_queue = [](const metadata::Command& command) {
    return std::holds_alternative<metadata::ChangeView>(command);
  };
  const auto first = world.log.begin() + static_cast<std::ptrdiff_t>(before);
  CHECK(std::count_if(first, world.log.end(), is_for_one_queue) == 10);
  CHECK(many.masters_on(2) == many.count);
  CHECK(world.record(many.last())->view->rule.slack == 0);
}

TEST_CASE_IN(kEveryMode, "MR22: idle queues run no timers, also while a node is down") {
  ManyQueues many;
  for (const std::uint32_t node : {1U, 2U, 3U})
    CHECK(many.world.node(node).env.time.running() == 0);
  many.world.lose(1);
  many.world.settle_for(9000);
  for (const std::uint32_t node : {2U, 3U}) CHECK(many.world.node(node).env.time.running() == 0);
}

TEST_CASE_IN(kDirect,
             "MR22: many queues keep their messages through a return and a restart of all") {
  ManyQueues many(MirrorWorld::Disks::kKept, 150);
  MirrorWorld& world = many.world;
  std::deque<MirrorChannel> channels;
  const auto publish_to_some = [&](const std::string& body) {
    for (MirrorChannel& channel : channels) channel.publish(body);
    world.settle_for(3000);
  };
  for (std::size_t number = 0; number < many.count; number += 7) {
    channels.emplace_back(world, ManyQueues::name(number)).persistent = true;
  }
  publish_to_some("one");
  world.lose(1);
  world.settle();
  publish_to_some("two");
  world.come_back(1, 2);
  world.settle_for(9000);
  CHECK(many.queues_with_members(3) == many.count);

  for (const std::uint32_t node : {1U, 2U, 3U}) world.kill(node, true);
  for (const std::uint32_t node : {1U, 2U, 3U}) world.come_back(node, node == 1 ? 3 : 2);
  world.settle_for(15'000);
  CHECK(many.queues_with_members(3) == many.count);
  for (MirrorChannel& channel : channels) channel.consume(true);
  world.settle_for(900);
  for (const MirrorChannel& channel : channels) {
    std::string delivered = joined(channel.delivered);
    std::erase(delivered, '*');
    CHECK(joined(channel.confirmed) == "one two");
    CHECK(delivered == "one two");
  }
}

}  // namespace
}  // namespace ringtail::queue::test::mr22
