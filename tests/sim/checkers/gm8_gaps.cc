// GM8: one that joins may begin behind a gap, and lacks what is older; one in sync never does.
#include <doctest/doctest.h>

#include "tests/sim/ring_bench.h"

namespace gm8_gaps {

using namespace ringtail::sim;
using ringtail::gm::Position;

// Member 2 joins when the master keeps nothing of its log any more.
struct Gap {
  Gap() {
    ring.keep_bytes = 0;
    ring.add(1, RingBench::id(1), true);
    ring.show();
    for (int i = 0; i < 5; ++i) ring.append(1);
    ring.run({1});
    ring.store(1);
    REQUIRE(ring.place(1).applied == 6);
    ring.add(2, RingBench::id(2, 2), false);
    ring.change(false, {1, 2}, 1);
    ring.show();
    ring.run({1, 2});
    CHECK(ring.place(2).restarts == std::vector<Position>{{1, 6}});
  }
  RingBench ring{1, current_rule()};
};

TEST_CASE_IN(kBothProtocols,
             "one that joins begins where its left neighbour's log does, and is not complete") {
  Gap gap;
  RingBench& ring = gap.ring;
  CHECK_FALSE(ring.member(2).complete());
  CHECK(ring.proposals.empty());
  ring.member(2).completed();
  ring.run({1, 2});
  REQUIRE(ring.proposals.size() == 1);
  // Of a view in which it is not in sync any more it has not heard, or the sender is mistaken.
  ring.change(false, {1, 2}, 2);
  ring.show();
  ring.run({1, 2});
  ringtail::gm::HandOn frame;
  frame.epoch = 1;
  frame.previous = {1, 20};
  frame.begins_here = true;
  ring.member(2).receive(RingBench::id(1), frame);
  CHECK(ring.place(2).restarts.size() == 1);
  CHECK(ring.member(2).log().last() == Position{1, 6});
}

// After all in sync have ended a master is back with what its disk has, and with a new log.
TEST_CASE_IN(
    kBothProtocols,
    "one that has begun behind a gap begins anew where a master's log begins with nothing") {
  Gap gap;
  RingBench& ring = gap.ring;
  ring.add(1, RingBench::id(1, 3), true);
  ring.change(true, {1, 2}, 1);
  ring.show();
  for (int round = 0; round < 10; ++round) {
    for (const std::uint32_t number : {1U, 2U}) ring.turn(number);
    while (ring.deliver(1, 2) || ring.deliver(2, 1)) {
    }
  }
  // The master of a direct view skips its committed entries.
  const Position base = current_mode().direct() ? Position{2, 1} : Position{0, 0};
  CHECK(ring.place(2).restarts == std::vector<Position>{{1, 6}, base});
  CHECK(ring.member(2).matched() == 1);
}

TEST_CASE_IN(kBothProtocols, "what is kept for one that joins and says nothing has an end") {
  RingBench ring(1, current_rule());
  ring.keep_bytes = 500;
  ring.add(1, RingBench::id(1), true);
  ring.show();
  ring.add(2, RingBench::id(2, 2), false);
  ring.change(false, {1, 2}, 1);
  ring.show();
  ring.run({1, 2});
  for (int i = 0; i < 10'000; ++i) {
    ring.append(1);
    ring.turn(1);
    REQUIRE(ring.member(1).log().kept_bytes() < 1000);
  }
}

}  // namespace gm8_gaps
