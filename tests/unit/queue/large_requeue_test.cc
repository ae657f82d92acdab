// A requeue of more deliveries than one slice takes.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "queue/delivery/requeue_backlog.h"
#include "tests/unit/queue/queue_fixture.h"

namespace ringtail::queue::test::large_requeue {

namespace {

// More than the rounds of one turn requeue.
constexpr std::size_t kHeld = 20 * kRequeuesPerSlice;

void unlimited(Consume& letter) { letter.window_bytes = 1'000'000'000; }

struct Holding : Fixture {
  Holding() {
    std::vector<std::string> bodies;
    for (std::size_t number = 0; number < kHeld; ++number) {
      bodies.push_back(std::to_string(number));
      redelivered += bodies.back() + "* ";
    }
    holder.consume(qid, 1, unlimited);
    other.publish(qid, bodies);
    receive(holder);
    REQUIRE(tokens.size() == kHeld);
  }

  // The bodies of all that a new consumer gets, each followed by a space.
  std::string receive(FakeChannel& channel) {
    std::string all;
    tokens.clear();
    while (true) {
      run();
      const std::string more = channel.bodies(&tokens);
      if (more.empty()) return all;
      all += more + " ";
      channel.send<Credit>(qid, [this](Credit& letter) {
        letter.consumer = 1;
        letter.written_messages = tokens.size();
        letter.window_bytes = 1'000'000'000;
      });
    }
  }
  std::uint64_t unacknowledged() { return registry->find(qid)->stats().messages_unacknowledged; }
  // Runs one turn, which must leave some of the work.
  void begin() {
    shard.run_turn();
    REQUIRE(unacknowledged() > 0);
    REQUIRE(unacknowledged() < kHeld);
  }

  Qid qid = declare("q");
  FakeChannel holder{*this};
  FakeChannel other{*this};
  std::vector<DeliveryToken> tokens;
  std::string redelivered;
};

}  // namespace

TEST_CASE_FIXTURE(Holding, "a large requeue takes several turns and keeps the order") {
  other.consume(qid, 1, unlimited);
  holder.send<Cancel>(qid, [](Cancel& letter) { letter.consumer = 1; });
  SUBCASE("the channel ends") { holder.send<ChannelGone>(qid); }
  SUBCASE("the newest come back first") { holder.requeue(qid, {tokens.rbegin(), tokens.rend()}); }
  SUBCASE("the channel ends during its requeue") {
    holder.requeue(qid, {tokens.begin() + 10, tokens.end()});
    holder.send<ChannelGone>(qid);
  }
  other.publish(qid, {"new"});
  begin();
  CHECK(other.bodies().empty());
  CHECK((receive(other) == redelivered + "new "));
}

TEST_CASE_FIXTURE(Holding, "requests that follow a large requeue see all of it") {
  holder.requeue(qid, {tokens.rbegin(), tokens.rend()});
  holder.send<ChannelGone>(qid);
  begin();
  SUBCASE("a count") {
    other.send<Inspect>(qid);
    run();
    CHECK(other.take<Inspected>(kInspected)->messages_ready == kHeld);
  }
  SUBCASE("a get, from the address of the channel that ended") {
    holder.send<Get>(qid);
    run();
    CHECK(body_of(holder.take<GetResult>(kGetResult)->message) == "0");
    CHECK(unacknowledged() == 1);
  }
  SUBCASE("a purge") {
    other.send<Purge>(qid);
    run();
    CHECK(other.take<Purged>(kPurged)->messages == kHeld);
    CHECK(unacknowledged() == 0);
  }
}

TEST_CASE_FIXTURE(Holding, "a queue can be removed during a large requeue") {
  holder.send<ChannelGone>(qid);
  begin();
  store.apply(cluster::metadata::DeleteQueue{"/", "q", qid});
  run();
  CHECK(registry->find(qid) == nullptr);
}

}  // namespace ringtail::queue::test::large_requeue
