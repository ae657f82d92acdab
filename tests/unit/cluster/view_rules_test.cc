// The rules for the views of mirrored queues, applied without a store.
#include "cluster/metadata/views/view_rules.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

namespace view_rules_test {

using namespace ringtail;
using namespace ringtail::cluster::metadata;

constexpr NodeId kFirst{1};
constexpr NodeId kSecond{2};
constexpr NodeId kThird{3};

// A durable queue with an in-sync replica on each of three nodes, led by the first.
struct ThreeReplicas {
  ThreeReplicas() {
    queue.durable = true;
    queue.options.mirrors = Mirrors{};
    for (const NodeId id : {kFirst, kSecond, kThird}) {
      set_node(id, 1, true);
      view.members.push_back({id, 1, ShardId{0}, 1, true, false});
    }
  }

  void set_node(NodeId id, Life life, bool up, NodeUse use = NodeUse::kOpen) {
    nodes[id].record = std::make_shared<const NodeRecord>(
        NodeRecord{.id = id, .shards = 1, .life = life, .up = up, .use = use});
    nodes[id].queues_of_shard.assign(1, 0);
  }

  ViewRules rules() { return {nodes, level, last_mark}; }

  // False: the queue does not survive.
  bool crash(NodeId id) {
    set_node(id, 1, false);
    REQUIRE(rules().end_membership(view, id));
    return rules().fail_over(queue, view);
  }

  ChangeView request(ViewChangeKind kind, NodeId id) const {
    ChangeView command{};
    command.revision = view.revision;
    command.kind = kind;
    command.node = id;
    command.life = nodes.at(id).record->life;
    return command;
  }

  NodeId master() const { return view.members.front().node; }

