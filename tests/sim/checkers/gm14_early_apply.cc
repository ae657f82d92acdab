// GM14: an in-sync mirror applies an entry when it arrives. Other members wait for its commit.
#include <doctest/doctest.h>

#include "tests/sim/direct_ring.h"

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

}  // namespace gm14_early_apply
