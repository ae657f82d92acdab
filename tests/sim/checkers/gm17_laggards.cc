// GM17: a member that keeps faster ones waiting is demoted, or hands over if it is the master.
#include <doctest/doctest.h>

#include "tests/sim/direct_ring.h"

namespace gm17_laggards {

using namespace ringtail::sim;
using Kind = DirectRing::Kind;
using Cause = ringtail::gm::MemberLag::Cause;

// Entries follow each other for `ms`. The `slow` members take 50 ms to write each, and the others
// 2 ms.
void publish(DirectRing& ring, const DirectRing::Numbers& slow, std::uint64_t ms) {
  for (const std::uint64_t end_ms = ring.now_ms + ms; ring.now_ms < end_ms;) {
    ring.append(1);
    ring.run(ring.all);
    ring.pass(1, 2);
    for (const std::uint32_t number : ring.all) {
      if (std::find(slow.begin(), slow.end(), number) == slow.end()) ring.store(number);
    }
    ring.run(ring.all);
    ring.pass(1, 48);
    ring.settle(ring.all);
  }
}

TEST_CASE("GM17: a mirror with a slow disk is demoted within 200 ms") {
  DirectRing ring(3, 0);
  publish(ring, {3}, 100);
  CHECK(ring.proposals.empty());
  publish(ring, {3}, 50);
  CHECK(ring.proposed(Kind::kDemote, 3));
  CHECK(ring.proposals.size() == 1);
  const auto lag = ring.member(1).lag(ring.now_ms);
  REQUIRE(lag.size() == 3);
  CHECK(lag[1].cause == Cause::kNone);
  CHECK(lag[2].cause == Cause::kDisk);
  CHECK(lag[2].delay_ms == 50);
}

TEST_CASE("GM17: a frozen mirror is demoted, and shown with what it lacks") {
  DirectRing ring(3, 0);
  ring.append(1);
  ring.settle({1, 2});
  ring.pass(1, 130);
  CHECK(ring.proposed(Kind::kDemote, 3));
  CHECK(ring.member(1).lag(ring.now_ms).at(2).cause == Cause::kNetwork);
  ring.pass(1, 1000);
  CHECK(ring.member(1).lag(ring.now_ms).at(2).cause == Cause::kUnresponsive);
  CHECK(ring.member(1).lag(ring.now_ms).at(2).bytes == 1);
}

TEST_CASE("GM17: nothing moves") {
  DirectRing ring(3, 0);
  DirectRing::Numbers slow = {3};
  SUBCASE("when all are slow") { slow = ring.all; }
  SUBCASE("when both mirrors are") { slow = {2, 3}; }
  SUBCASE("when the minimum needs the slow mirror") { ring.view.rule.min_in_sync = 3; }
  SUBCASE("when confirms do not wait for it") { ring.view.rule = {true, 1, 1, 2}; }
  ring.change(false, ring.all, 3);
  ring.show();
  publish(ring, slow, 2000);
  CHECK(ring.proposals.empty());
}

TEST_CASE("GM17: a pause of the master is not blamed on a mirror") {
  DirectRing ring(3, 0);
  ring.append(1);
  ring.settle({1, 2});
  ring.now_ms += 1500;
  ring.turn(1);
  CHECK(ring.proposals.empty());
}

TEST_CASE("GM17: a master with a slow disk hands over, but not for one short stall") {
  DirectRing ring(3, 0);
  ring.append(1);
  ring.run(ring.all);
  ring.store(2);
  ring.store(3);
  ring.run(ring.all);
  ring.pass(1, 500);
  ring.settle(ring.all);
  for (int count = 0; count < 10; ++count) {
    ring.append(1);
    ring.settle(ring.all);
  }
  CHECK(ring.proposals.empty());
  publish(ring, {1}, 2000);
  CHECK(ring.proposals.empty());
  publish(ring, {1}, 1200);
  CHECK(ring.proposed(Kind::kHandOver, 2));
}

TEST_CASE("GM17: a demoted mirror returns when it has kept up, each time after longer") {
  DirectRing ring(3, 0);
  for (const std::uint64_t hold_ms : {1000U, 2000U, 4000U}) {
    ring.change(false, ring.all, 2);
    ring.show();
    publish(ring, {3}, 5000);
    publish(ring, {}, hold_ms - 100);
    CHECK_FALSE(ring.proposed(Kind::kAdmit, 3));
    publish(ring, {}, 200);
    CHECK(ring.proposed(Kind::kAdmit, 3));
    ring.change(false, ring.all, 3);
    ring.show();
  }
  CHECK(ring.place(3).restarts.empty());
}

TEST_CASE("GM17: a master that reaches no mirror hands over instead of demoting them") {
  DirectRing ring(3, 1);
  ring.append(1);
  ring.turn(1);
  ring.pass(1, 5000);
  CHECK(ring.proposed(Kind::kHandOver, 3));
  CHECK(ring.proposals.size() == 1);
}

TEST_CASE("GM17: mirrors are not silent while an entry is on its way over slow links") {
  DirectRing ring(3, 1);
  ring.append(1);
  ring.links_busy_until_ms = ring.now_ms + 60'000;
  ring.pass(1, 64'000);
  CHECK(ring.proposals.empty());
  ring.pass(1, 2000);
  CHECK(ring.proposed(Kind::kHandOver, 3));
}

}  // namespace gm17_laggards