  NodeTable nodes;
  runtime::FeatureLevel level = runtime::kSupportedLevel;
  std::uint64_t last_mark = 0;
  QueueRecord queue = {};
  QueueView view = {};
};

TEST_CASE("view rules: the next in-sync member leads, and the old master stays until it confirms") {
  ThreeReplicas replicas;
  REQUIRE(replicas.crash(kFirst));
  CHECK(replicas.master() == kSecond);
  CHECK(replicas.view.epoch == 2);
  CHECK_FALSE(replicas.view.led());
  CHECK(ViewRules::awaits_lead(replicas.view, replicas.last_mark));
  CHECK_FALSE(ViewRules::awaits_lead(replicas.view, replicas.last_mark - 1));

  CHECK(replicas.rules().confirm_lead(replicas.view) == std::vector<NodeId>{kFirst});
  CHECK(replicas.view.led());
  CHECK(replicas.view.member_on(kFirst) == nullptr);
  CHECK(replicas.view.former_on(kFirst) != nullptr);
}

TEST_CASE("view rules: the base feature level records no former replicas") {
  ThreeReplicas replicas;
  replicas.level = runtime::kBaseLevel;
  REQUIRE(replicas.crash(kFirst));
  CHECK(replicas.rules().confirm_lead(replicas.view) == std::vector<NodeId>{kFirst});
  CHECK(replicas.view.former.empty());
}

TEST_CASE("view rules: a drained node leads only if no other can") {
  ThreeReplicas replicas;
  replicas.set_node(kSecond, 1, true, NodeUse::kDrained);
  CHECK(replicas.rules().transfer(replicas.view, kSecond) == Outcome::kNoNode);
  REQUIRE(replicas.crash(kFirst));
  CHECK(replicas.master() == kThird);
  REQUIRE(replicas.crash(kThird));
  CHECK(replicas.master() == kSecond);
}

TEST_CASE("view rules: only a durable queue outlives its last replica") {
  for (const bool durable : {false, true}) {
    ThreeReplicas replicas;
    replicas.queue.durable = durable;
    REQUIRE(replicas.crash(kFirst));
    REQUIRE(replicas.crash(kSecond));
    CHECK(replicas.crash(kThird) == durable);
    CHECK(replicas.view.vacant());
  }
}

TEST_CASE("view rules: after a full outage the longest replica wins the election") {
  ThreeReplicas replicas;
  for (const NodeId id : {kThird, kSecond, kFirst}) REQUIRE(replicas.crash(id));
  for (const NodeId id : {kFirst, kSecond, kThird}) replicas.set_node(id, 2, true);
  replicas.rules().fill_vacancy(replicas.view, true);
  for (const NodeId id : {kFirst, kSecond, kThird}) {
    CHECK(replicas.view.elects);
    CHECK(replicas.master() == kFirst);
    ChangeView offer = replicas.request(ViewChangeKind::kOffer, id);
    offer.length = id == kSecond ? 9 : 5;
    REQUIRE(replicas.rules().take_offer(replicas.view, offer));
  }
  CHECK_FALSE(replicas.view.elects);
  CHECK(replicas.master() == kSecond);
  CHECK(replicas.view.members.front().life == 2);
}

TEST_CASE("view rules: an eviction needs the current revision and never removes the master") {
  ThreeReplicas replicas;
  const QueueView before = replicas.view;
  const auto change = [&replicas](const ChangeView& command) {
    return replicas.rules().change_member(replicas.queue, replicas.view, command);
  };
  ChangeView outdated = replicas.request(ViewChangeKind::kEvict, kSecond);
  --outdated.revision;
  CHECK_FALSE(change(outdated));
  CHECK_FALSE(change(replicas.request(ViewChangeKind::kEvict, kFirst)));
  CHECK(replicas.view == before);

  REQUIRE(change(replicas.request(ViewChangeKind::kEvict, kSecond)));
  const QueueMember& evicted = replicas.view.members.back();
  CHECK(evicted.node == kSecond);
  CHECK_FALSE(evicted.in_sync);
  CHECK(evicted.joined == before.revision + 1);
}

TEST_CASE("view rules: promoting a joining member records a loss that must be acknowledged") {
  ThreeReplicas replicas;
  replicas.view.members[1].in_sync = false;
  replicas.view.members[2].in_sync = false;
  REQUIRE(replicas.crash(kFirst));
  REQUIRE(replicas.view.vacant());

  std::optional<NodeId> chosen = kSecond;
  REQUIRE(replicas.rules().promote(replicas.view, chosen) == Outcome::kDone);
  CHECK(replicas.master() == kSecond);
  CHECK(replicas.view.loss.epoch() == replicas.view.epoch);
  CHECK_FALSE(replicas.rules().may_unmirror(replicas.view));
  CHECK(replicas.rules().acknowledge_loss(replicas.view));
  CHECK(replicas.rules().may_unmirror(replicas.view));
}

// Its node may have set aside the files of the superseded replica.
TEST_CASE("view rules: an operator's promotion stands if the promoted node crashes at once") {
  ThreeReplicas replicas;
  replicas.view.members[1].in_sync = false;
  replicas.view.members[2].in_sync = false;
  REQUIRE(replicas.crash(kFirst));
  std::optional<NodeId> chosen = kSecond;
  REQUIRE(replicas.rules().promote(replicas.view, chosen) == Outcome::kDone);
  ++replicas.view.revision;

  REQUIRE(replicas.crash(kSecond));
  CHECK(replicas.view.has_unacknowledged_loss());
  CHECK(replicas.view.electors() == std::vector{kSecond});
  CHECK_FALSE(replicas.view.needs_promotion());
}

TEST_CASE("view rules: an unsynchronised promotion is undone only if no elector may lag") {
  for (const std::uint32_t slack : {0U, 1U}) {
    CAPTURE(slack);
    ThreeReplicas replicas;
    replicas.queue.options.mirrors->promote_unsynced_on_failure = true;
    replicas.view.rule = {.direct = true, .slack = slack};
    replicas.view.members[2].in_sync = false;
    REQUIRE(replicas.crash(kSecond));
    REQUIRE(replicas.crash(kFirst));
    REQUIRE(replicas.rules().change_member(replicas.queue, replicas.view,
                                           replicas.request(ViewChangeKind::kLead, kThird)));
    ++replicas.view.revision;

    REQUIRE(replicas.crash(kThird));
    CHECK(replicas.view.has_unacknowledged_loss() == (slack > 0));
    CHECK(replicas.view.electors() ==
          (slack > 0 ? std::vector{kThird} : std::vector{kFirst, kSecond}));
  }
}

}  // namespace view_rules_test
