// The slack of a direct view, and the elections that follow from it.
#include <doctest/doctest.h>

#include "cluster/metadata/views/former_replicas.h"
#include "tests/unit/cluster/quorum_group_fixture.h"

namespace ringtail::cluster::metadata::commit_rules_test {
namespace {

using namespace quorum_group_fixture;

TEST_CASE_FIXTURE(QuorumGroup, "commit rules: a former replica is outdated only with the slack") {
  REQUIRE(view.rule.slack == 1);
  lose_third();
  CHECK_FALSE(ask(ViewChangeKind::kOutdate, kA));
  CHECK(view.electors().size() == 3);
  ChangeView late = request(ViewChangeKind::kLowerSlack, kA);
  --late.revision;
  CHECK_FALSE(rules().take_replica_state(view, *replica_event_of(late)));
  CHECK(ask(ViewChangeKind::kLowerSlack, kA));
  CHECK(view.rule.slack == 0);
  CHECK(view.fault_on(kC) == ReplicaFault::kOutdated);
}

TEST_CASE_FIXTURE(QuorumGroup, "commit rules: a start lowers the slack only for its own revision") {
  lose_third();
  const ChangeView start = request(ViewChangeKind::kStartAndLowerSlack, kA, 10);
  bool is_late = false;
  SUBCASE("the view is the same") {}
  SUBCASE("the view has changed") {
    is_late = true;
    ++view.revision;
  }
  CHECK(rules().take_replica_state(view, *replica_event_of(start)));
  CHECK(view.started_epoch == view.epoch);
  CHECK(view.former_on(kC)->common_below == 10);
  CHECK(view.rule.slack == (is_late ? 1 : 0));
  CHECK(view.fault_on(kC) == (is_late ? ReplicaFault::kNone : ReplicaFault::kOutdated));
}

TEST_CASE_FIXTURE(QuorumGroup, "commit rules: a returning replica keeps its files and adds slack") {
  lose_third();
  REQUIRE(ask(ViewChangeKind::kLowerSlack, kA));
  restart(kC);
  view.revision = 9;
  rules().take_step(queue, view, {PlacementStepKind::kJoin, kC}, false);
  CHECK(view.member_on(kC)->joined == 1);
  REQUIRE(rules().change_member(queue, view, request(ViewChangeKind::kAdmit, kC)));
  CHECK(view.rule.slack == 1);
}

TEST_CASE_FIXTURE(QuorumGroup, "commit rules: a replica leaves only when the others have all") {
  const PlacementStep leave{PlacementStepKind::kLeave, kC};
  queue.view = std::make_shared<QueueView>(view);
  view = rules().with_commit_rule(queue, leave).value();
  CHECK(view.rule.usable_slack(3) == 0);
  CHECK_FALSE(ViewRules::may_take(view, leave));
  REQUIRE(ask(ViewChangeKind::kLowerSlack, kA));
  CHECK(ViewRules::may_take(view, leave));
}

TEST_CASE_FIXTURE(QuorumGroup, "commit rules: one elector of three does not lead") {
  crash(kB);
  crash(kA);
  CHECK(view.vacant());
  CHECK(view.member_on(kC)->ended);
  CHECK_FALSE(view.needs_promotion());
  restart(kB);
  REQUIRE(view.elects);
  const NodeId leader = master();
  const NodeId other = leader == kB ? kC : kB;
  offer(leader, 5);
  SUBCASE("two do, and the absent one is compared later") {
    offer(other, 7);
    end_election();
    CHECK(master() == other);
    CHECK(view.elected_epoch == view.epoch);
    CHECK(view.former_on(kA)->comparison.pending());
  }
  SUBCASE("nor if the second fails during the election") {
    crash(other);
    end_election();
    CHECK(view.vacant());
  }
}

TEST_CASE_FIXTURE(QuorumGroup, "commit rules: a damaged replica does not hold the election") {
  for (const NodeId id : {kC, kB, kA}) crash(id);
  const NodeId damaged = master();
  for (FormerReplica& replica : view.former) {
    if (replica.node == damaged) replica.fault = ReplicaFault::kDamaged;
  }
  for (const NodeId id : {kA, kB, kC}) restart(id);
  REQUIRE_FALSE(view.vacant());
  CHECK(master() != damaged);
}

TEST_CASE_FIXTURE(QuorumGroup, "commit rules: former replicas lead if they are a majority") {
  lose_third();
  REQUIRE(ask(ViewChangeKind::kLowerSlack, kA));
  crash(kB);
  rules().confirm_lead(view);
  crash(kA);
  restart(kB);
  CHECK(view.vacant());
  restart(kC);
  CHECK(view.elects);
  CHECK(master() == kB);
}

TEST_CASE_FIXTURE(QuorumGroup, "commit rules: an election passes on where the winner diverges") {
  lose_third();
  REQUIRE(ask(ViewChangeKind::kStart, kA, 10));
  crash(kB);
  crash(kA);
  for (const NodeId id : {kA, kB, kC}) restart(id);
  offer(kA, 12);
  offer(kB, 12);
  offer(kC, 15);
  REQUIRE(master() == kC);
  REQUIRE(ask(ViewChangeKind::kStart, kC, 15));
  CHECK(view.former_on(kA)->common_below == 10);
}

}  // namespace
}  // namespace ringtail::cluster::metadata::commit_rules_test
