// Forgetting nodes, acknowledging losses, and decommissioning a node that crashes.
#include "cluster/metadata/placement/node_removal.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>

#include "tests/unit/cluster/views_fixture.h"

namespace node_removal_test {

using namespace ringtail;
using namespace ringtail::cluster::metadata;

namespace {

struct LevelledCluster : Cluster {
  explicit LevelledCluster(std::uint32_t count,
                           runtime::FeatureLevel level = runtime::kLossProtectionLevel)
      : Cluster(count) {
    store.apply(EnableFeatureLevel{level});
  }
  // Through the codec, as the log carries it.
  Outcome propose(const Command& command) {
    const auto decoded = decode_proposal(encode(Proposal{NodeId{1}, 1, 1, 1, {command}}));
    REQUIRE(decoded.ok());
    return store.apply(decoded.value().commands.at(0)).outcome;
  }
  Outcome forget(std::uint32_t node, bool force = false) {
    return propose(ForgetNode{NodeId{node}, force});
  }
  Outcome promote(std::optional<NodeId> node = {}) {
    return propose(PromoteReplica{"/", "q", queue()->qid, node});
  }
  Outcome acknowledge(std::uint64_t epoch) {
    return propose(AcknowledgeLoss{"/", "q", queue()->qid, epoch});
  }
  void restart_from_snapshot(LevelledCluster& other) const {
    other.store.restore(decode_state(encode(store.save())).value());
  }
  NodeRemoval removal(std::uint32_t node) const { return assess_removal(store, NodeId{node}); }
  const QueueView& state() const { return *queue()->view; }
  // Node a has the only in-sync replica of q and is down. All other nodes have a joining mirror.
  void strand() {
    declare("q", std::nullopt);
    policy({{"ha-mode", std::string("all")}});
    down(1);
  }
};

}  // namespace

TEST_CASE("forgetting the last complete replica needs force, and promotes nothing") {
  LevelledCluster c(3);
  c.strand();
  REQUIRE(c.view() == "1: a1! b1? c1?");
  CHECK(c.removal(1).needs_force);
  CHECK(c.forget(1) == Outcome::kInUse);
  CHECK(c.view() == "1: a1! b1? c1?");
  CHECK(c.forget(1, true) == Outcome::kDone);
  CHECK(c.view() == "1: b1? c1?");
  CHECK(c.state().vacant());
  CHECK(c.state().needs_promotion());
  CHECK(c.change(ViewChangeKind::kLead, 2) == Outcome::kUnchanged);
  CHECK(c.admit(3) == Outcome::kUnchanged);

  SUBCASE("an operator promotes") {
    CHECK(c.promote() == Outcome::kDone);
    CHECK(c.view() == "2: b1 c1?");
  }
  SUBCASE("the policy is changed to allow it") {
    c.policy({{"ha-mode", std::string("all")}, {"ha-promote-on-failure", std::string("always")}});
    CHECK(c.change(ViewChangeKind::kLead, 2) == Outcome::kUnchanged);
    c.policy({{"ha-mode", std::string("all")},
              {"ha-promote-on-failure", std::string("always")},
              {"ha-promote-on-shutdown", std::string("always")}});
    CHECK(c.change(ViewChangeKind::kLead, 2) == Outcome::kDone);
  }
  SUBCASE("the mirrors' nodes restart first") {
    for (const std::uint32_t node : {2U, 3U}) c.down(node);
    for (const std::uint32_t node : {2U, 3U}) c.up(node);
    CHECK(c.state().needs_promotion());
    CHECK(c.promote() == Outcome::kDone);
  }
  CHECK_FALSE(c.state().vacant());
  CHECK(c.state().has_unacknowledged_loss());
}

TEST_CASE("of two complete replicas that are down, only the first is forgotten without force") {
  LevelledCluster c(3);
  c.declare("q", mirrors_nodes({"a", "b"}));
  c.down(1);
  c.down(2);
  CHECK_FALSE(c.removal(1).needs_force);
  CHECK_FALSE(c.removal(2).needs_force);
  CHECK(c.forget(1) == Outcome::kDone);
  CHECK(c.forget(2) == Outcome::kInUse);
  CHECK(c.forget(2, true) == Outcome::kDone);
  CHECK(c.view() == "gone");
}

TEST_CASE("queues that want one replica are listed, and deleted without force") {
  LevelledCluster c(2);
  c.declare("plain", std::nullopt);
  c.declare("one", mirrors_exactly(1));
  c.declare("named", mirrors_nodes({"a"}));
  c.declare("safe", mirrors_all());
  c.down(1);
  CHECK(c.removal(1).queues.size() == 3);
  CHECK(c.removal(1).unmoved == 0);
  CHECK(c.forget(1) == Outcome::kDone);
  CHECK(c.store.queue_count("/") == 1);
}

TEST_CASE("an unmirrored queue that was being moved needs force") {
  LevelledCluster c(2);
  c.declare("q", std::nullopt);
  c.propose(DecommissionNode{NodeId{1}});
  c.down(1);
  CHECK(c.removal(1).unmoved == 1);
  CHECK(c.forget(1) == Outcome::kInUse);
}

TEST_CASE("the only node is reset without force") {
  LevelledCluster c(1);
  c.strand();
  CHECK_FALSE(c.removal(1).needs_force);
  CHECK(c.forget(1) == Outcome::kDone);
}

TEST_CASE("below the loss protection level the store forgets as earlier releases do") {
  LevelledCluster c(3, runtime::kLossProtectionLevel - 1);
  c.strand();
  CHECK(c.removal(1).needs_force);
  CHECK(c.removal(1).queues.at(0).effect == RemovalEffect::kPromotesUnsynchronised);
  CHECK(c.forget(1) == Outcome::kDone);
  CHECK(c.view() == "2: b1 c1?");
  CHECK(c.acknowledge(2) == Outcome::kUnchanged);
  c.propose(EnableFeatureLevel{runtime::kLossProtectionLevel});
  CHECK(c.state().has_unacknowledged_loss());
  CHECK(c.acknowledge(2) == Outcome::kDone);
}

TEST_CASE("the assessment predicts what forgetting does, after random histories at every level") {
  std::map<RemovalEffect, int> seen;
  for (std::uint32_t seed = 0; seed < 700; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    const auto below = [&random](std::uint32_t n) {
      return static_cast<std::uint32_t>(random() % n);
    };
    LevelledCluster c(4, seed % (runtime::kLossProtectionLevel + 1));
    c.declare("q", mirrors_exactly(2 + below(2)));
    for (int step = 0; step < 40 && c.queue() != nullptr; ++step) {
      const std::uint32_t node = 1 + below(4);
      const auto record = c.store.node(NodeId{node});
      if (record == nullptr) continue;
      const std::uint32_t action = below(8);
      if (record->up) {
        if (action < 3) c.down(node);
        if (action == 3) c.admit(node);
        if (action == 4) c.change(ViewChangeKind::kOutdate, node);
        if (action > 4) c.lead(node);
        continue;
      }
      if (action < 5) {
        c.up(node);
        continue;
      }
      const auto before = c.queue();
      const RemovalEffect effect = removal_effect(*before, NodeId{node}, c.store.feature_level());
      ++seen[effect];
      REQUIRE(c.forget(node, true) == Outcome::kDone);
      REQUIRE((c.queue() == nullptr) == (effect == RemovalEffect::kDeleted));
      if (c.queue() == nullptr) break;
      CHECK((c.state().loss.epoch() != before->view->loss.epoch()) ==
            (effect == RemovalEffect::kPromotesUnsynchronised));
      if (effect == RemovalEffect::kNeedsPromotion) CHECK(c.state().needs_promotion());
      if (!before->view->needs_promotion() && effect == RemovalEffect::kNone) {
        CHECK_FALSE(c.state().needs_promotion());
      }
    }
  }
  CHECK(seen.size() == 4);
}

TEST_CASE("an acknowledgement covers one loss and survives a snapshot") {
  LevelledCluster c(3);
  c.strand();
  c.promote(NodeId{2});
  c.lead(2);
  CHECK(c.acknowledge(1) == Outcome::kNoDestination);
  CHECK(c.acknowledge(2) == Outcome::kDone);
  CHECK(c.acknowledge(2) == Outcome::kUnchanged);
  LevelledCluster restored(0);
  c.restart_from_snapshot(restored);
  CHECK(restored.state().loss.epoch() == 2);
  CHECK_FALSE(restored.state().has_unacknowledged_loss());
  c.down(2);
  c.promote(NodeId{3});
  CHECK(c.state().has_unacknowledged_loss());
}

TEST_CASE("a promotion that is undone does not erase an earlier loss") {
  LevelledCluster c(3);
  c.strand();
  c.promote(NodeId{2});
  c.lead(2);
  c.policy({{"ha-mode", std::string("all")}, {"ha-promote-on-failure", std::string("always")}});
  c.down(2);
  REQUIRE(c.change(ViewChangeKind::kLead, 3) == Outcome::kDone);
  REQUIRE(c.state().loss.epoch() == 3);
  LevelledCluster restored(0);
  c.restart_from_snapshot(restored);
  restored.down(3);
  CHECK(restored.state().loss.epoch() == 2);
  CHECK(restored.state().has_unacknowledged_loss());
}

TEST_CASE("removing the mirroring policy does not erase a loss") {
  LevelledCluster c(2);
  c.policy({{"ha-mode", std::string("all")}});
  c.declare("q", std::nullopt);
  NodeUp forced = node_up(1, 99);
  forced.forced = true;
  c.down(2);
  c.propose(forced);
  c.offer(1, 1);
  c.lead(1);
  c.no_policy();
  REQUIRE(c.view() == "2: a2");
  CHECK(c.acknowledge(c.state().loss.epoch()) == Outcome::kDone);
  CHECK(c.view() == "on a");
}

TEST_CASE(
    "the replacement for a crashed node that is decommissioned does not wait for sync_queue") {
  LevelledCluster c(4);
  Mirrors manual = mirrors_exactly(2);
  manual.automatic_sync = false;
  c.declare("q", manual);
  SUBCASE("it crashes during the move, and so does the target") {
    c.propose(DecommissionNode{NodeId{2}});
    REQUIRE(c.view() == "1: a1 b1 c1?");
    c.down(2);
    c.down(3);
    c.lead(1);
    CHECK(c.view() == "1: a1 d1?");
    c.sync(true);
    c.up(3);
    CHECK(c.view() == "1: a1 d1~");
  }
  SUBCASE("it crashed before") {
    c.down(2);
    c.lead(1);
    REQUIRE(c.view() == "1: a1 c1~");
    c.propose(DecommissionNode{NodeId{2}});
    CHECK(c.view() == "1: a1 c1?");
  }
}

}  // namespace node_removal_test
