// The batches that a queue hands to a move, and browsing what is in memory.
#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <string>

#include "queue/common/letters.h"
#include "tests/unit/queue/queue_fixture.h"

namespace ringtail::queue::take_test {

namespace {

using test::FakeChannel;
using test::Fixture;

struct TakeScene {
  explicit TakeScene(const cluster::metadata::QueueOptions& options, bool auto_delete = false)
      : qid(fixture.declare("q", auto_delete, options)) {}

  std::unique_ptr<Taken> take(FakeChannel& mover, std::uint32_t count, std::uint64_t up_to = 0) {
    mover.send<Take>(qid, [&](Take& letter) {
      letter.count = count;
      letter.up_to = up_to;
    });
    fixture.run();
    auto batch = mover.take<Taken>(kTaken);
    REQUIRE(batch != nullptr);
    return batch;
  }

  // The bodies of the ready messages, redelivered ones with a star.
  std::string browse() {
    client.send<Browse>(qid, [](Browse& letter) { letter.range = {.count = 99, .body_limit = 9}; });
    fixture.run();
    const auto reply = client.take<Browsed>(kBrowsed);
    REQUIRE(reply != nullptr);
    std::string text;
    for (const BrowsedMessage& one : reply->page.messages) {
      text += test::body_of(one.message) + (one.redelivered ? "*" : "");
    }
    return text;
  }

  Fixture fixture;
  const Qid qid;
  FakeChannel client{fixture};
};

}  // namespace

TEST_CASE("a take steps over newer messages of a higher priority and ends at its bound") {
  cluster::metadata::QueueOptions options;
  options.max_priority = 1;
  TakeScene scene(options);
  FakeChannel mover(scene.fixture);
  scene.client.publish(scene.qid, {"a", "b"});
  const auto first = scene.take(mover, 1);
  CHECK(!first->finished);
  scene.client.publish(scene.qid, {"X", "Y"}, test::of_priority(1));
  scene.client.publish(scene.qid, {"c"});
  const auto second = scene.take(mover, 10, first->up_to);
  REQUIRE(second->deliveries.size() == 1);
  CHECK(test::body_of(second->deliveries[0].message) == "b");
  CHECK(second->passed == 2);
  CHECK(second->finished);
  mover.ack(scene.qid, {second->deliveries[0].token});
  mover.send<ChannelGone>(scene.qid);
  CHECK(scene.browse() == "XYac");
}

TEST_CASE("what a failed node had taken returns unmarked, whatever the delivery limit") {
  cluster::metadata::QueueOptions options;
  options.delivery_limit = 0U;
  TakeScene scene(options, true);
  FakeChannel mover(scene.fixture, runtime::NodeId{2});
  scene.client.publish(scene.qid, {"a", "b", "c"});
  CHECK(scene.take(mover, 2)->deliveries.size() == 2);
  CHECK(scene.browse() == "c");
  scene.fixture.registry->peer_down(runtime::NodeId{2});
  CHECK(scene.browse() == "abc");
  CHECK(scene.fixture.removals.empty());  // a move is no consumer of an auto-delete queue
}

}  // namespace ringtail::queue::take_test
