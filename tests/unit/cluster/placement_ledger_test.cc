// Grace periods and disk space in the placement of replicas.
#include "cluster/metadata/placement/placement_ledger.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "cluster/metadata/placement/absence_clock.h"
#include "cluster/metadata/placement/rebalance.h"
#include "tests/unit/cluster/views_fixture.h"

namespace placement_ledger_test {

using namespace ringtail;
using namespace ringtail::cluster::metadata;

namespace {

constexpr std::uint64_t kSize = 160;
constexpr std::uint64_t kNeeded = 170;

struct ReportingCluster : Cluster {
  explicit ReportingCluster(std::uint32_t count, std::uint64_t grace = 1000)
      : Cluster(count), grace_ms(grace) {
    store.apply(EnableFeatureLevel{runtime::kDeliverySafetyLevel});
    for (std::uint32_t id = 1; id <= count; ++id) room(id, 10'000);
  }
  // Through the log's encoding.
  void report(const ReportPlacement& command) {
    store.apply(
        decode_proposal(encode(Proposal{NodeId{1}, 1, 1, 1, {command}})).value().commands[0]);
  }
  void room(std::uint32_t id, std::uint64_t bytes, std::uint64_t copied = 0) {
    report({NodeId{id}, life(id), NodeCapacity{bytes, copied, grace_ms}});
  }
  void size(std::uint64_t bytes, const std::string& name = "q") {
    const NodeId home = queue(name)->home;
    report({home, life(home.value), {}, {{queue(name)->qid, bytes}}});
  }
  void overdue(std::uint32_t id, Life ended) {
    report({NodeId{1}, life(1), {}, {}, {{NodeId{id}, ended}}});
  }
  void lose(std::uint32_t id) {
    down(id);
    lead(1);
  }
  void quorum(const std::string& name = "q") {
    DeclareQueue command;
    command.record.vhost = "/";
    command.record.name = name;
    command.record.home = NodeId{1};
    command.record.durable = true;
    command.record.options.type = QueueType::kQuorum;
    store.apply(command);
    size(kSize, name);
  }
  Outcome resize(std::uint32_t id, bool add) {
    return store.apply(ResizeQuorum{"/", "q", queue()->qid, NodeId{id}, add}).outcome;
  }
  bool lacks_room(const std::string& name = "q") const {
    return store.ledger().queue(queue(name)->qid).lacks_room;
  }

  const std::uint64_t grace_ms;
};

void random_event(ReportingCluster& c, std::mt19937 random) {
  const auto id = static_cast<std::uint32_t>(2 + random() % 4);
  const std::string name = random() % 2 == 0 ? "q" : "r";
  switch (random() % 10) {
    case 0:
      c.down(id);
      break;
    case 1:
      c.up(id);
      break;
    case 2:
      c.overdue(id, c.life(id));
      break;
    case 3:
      c.room(id, random() % 4 * kNeeded, c.store.ledger().node(NodeId{id}).copied);
      break;
    case 4:
      c.size(random() % 4 * kSize, name);
      break;
    case 5:
      c.store.apply(DecommissionNode{NodeId{id}, 1, random() % 4 != 0});
      break;
    case 6:
      c.resize(id, random() % 2 == 0);
      break;
    default:
      c.lead(c.queue(name)->home.value);
      c.admit(id, name);
  }
}

}  // namespace

TEST_CASE("grace: an absent replica keeps its place and its files") {
  ReportingCluster c(4);
  SUBCASE("quorum") { c.quorum(); }
  SUBCASE("classic") { c.declare("q", mirrors_exactly(3)); }
  c.lose(3);
  CHECK(c.view() == "1: a1 b1");
  c.up(3);
  CHECK(c.view() == "1: a1 b1 c2?");
  CHECK(c.queue()->view->members.back().joined == 1);
  c.admit(3);
  c.lose(3);
  c.overdue(3, 1);
  CHECK(c.view() == "1: a1 b1");
}

TEST_CASE("grace: expiry, forgetting and decommissioning each end the wait") {
  ReportingCluster c(4);
  c.quorum();
  c.lose(3);
  SUBCASE("expiry") { c.overdue(3, 1); }
  SUBCASE("forget") { c.store.apply(ForgetNode{NodeId{3}}); }
  SUBCASE("decommission") { c.store.apply(DecommissionNode{NodeId{3}}); }
  CHECK(c.view() == "1: a1 b1 d1?");
}

TEST_CASE("grace: a returning replica displaces only an unfinished replacement") {
  for (const bool finished : {false, true}) {
    ReportingCluster c(4, 0);
    c.quorum();
    c.lose(3);
    CHECK(c.view() == "1: a1 b1 d1?");
    if (finished) c.admit(4);
    c.up(3);
    CHECK(c.view() == (finished ? "1: a1 b1 d1" : "1: a1 b1 c2?"));
  }
}

TEST_CASE("grace: a single copy waits only after a graceful stop") {
  for (const bool graceful : {false, true}) {
    ReportingCluster c(4);
    c.declare("q", mirrors_exactly(2));
    c.store.apply(NodeDown{NodeId{2}, 1, graceful});
    c.lead(1);
    CHECK(c.view() == (graceful ? "1: a1" : "1: a1 c1?"));
  }
}

TEST_CASE("grace: a queue that is not durable does not wait") {
  ReportingCluster c(4);
  c.declare("q", mirrors_exactly(3), 1, false);
  c.lose(3);
  CHECK(c.view() == "1: a1 b1 d1?");
}

TEST_CASE("grace: a queue below ha-min-in-sync does not wait") {
  ReportingCluster c(4);
  PolicyDefinition definition = {{"ha-mode", std::string("exactly")},
                                 {"ha-params", std::int64_t{3}}};
  c.policy(definition);
  c.declare("q", std::nullopt);
  c.lose(3);
  CHECK(c.view() == "1: a1 b1");
  definition["ha-min-in-sync"] = std::int64_t{3};
  c.policy(definition);
  CHECK(c.queue()->has_member_on(NodeId{4}));
}

TEST_CASE("grace: add_member and delete_member tell the absent member from a spare") {
  ReportingCluster c(5);
  c.quorum();
  c.lose(3);
  CHECK(c.resize(4, false) == Outcome::kUnchanged);
  CHECK(c.resize(5, true) == Outcome::kDone);
  c.admit(5);
  CHECK(c.resize(3, false) == Outcome::kDone);
  c.up(3);
  CHECK(c.view() == "1: a1 b1 e1");
}

TEST_CASE("grace: absences add up until the node has stayed for a whole period") {
  for (const std::uint64_t stay : {99U, 100U}) {
    AbsenceClock clock;
    CHECK_FALSE(clock.observe(false, 1000, 100));
    CHECK_FALSE(clock.observe(true, 1060, 100));
    CHECK_FALSE(clock.observe(false, 1060 + stay, 100));
    CHECK(clock.observe(false, 1100 + stay, 100) == (stay < 100));
    CHECK(clock.observe(false, 1160 + stay, 100));
  }
}

TEST_CASE("room: running copies count, and finished ones until the disk is measured") {
  ReportingCluster c(3, 0);
  c.quorum();
  c.quorum("r");
  c.up(4);
  c.room(4, 2 * kNeeded - 1);
  c.lose(3);
  CHECK(c.view() == "1: a1 b1 d1?");
  CHECK_FALSE(c.lacks_room());
  CHECK(c.view("r") == "1: a1 b1");
  c.admit(4);
  c.room(4, 2 * kNeeded - 1);
  CHECK(c.lacks_room("r"));
  SUBCASE("more room") { c.room(4, kNeeded, kNeeded); }
  SUBCASE("a shorter queue") { c.size(kSize / 2, "r"); }
  CHECK(c.view("r") == "1: a1 b1 d1?");
  CHECK_FALSE(c.lacks_room("r"));
}

TEST_CASE("room: a copy that exhausts the disk is given up, and not repeated as it was") {
  ReportingCluster c(4, 0);
  c.quorum();
  c.lose(3);
  c.room(4, 1);
  CHECK(c.view() == "1: a1 b1 d1?");
  c.room(4, 0);
  c.room(4, kNeeded);
  CHECK(c.view() == "1: a1 b1");
  c.room(4, 2 * kNeeded);
  CHECK(c.view() == "1: a1 b1 d1?");
}

TEST_CASE("room: a copy that began before the queue's size was known is judged again") {
  ReportingCluster c(5, 0);
  c.declare("q", mirrors_exactly(3));
  c.room(4, kNeeded - 1);
  c.lose(3);
  CHECK(c.view() == "1: a1 b1 d1?");
  c.report({NodeId{2}, 1, {}, {{c.queue()->qid, kSize}}});
  CHECK(c.store.ledger().queues().empty());
  c.size(kSize);
  CHECK(c.view() == "1: a1 b1 e1?");
}

TEST_CASE("room: add_member is refused and a decommission waits") {
  ReportingCluster c(4);
  c.quorum();
  c.room(4, kNeeded - 1);
  CHECK(c.resize(4, true) == Outcome::kNoRoom);
  c.store.apply(DecommissionNode{NodeId{3}});
  CHECK(c.view() == "1: a1 b1 c1");
  CHECK(c.lacks_room());
  c.room(4, kNeeded);
  CHECK(c.view() == "1: a1 b1 c1 d1?");
}

TEST_CASE("room: a mirror stays until the named node that replaces it has room") {
  ReportingCluster c(3);
  const auto name_nodes = [&c](const std::vector<std::string>& names) {
    c.policy({{"ha-mode", std::string("nodes")}, {"ha-params", names}});
  };
  name_nodes({"a", "b"});
  c.declare("q", std::nullopt);
  c.size(kSize);
  c.room(3, 1);
  name_nodes({"a", "c"});
  CHECK(c.view() == "1: a1 b1");
  CHECK(c.lacks_room());
}

TEST_CASE("room: a rebalance plans only the moves that fit together") {
  ReportingCluster c(3);
  for (int at = 0; at < 8; ++at) c.quorum(std::to_string(at));
  c.up(4);
  c.room(4, 2 * kNeeded);
  std::vector<PlacementNode> nodes;
  c.store.for_each_node([&](const auto& node) { nodes.push_back(placement_node(*node, 0, 0)); });
  const auto plan =
      plan_rebalance(c.store.save().queues, nodes, c.store.moves(), false, c.store.ledger());
  CHECK(plan.moves.size() == 2);
  CHECK(plan.without_room > 0);
}

TEST_CASE("placement reports count only at their level and in their incarnation") {
  Cluster c(2);
  const ReportPlacement report{NodeId{2}, 1, NodeCapacity{1, 0, 1}};
  CHECK(c.store.apply(report).outcome == Outcome::kUnchanged);
  c.store.apply(EnableFeatureLevel{runtime::kDeliverySafetyLevel});
  c.up(2);
  CHECK(c.store.apply(report).outcome == Outcome::kUnchanged);
  CHECK(c.store.ledger().nodes().empty());
}

TEST_CASE("the stored forms of a placement report and of the ledger stay as in 0.4.0") {
  const ReportPlacement report{
      NodeId{1}, 2, NodeCapacity{3, 4, 5}, {{Qid{6}, 7}}, {{NodeId{8}, 9}}};
  CHECK(encode(Proposal{NodeId{1}, 1, 1, 1, {report}}) ==
        "\x08\x01\x10\x01\x18\x01\x20\x01\x2a\x1b\xe2\x02\x18\x08\x01\x10\x02"
        "\x1a\x06\x08\x03\x10\x04\x18\x05\x22\x04\x08\x06\x10\x07\x2a\x04\x08\x08\x10\x09");
  const auto state = decode_state(
      "\x92\x01\x10\x08\x01\x12\x06\x08\x64\x10\x04\x18\x05\x18\x02\x20\x01\x28\x0e"
      "\x9a\x01\x0b\x08\x06\x10\x10\x18\x01\x20\x01\x2a\x01\x01");
  REQUIRE(state.ok());
  const PlacementLedger& ledger = state.value().ledger;
  CHECK(ledger.available(NodeId{1}) == 100 - (14 - 4) - 2 * 17);
  CHECK(ledger.queue(Qid{6}).lacks_room);
  CHECK_FALSE(ledger.awaits(NodeId{1}, 1));
  CHECK(ledger.awaits(NodeId{1}, 2));
}

TEST_CASE("a store that is restored from snapshots places replicas like one that is not") {
  for (std::uint32_t seed = 0; seed < 30; ++seed) {
    CAPTURE(seed);
    ReportingCluster running(5);
    running.quorum();
    running.declare("r", mirrors_exactly(3));
    for (std::uint32_t step = 0; step < 150; ++step) {
      ReportingCluster restored(0);
      restored.store.restore(decode_state(encode(running.store.save())).value());
      restored.boots = running.boots;
      const std::mt19937 random(seed * 1000 + step);
      random_event(running, random);
      random_event(restored, random);
      REQUIRE(encode(running.store.save()) == encode(restored.store.save()));
    }
  }
}

}  // namespace placement_ledger_test
