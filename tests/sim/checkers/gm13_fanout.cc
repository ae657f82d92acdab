// GM13: small frames go to each member directly, and large ones along the ring while that is quick.
#include <doctest/doctest.h>

#include "tests/sim/direct_ring.h"

namespace gm13_fanout {

using namespace ringtail::sim;

std::size_t frames(DirectRing& ring, std::uint32_t from, std::uint32_t to) {
  return ring.under_way[{from, to}].size();
}

TEST_CASE("GM13: the master sends a small entry to each member, and a large one once") {
  DirectRing ring(4, 0);
  ring.append(1);
  ring.turn(1);
  for (const std::uint32_t to : {2U, 3U, 4U}) CHECK(frames(ring, 1, to) == 1);
  ring.settle(ring.all);
  ring.append_bulk(1);
  ring.turn(1);
  CHECK(frames(ring, 1, 3) + frames(ring, 1, 4) == 0);
  CHECK((ring.deliver(1, 2) && ring.deliver(2, 3) && ring.deliver(3, 4)));
  CHECK(ring.last(4) == 3);
}

TEST_CASE("GM13: a member that the ring does not reach is sent its entries directly") {
  DirectRing ring(3, 1);
  ring.append_bulk(1);
  ring.run({1, 3});
  CHECK(ring.last(3) == 1);
  CHECK(ring.member(1).tick_ms() <= 10);
  ring.pass(1, 30);
  ring.run({1, 3});
  CHECK(ring.member(1).committed() == 2);
  ring.run(ring.all);
  ring.append_bulk(1);
  ring.turn(1);
  CHECK(frames(ring, 1, 3) == 1);
  ring.settle(ring.all);
  ring.pass(1, 1000);
  ring.run(ring.all);
  ring.append_bulk(1);
  ring.turn(1);
  CHECK(frames(ring, 1, 3) == 0);
}

TEST_CASE("GM13: a relayed frame may overtake a direct one") {
  DirectRing ring(3, 0);
  ring.append(1);
  ring.turn(1);
  ring.append_bulk(1);
  ring.turn(1);
  ring.run({1, 2});
  REQUIRE(ring.deliver(2, 3));
  CHECK(ring.last(3) == 1);
  REQUIRE(ring.deliver(1, 3));
  CHECK(ring.last(3) == 3);
}

TEST_CASE("GM13: mirrors keep what an in-sync member lacks, until the limit") {
  DirectRing ring(3, 1);
  for (int count = 0; count < 3; ++count) {
    ring.append(1);
    ring.settle({1, 2});
  }
  CHECK(ring.member(2).log().first_kept() <= 2);
  SUBCASE("and release it when it has caught up") {
    ring.settle(ring.all);
    ring.pass(1, 250);
    ring.run(ring.all);
    for (const std::uint32_t number : ring.all) CHECK(ring.member(number).log().kept_bytes() == 0);
  }
  SUBCASE("beyond which it is demoted") {
    ring.member(1).set_keep_bytes(0);
    ring.drop(1, 3);
    ring.turn(1);
    ring.member(1).connected(RingBench::id(3));
    ring.run(ring.all);
    CHECK(ring.proposed(DirectRing::Kind::kDemote, 3));
    CHECK(ring.place(3).restarts.empty());
  }
}

TEST_CASE("GM13: a member that was held asks for what it has dropped") {
  DirectRing ring(3, 0);
  ring.member(3).hold(true);
  ring.append(1);
  ring.run(ring.all);
  CHECK(ring.last(3) == 1);
  ring.member(3).hold(false);
  ring.run(ring.all);
  CHECK(ring.member(1).committed() == 2);
}

}  // namespace gm13_fanout
