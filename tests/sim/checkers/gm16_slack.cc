// GM16: the slack is lowered, and a member admitted, only when the view's bound holds afterwards.
#include <doctest/doctest.h>

#include "tests/sim/direct_ring.h"

namespace gm16_slack {

using namespace ringtail::sim;
using Kind = DirectRing::Kind;

TEST_CASE("GM16: the slack is lowered once the remaining disks have what was kept") {
  DirectRing ring(3, 1);
  ring.append(1);
  ring.settle({1, 3});
  CHECK_FALSE(ring.member(1).lower_slack());
  ring.change(false, {1, 2}, 2);
  ring.show();
  ring.run({1, 2});
  CHECK(ring.last(2) == 2);
  CHECK_FALSE(ring.member(1).lower_slack());
  ring.settle({1, 2});
  CHECK(ring.member(1).lower_slack() == 0U);
}

// Member 3 is complete, and may be admitted in a moment.
void demote_third(DirectRing& ring) {
  ring.view.rule.slack = 0;
  ring.change(false, ring.all, 2);
  ring.show();
  ring.append(1);
  ring.settle({1, 2});
  ring.pass(1, 990);
}

TEST_CASE("GM16: an admission that raises the slack holds nothing up") {
  DirectRing ring(3, 1);
  demote_third(ring);
  ring.pass(1, 10);
  CHECK(ring.proposed(Kind::kAdmit, 3));
  ring.append(1);
  ring.settle({1, 2});
  CHECK(ring.member(1).kept() == 3);
}

TEST_CASE("GM16: any other member is counted first, and must have what was kept") {
  DirectRing ring(3, 0);
  demote_third(ring);
  ring.view.rule.min_in_sync = 3;
  ring.change(false, ring.all, 2);
  ring.show();
  ring.run(ring.all);
  CHECK_FALSE(ring.proposed(Kind::kAdmit, 3));
  ring.settle(ring.all);
  CHECK(ring.proposed(Kind::kAdmit, 3));
  ring.append(1);
  ring.settle({1, 2});
  CHECK(ring.member(1).committed() == 2);
}

TEST_CASE("GM16: a member is not admitted before it has matched the start of the epoch") {
  DirectRing ring(4, 1);
  ring.view.rule.slack = 0;
  ring.change(true, {2, 3, 4}, 2);
  ring.show();
  // It matches the first entry when it is asked for it, and drops the rest.
  ring.member(4).hold(true);
  ring.settle({2, 3, 4});
  ringtail::gm::HandOn question;
  question.epoch = 2;
  question.session = ring.sessions.at(4);
  question.previous = {1, 1};
  ring.member(4).receive(RingBench::id(2), question);
  ring.settle({2, 3, 4});
  REQUIRE(ring.member(4).matched() == 1U);
  CHECK_FALSE(ring.proposed(Kind::kAdmit, 4));
  ring.member(4).hold(false);
  ring.settle({2, 3, 4});
  CHECK(ring.proposed(Kind::kAdmit, 4));
}

}  // namespace gm16_slack
