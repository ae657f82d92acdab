#include "cluster/metadata/views/view_invariants.h"

#include <doctest/doctest.h>

#include <utility>

#include "broker/runtime/check.h"
#include "tests/unit/cluster/quorum_group_fixture.h"
#include "tests/unit/cluster/views_fixture.h"

namespace ringtail::cluster::metadata::view_invariants_test {
namespace {

using namespace quorum_group_fixture;

// A and B are in sync with a slack of 1, C is a former replica, and epoch 1 had a loss.
struct Transition : QuorumGroup {
  Transition() {
    lose_third();
    view.epoch = 3;
    view.loss.record(1, runtime::kSupportedLevel);
  }
  std::string verdict(void (*change)(QueueView&)) const {
    QueueView next = view;
    ++next.revision;
    change(next);
    const char* const broken = check_transition(view, next);
    return broken == nullptr ? "" : broken;
  }
};

TEST_CASE_FIXTURE(Transition, "view invariants: a malformed view is named") {
  CHECK(verdict([](QueueView&) {}).empty());
  CHECK(verdict([](QueueView& next) { next.members.clear(); }) == "the view has no member");
  CHECK(verdict([](QueueView& next) { next.members[1].node = kA; }) == "a node has two members");
  CHECK(verdict([](QueueView& next) { next.members[0].in_sync = false; }) ==
        "an in-sync member follows a joining one");
  CHECK(verdict([](QueueView& next) { next.members[1] = {kB, 1, {}, 1, false, true}; }) ==
        "a joining member is kept after it has ended");
  CHECK(verdict([](QueueView& next) { next.former.push_back({kC}); }) ==
        "a node has two former replicas");
  CHECK(verdict([](QueueView& next) {
          next.former[0] = {.node = kA, .fault = ReplicaFault::kDamaged};
        }) == "the master has a fault");
  CHECK(verdict([](QueueView& next) { next.rule.direct = false; }) ==
        "a view that is not direct has slack");
}

TEST_CASE_FIXTURE(Transition, "view invariants: a forbidden change is named") {
  CHECK(verdict([](QueueView& next) { --next.revision; }) == "the revision is not the next one");
  CHECK(verdict([](QueueView& next) { --next.epoch; }) == "the epoch has fallen");
  CHECK(verdict([](QueueView& next) { std::swap(next.members[0], next.members[1]); }) ==
        "a new master has no new epoch");
  CHECK(verdict([](QueueView& next) { ++next.members[0].life; }) ==
        "a new master has no new epoch");
  CHECK(verdict([](QueueView& next) { next.rule = {}; }) == "the view is no longer direct");
  CHECK(verdict([](QueueView& next) { next.rule.slack = 0; }) ==
        "the slack has fallen without a cause");
  CHECK(verdict([](QueueView& next) { next.loss = {}; }) ==
        "a loss report has gone without a withdrawal");
  view.former[0].fault = ReplicaFault::kOutdated;
  CHECK(verdict([](QueueView& next) { next.rule.slack = 0; }).empty());
  CHECK(verdict([](QueueView& next) { next.former[0].fault = ReplicaFault::kNone; }) ==
        "a replica's fault is cleared without a loss report");
}

TEST_CASE("view invariants: in production the store counts a failure and continues") {
  Cluster cluster(3);
  cluster.declare("q", mirrors_all());
  auto queue = std::make_shared<QueueRecord>(*cluster.queue());
  auto view = std::make_shared<QueueView>(*queue->view);
  view->rule.slack = 1;
  queue->view = view;
  SavedState saved = cluster.store.save();
  saved.queues = {queue};
  cluster.store.restore(saved);

  const std::uint64_t before = broken_view_invariants();
  const bool debug_checks = std::exchange(runtime::debug_checks_enabled, false);
  cluster.down(1);
  runtime::debug_checks_enabled = debug_checks;
  CHECK(broken_view_invariants() == before + 1);
  CHECK(cluster.view() == "2: b1 a1! c1");
}

}  // namespace
}  // namespace ringtail::cluster::metadata::view_invariants_test
