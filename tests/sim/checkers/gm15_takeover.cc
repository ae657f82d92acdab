// GM15: a new master adopts the longest log of the in-sync members before it starts its epoch.
#include <doctest/doctest.h>

#include "tests/sim/direct_ring.h"

namespace gm15_takeover {

using namespace ringtail::sim;
using Kind = DirectRing::Kind;

// Entry 2 is committed, and member 2 lacks it.
void commit_without_second(DirectRing& ring, const DirectRing::Numbers& members) {
  ring.append(1);
  ring.settle(members);
  ring.drop(1, 2);
  REQUIRE(ring.member(1).kept() == 2);
}

TEST_CASE("GM15: a master that lagged fetches the committed entries first") {
  DirectRing ring(3, 1);
  commit_without_second(ring, {1, 3});
  ring.change(true, {2, 3}, 2);
  ring.show();
  ring.run({2});
  ring.pass(2, 4000);
  CHECK(ring.member(2).epoch_start() == 0);
  CHECK(ring.proposals.empty());
  ring.run({2, 3});
  CHECK(ring.member(2).epoch_start() == 3);
  CHECK(ring.member(2).log().position_at(2).epoch == 1);
  CHECK(ring.member(2).committed() == 3);
  CHECK(ring.place(3).divergences.empty());
}

TEST_CASE("GM15: a takeover waits for entries on a slow link, until that link stops") {
  for (const bool has_answered : {false, true}) {
    DirectRing ring(3, 1);
    commit_without_second(ring, {1, 3});
    ring.change(true, {2, 3}, 2);
    ring.show();
    ring.turn(3);
    if (has_answered) ring.deliver(3, 2);
    ring.links_busy_until_ms = ring.now_ms + 60'000;
    ring.pass(2, 64'000);
    CHECK(ring.proposals.empty());
    ring.pass(2, 2000);
    CHECK_FALSE(ring.proposals.empty());
  }
}

TEST_CASE("GM15: a member sends its entries once, although it is asked twice") {
  DirectRing ring(3, 1);
  commit_without_second(ring, {1, 3});
  ring.change(true, {2, 3}, 2);
  ring.show();
  ring.turn(2);
  ring.turn(3);
  ring.deliver(3, 2);
  ring.turn(2);
  REQUIRE(ring.deliver(2, 3));
  REQUIRE(ring.deliver(2, 3));
  CHECK(ring.under_way[{3, 2}].size() == 1);
}

TEST_CASE("GM15: too few members for a takeover ask for an election") {
  DirectRing ring(3, 1);
  commit_without_second(ring, {1, 3});
  ring.change(true, {2}, 1);
  ring.show();
  ring.run({2});
  CHECK(ring.member(2).epoch_start() == 0);
  CHECK(ring.proposed(Kind::kElect, 2));
}

TEST_CASE("GM15: a silent member is demoted first, since it may have applied more") {
  DirectRing ring(3, 0);
  ring.append(1);
  ring.run({1, 3});
  ring.drop(1, 2);
  ring.change(true, {2, 3}, 2);
  ring.show();
  ring.pass(2, 1990);
  CHECK(ring.proposals.empty());
  ring.pass(2, 10);
  CHECK(ring.proposed(Kind::kDemote, 3));
  CHECK(ring.member(2).epoch_start() == 0);
  ring.drop(2, 3);
  ring.change(false, {2, 3}, 1);
  ring.show();
  ring.settle({2, 3});
  CHECK(ring.member(2).committed() == 2);
  CHECK(ring.place(3).divergences.size() + ring.place(3).restarts.size() == 1);
  CHECK_FALSE(ring.proposed(Kind::kAdmit, 3));
}

TEST_CASE("GM15: the previous master's answer is enough") {
  DirectRing ring(3, 1);
  commit_without_second(ring, {1, 3});
  ring.change(true, {2, 1, 3}, 3);
  ring.show();
  ring.run({1, 2});
  CHECK(ring.member(2).committed() == 3);
}

TEST_CASE("GM15: a master steps down for a member whose entries it cannot get") {
  DirectRing ring(3, 1);
  ring.member(3).set_keep_bytes(0);
  commit_without_second(ring, {1, 3});
  ring.append(1);
  ring.run({1, 3});
  ring.drop(1, 2);
  ring.change(true, {2, 3}, 2);
  ring.show();
  ring.run({2, 3});
  CHECK(ring.member(2).epoch_start() == 0);
  CHECK(ring.proposed(Kind::kStepDown, 3));
}

}  // namespace gm15_takeover
