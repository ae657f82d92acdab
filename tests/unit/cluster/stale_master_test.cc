// MR17: which reports of former replicas record a loss, and which withdraw it.
#include <doctest/doctest.h>

#include "cluster/metadata/records.pb.h"
#include "cluster/metadata/records_codec.h"
#include "cluster/metadata/views/former_replicas.h"
#include "tests/unit/cluster/quorum_group_fixture.h"

namespace ringtail::cluster::metadata::stale_master_test {
namespace {

using namespace quorum_group_fixture;

// A is the only in-sync replica. B has every confirmed message, C is outdated, and both are down.
struct SoleMaster : QuorumGroup {
  SoleMaster() {
    lose_third();
    REQUIRE(ask(ViewChangeKind::kLowerSlack, kA));
    crash(kB);
    rules().confirm_lead(view);
  }
  void stop(NodeId id) {
    set_node(id, false);
    NodeRecord record = *nodes[id].record;
    record.stopped = 1;
    nodes[id].record = std::make_shared<NodeRecord>(record);
    if (rules().end_membership(view, id)) rules().fail_over(queue, view);
  }
  void elect_alone(std::uint64_t length) {
    view.revision += 10;
    restart(kA);
    offer(kA, length);
    REQUIRE_FALSE(view.elects);
    view.revision += 10;
  }
  void restart_master(std::uint64_t length) {
    crash(kA);
    elect_alone(length);
  }
  // As the replica's reporter does.
  void report(NodeId id, std::uint64_t length, bool has_messages = true) {
    if (!nodes[id].record->up) restart(id);
    const FormerReplica& replica = *view.former_on(id);
    const bool ahead =
        replica.comparison.pending() && length > replica.comparison.shared_below() && has_messages;
    REQUIRE(ask(ahead ? ViewChangeKind::kAhead : ViewChangeKind::kReport, id, length));
    rules().fail_over(queue, view);
    if (view.elects) offer(id, length);
  }
};

TEST_CASE_FIXTURE(SoleMaster, "stale master: a complete replica answers for an outdated one") {
  restart_master(29);
  SUBCASE("that reports later") {
    report(kB, 78);
    report(kC, 78);
  }
  SUBCASE("that has reported before") {
    report(kC, 78);
    REQUIRE(view.has_unacknowledged_loss());
    report(kB, 78);
  }
  CHECK(master() == kB);
  CHECK(view.loss.epoch() == 0);
}

TEST_CASE_FIXTURE(SoleMaster, "stale master: a complete replica that is empty answers too") {
  restart_master(29);
  report(kB, 78, false);
  report(kC, 60);
  CHECK(master() == kA);
  CHECK(view.loss.epoch() == 0);
}

TEST_CASE_FIXTURE(SoleMaster, "stale master: the loss stands if the outdated replica is longest") {
  restart_master(29);
  SUBCASE("and reports last") {
    report(kB, 50);
    report(kC, 78);
  }
  SUBCASE("and reports first") {
    report(kC, 78);
    report(kB, 50);
  }
  CHECK(view.has_unacknowledged_loss());
  CHECK(view.fault_on(kC) == ReplicaFault::kSuperseded);
}

TEST_CASE_FIXTURE(SoleMaster, "stale master: a replica of its history answers for nothing") {
  restart_master(29);
  // B is rebuilt from the stale master, and leaves again.
  forget_former(view, kB);
  view.former.push_back({.node = kB, .joined = 1, .left = view.revision});
  restart_master(29);
  SUBCASE("before the outdated one reports") {
    report(kB, 80);
    report(kC, 78);
  }
  SUBCASE("or afterwards") {
    report(kC, 78);
    report(kB, 80);
  }
  CHECK(view.has_unacknowledged_loss());
}

TEST_CASE_FIXTURE(SoleMaster, "stale master: a replica of its history is distrusted with it") {
  restart_master(29);
  forget_former(view, kC);
  view.former.push_back({.node = kC, .joined = 1, .left = view.revision});
  report(kB, 78);
  CHECK(view.fault_on(kC) == ReplicaFault::kDamaged);
}

TEST_CASE_FIXTURE(SoleMaster, "stale master: only its own loss is withdrawn") {
  restart_master(29);
  SUBCASE("not an earlier one") {
    record_loss(view, 1, runtime::kSupportedLevel);
    report(kC, 78);
  }
  SUBCASE("not a later one") {
    report(kC, 78);
    record_loss(view, 1, runtime::kSupportedLevel);
  }
  report(kB, 78);
  CHECK(view.loss.epoch() == 1);
  CHECK(view.has_unacknowledged_loss());
}

TEST_CASE_FIXTURE(SoleMaster, "stale master: a withdrawal leaves an acknowledged loss in place") {
  restart_master(29);
  record_loss(view, 1, runtime::kSupportedLevel);
  SUBCASE("that was acknowledged before the report") {
    REQUIRE(rules().acknowledge_loss(view));
    report(kC, 78);
    REQUIRE(view.has_unacknowledged_loss());
  }
  SUBCASE("or together with it") {
    report(kC, 78);
    REQUIRE(rules().acknowledge_loss(view));
  }
  REQUIRE(view.loss.epoch() > 1);
  report(kB, 78);
  CHECK(view.loss.epoch() == 1);
  CHECK(view.loss.acknowledged());
}

TEST_CASE("an undone promotion restores an acknowledged loss only from the level that stores it") {
  for (const auto level : {runtime::kLossProtectionLevel, runtime::kMajorityConfirmLevel}) {
    const bool stores = level == runtime::kMajorityConfirmLevel;
    QueueView view;
    record_loss(view, 2, level);
    view.loss.acknowledge(level);
    record_loss(view, 3, level);
    CHECK(view.loss.earlier().acknowledged == stores);
    withdraw_loss(view);
    CHECK(view.loss.epoch() == (stores ? 2 : 0));
    CHECK(view.loss.acknowledged() == stores);
  }
}

TEST_CASE_FIXTURE(SoleMaster,
                  "stale master: what a replica received while it joined may be ahead") {
  REQUIRE(outdate_formers(view));
  report(kC, 40);
  SUBCASE("of a master that crashed") {
    restart_master(45);
    report(kC, 51);
    CHECK(view.loss.epoch() == 0);
  }
  SUBCASE("but what it had before may not") {
    restart_master(39);
    report(kC, 51);
    CHECK(view.has_unacknowledged_loss());
  }
  SUBCASE("nor of a master that stopped in order") {
    stop(kA);
    elect_alone(45);
    report(kC, 51);
    CHECK(view.has_unacknowledged_loss());
  }
}

TEST_CASE_FIXTURE(SoleMaster, "stale master: a snapshot keeps the state of the comparison") {
  restart_master(29);
  record_loss(view, 1, runtime::kSupportedLevel);
  REQUIRE(rules().acknowledge_loss(view));
  report(kC, 78);
  queue.view = std::make_shared<QueueView>(view);
  wire::Queue stored;
  encode(queue, stored);
  CHECK(*decode(stored).view == view);
}

TEST_CASE("stale master: the stored form of the comparison's state does not change") {
  // A FormerReplica with node 2 and the fields 10 to 13, then the view's fields 15 and 22.
  const std::string bytes = "\x4a\x0a\x08\x02\x50\x05\x58\x06\x60\x07\x68\x08\x78\x03\xb0\x01\x01";
  wire::Queue stored;
  REQUIRE(stored.mutable_view()->ParseFromString(bytes));
  stored.mutable_view()->add_members();
  const QueueRecord queue = decode(stored);
  REQUIRE(queue.view != nullptr);
  const MasterComparison comparison(
      {.unchecked_since = 6, .settled_length = 7, .refutes_loss_at = 8});
  const FormerReplica expected{.node = NodeId{2}, .common_below = 5, .comparison = comparison};
  CHECK(queue.view->former == std::vector{expected});
  CHECK(queue.view->loss.earlier().epoch == 3);
  CHECK(queue.view->loss.earlier().acknowledged);
}

TEST_CASE_FIXTURE(SoleMaster, "stale master: of two equally long replicas the last master wins") {
  view.revision += 10;
  stop(kA);
  view.revision += 10;
  restart(kC);
  restart(kB);
  REQUIRE(master() == kB);
  restart(kA);
  offer(kB, 29);
  offer(kA, 29);
  REQUIRE_FALSE(view.elects);
  CHECK(master() == kA);
}

}  // namespace
}  // namespace ringtail::cluster::metadata::stale_master_test
