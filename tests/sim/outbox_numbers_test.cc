// Dead letters arrive, once, although the metadata log or their queue's files have gone back.
#include "tests/sim/mirror_world.h"
#include "tests/sim/queue_host.h"

namespace ringtail::queue::test::outbox_numbers_test {
namespace {

// Dead-letters one persistent message, as a channel of the node.
class Expirer final : public runtime::Actor {
 public:
  void receive(runtime::LetterPtr) noexcept override {}
  void expire(runtime::Shard& shard, const metadata::QueueRecord& source) {
    Message::Traits traits = of_expiration(0);
    traits.persistent = true;
    auto letter = std::make_unique<Publish>(source.qid);
    letter->first_number = 1;
    letter->messages.push_back(make_message("x", traits));
    shard.post(shard.add(*this), source.address(), std::move(letter));
  }
};

TEST_CASE("dead letters arrive after a restart with a lower log index") {
  runtime::SimWorld world(1);
  runtime::SimHost host(world);
  metadata::QueueRecord source{.qid = {}, .home = {}, .shard = {}, .vhost = "/", .name = "source"};
  metadata::QueueRecord target = source;
  target.name = "dead";
  target.durable = true;
  source.options.dead_letter_exchange = "x";
  source.options.dead_letter_routing_key = "dead";
  SUBCASE("a durable source") { source.durable = true; }
  SUBCASE("a transient source whose id is used again") {}
  Expirer expirer;
  std::uint64_t expected = 0;
  for (const std::uint64_t log_index : {500U, 100U, 100U, 502U}) {
    CAPTURE(log_index);
    sim::QueueHost node(host, 1, MirrorWorld::store_options(), log_index);
    source = *node.declare(source);
    target = *node.declare(target);
    REQUIRE(node.start());
    node.driver(0).run([&] { expirer.expire(node.driver(0).shard(), source); });
    world.run_for(runtime::kSecondNs);
    CHECK(node.find(target)->stats().messages_ready == ++expected);
    host.drive().crash();
  }
}

TEST_CASE("a queue's numbers ascend without help from a target") {
  OutboxNumbers before;
  before.begin(500, false);
  const std::optional<std::uint64_t> reserved = before.reserve(true);
  REQUIRE(reserved);
  const std::uint64_t used = before.take();
  OutboxNumbers after;
  after.restore({.first = reserved.value_or(0), .targets = {}, .positions = {}});
  after.begin(100, false);
  CHECK(after.take() > used);
  CHECK_FALSE(after.is_foreign(used, 0));
}

TEST_CASE_IN(kEveryMode,
             "a mirrored target with a mark from a lost history gets all dead letters once") {
  // The source's master dies after so many steps of the renumbering.
  for (int steps = 0; steps < 24; ++steps) {
    CAPTURE(steps);
    MirrorWorld world(MirrorWorld::Disks::kKept);
    world.send_dead_letters_to("dead");
    world.declare("dead");
    metadata::QueueOptions options;
    options.dead_letter_exchange = "x";
    const Qid source = world.declare("q", options);
    world.log.push_back(metadata::TransferQueue{"/", "dead", world.record("dead")->qid, NodeId{3}});
    world.settle();

    MirrorChannel channel(world, "q");
    auto lost = std::make_unique<Publish>(world.record("dead")->qid);
    lost->source = source;
    lost->first_number = std::uint64_t{400} << 32;
    lost->messages.push_back(make_message("old"));
    world.node(4).shard.post(channel.address(), world.record("dead")->address(), std::move(lost));
    world.settle();

    MirrorChannel client(world, "q");
    client.persistent = true;
    client.expires_ms = 0;
    for (const char* body : {"a", "b", "c"}) client.publish(body);
    for (int step = 0; step < steps; ++step) {
      world.deliver_each();
      world.pass(10);
    }
    world.lose(1);
    world.settle();
    client.publish("d");
    world.settle_for(1500);
    MirrorChannel reader(world, "dead");
    reader.consume(true);
    world.settle();
    CHECK(joined(reader.delivered) == "old a b c d");
  }
}

}  // namespace
}  // namespace ringtail::queue::test::outbox_numbers_test
