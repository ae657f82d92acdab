// The times and counts from which a stuck queue is explained.
#include <doctest/doctest.h>

#include <vector>

#include "tests/unit/queue/queue_fixture.h"

namespace ringtail::queue::flow_facts_test {
namespace {

struct FlowFixture : test::Fixture {
  void publish(const std::vector<std::string>& bodies) {
    channel.publish(qid, bodies);
    run();
  }
  std::uint64_t stalled_ms() { return registry->find(qid)->flow_facts().stalled_ms; }
  std::vector<ConsumerStats> holders() { return registry->find(qid)->holders(); }

  test::FakeChannel channel{*this};
  const Qid qid = declare("q");
  std::vector<DeliveryToken> tokens;
};

TEST_CASE_FIXTURE(FlowFixture, "flow: only consuming a message ends a stall") {
  pass(5000);
  publish({"1", "2"});
  CHECK(stalled_ms() == 0);
  pass(1000);
  publish({"3"});
  channel.consume(qid, 1, [](Consume& letter) { letter.prefetch = 1; });
  run();
  channel.bodies(&tokens);
  channel.requeue(qid, {tokens.back()});
  run();
  CHECK(stalled_ms() == 1000);
  channel.bodies(&tokens);
  channel.ack(qid, {tokens.back()});
  run();
  CHECK(stalled_ms() == 0);
  pass(700);
  CHECK(stalled_ms() == 700);
  channel.consume(qid, 2, [](Consume& letter) { letter.no_ack = true; });
  run();
  CHECK(stalled_ms() == 0);
}

TEST_CASE_FIXTURE(FlowFixture, "flow: each holder of a channel has its own oldest delivery") {
  channel.consume(qid, 1, [](Consume& letter) { letter.prefetch = 2; });
  for (const char* body : {"1", "2", "3", "4"}) {
    publish({body});
    pass(100);
  }
  channel.bodies(&tokens);
  channel.send<Get>(qid);
  run();
  pass(100);
  channel.consume(qid, 2);
  run();
  pass(100);
  auto all = holders();
  REQUIRE(all.size() == 3);
  CHECK((all[0].state == HolderState::kAtPrefetch && all[0].oldest_ms == 600U));
  CHECK((all[1].state == HolderState::kReady && all[1].oldest_ms == 100U));
  CHECK((all[2].state == HolderState::kGetting && all[2].oldest_ms == 200U));

  channel.ack(qid, {tokens[0], channel.take<GetResult>(kGetResult)->token});
  channel.send<Cancel>(qid, [](Cancel& letter) { letter.consumer = 1; });
  run();
  all = holders();
  REQUIRE(all.size() == 2);
  CHECK((all[0].state == HolderState::kCancelled && all[0].oldest_ms == 500U));
  CHECK(registry->find(qid)->consumer_stats().size() == 1);
}

}  // namespace
}  // namespace ringtail::queue::flow_facts_test
