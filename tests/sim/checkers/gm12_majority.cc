// GM12: an entry commits, and is kept, when all in-sync members but the slack have it.
#include <doctest/doctest.h>

#include "tests/sim/direct_ring.h"

namespace gm12_majority {

using namespace ringtail::sim;

TEST_CASE("GM12: two of three commit an entry, and any two disks keep it") {
  DirectRing ring(3, 1);
  ring.append(1);
  ring.run({1});
  CHECK(ring.member(1).committed() == 1);
  ring.run({1, 3});
  CHECK(ring.member(1).committed() == 2);
  ring.store(3);
  ring.run({1, 3});
  CHECK(ring.member(1).kept() == 1);
  ring.run({1, 2, 3});
  ring.store(2);
  ring.run({1, 2, 3});
  CHECK(ring.member(1).kept() == 2);
  CHECK(ring.member(1).kept_by_all() == 1);
}

TEST_CASE("GM12: a master whose journal is congested waits for its own disk") {
  DirectRing ring(3, 1);
  ring.member(1).hold(true);
  ring.append(1);
  ring.run(ring.all);
  ring.store(2);
  ring.store(3);
  ring.run(ring.all);
  CHECK(ring.member(1).kept() == 1);
  ring.settle(ring.all);
  CHECK(ring.member(1).kept() == 2);
}

TEST_CASE("GM12: two members must both have an entry, whatever slack the view still has") {
  DirectRing ring(3, 1);
  ring.change(false, {1, 2}, 2);
  ring.show();
  ring.append(1);
  ring.run({1});
  CHECK(ring.member(1).committed() == 1);
  ring.run({1, 2});
  CHECK(ring.member(1).committed() == 2);
}

TEST_CASE("GM12: commit and takeover quorums overlap for every size and limit") {
  for (std::uint32_t members = 1; members <= 9; ++members) {
    for (std::uint32_t slack = 0; slack <= 9; ++slack) {
      const ringtail::gm::CommitRule rule{true, slack, 9, slack % 4};
      const std::uint32_t commit_quorum = members - rule.usable_slack(members);
      CHECK(commit_quorum + (rule.slack + 1) > members);
      CHECK(2 * commit_quorum > members);
      CHECK(commit_quorum >= std::min(members, rule.min_in_sync));
    }
  }
}

}  // namespace gm12_majority
