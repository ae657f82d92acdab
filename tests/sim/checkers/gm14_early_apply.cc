// GM14: an in-sync mirror applies an entry when it arrives. Other members wait for its commit.
#include <doctest/doctest.h>

#include <string>

#include "tests/sim/direct_ring.h"
#include "tests/sim/mirror_world.h"

namespace gm14_early_apply {

using namespace ringtail::sim;

TEST_CASE("GM14: one round trip and one write keep an entry") {
  DirectRing ring(3, 1);
  ring.append(1);
  ring.turn(1);
  for (const std::uint32_t mirror : {2U, 3U}) {
    REQUIRE(ring.deliver(1, mirror));
    ring.store(mirror);
    ring.turn(mirror);
    REQUIRE(ring.deliver(mirror, 1));
  }
  ring.turn(1);
  CHECK(ring.member(1).kept() == 2);
}

TEST_CASE("GM14: a demoted member applies only what is committed") {
  DirectRing ring(3, 0);
  ring.change(false, ring.all, 2);
  ring.show();
  ring.append(1);
  ring.run({1, 3});
  CHECK(ring.last(3) == 2);
  CHECK(ring.place(3).applied == 1);
  ring.run(ring.all);
  CHECK(ring.place(3).applied == 2);
}

// Node 1 has confirmed a large transient message. No time has passed on the mirrors since.
struct LargeEntry : ringtail::queue::test::MirrorStage {
  LargeEntry() {
    channel.publish(body);
    world.settle();
    REQUIRE(channel.confirmed.size() == 1);
  }

  const std::string body = std::string(std::size_t{32} * 1024, '.');
};

TEST_CASE_FIXTURE(LargeEntry, "GM14: a postponed entry is applied before its membership ends") {
  world.kill(1);
  for (const std::uint32_t node : {2U, 3U}) world.cut_off(node, 1);
  world.declare_down(1, 1);
  world.settle();
  for (const std::uint32_t node : {2U, 3U}) world.go_on(node, 2);
  world.settle_for(6000);
  consumer.consume();
  world.settle_for(300);
  REQUIRE(consumer.held.size() == 1);
  CHECK(consumer.held.front().second == body);
}

TEST_CASE_FIXTURE(LargeEntry, "GM14: a postponed entry is applied if no frame follows") {
  channel.persistent = true;
  channel.publish(body);
  world.settle();
  CHECK(channel.confirmed.size() == 1);  // the mirrors have not reported it as stored
  world.pass(1);
  world.settle();
  CHECK(channel.confirmed.size() == 2);
}

}  // namespace gm14_early_apply
