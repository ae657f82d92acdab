// Replica moves, decommissioning, zones and witnesses in the metadata.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "cluster/metadata/placement/move_schedule.h"
#include "tests/unit/cluster/views_fixture.h"

namespace replica_moves_test {

using namespace ringtail;
using namespace ringtail::cluster::metadata;

namespace {

struct MovingCluster : Cluster {
  explicit MovingCluster(std::uint32_t count) : Cluster(count) {
    store.apply(EnableFeatureLevel{runtime::kRelocationLevel});
  }
  void move(const std::vector<std::uint32_t>& to, const std::string& name = "q",
            std::uint32_t concurrency = 0) {
    ReplicaMove one{"/", name, queue(name)->qid};
    for (const std::uint32_t id : to) one.nodes.push_back(NodeId{id});
    store.apply(MoveReplicas{{one}, concurrency});
  }
  Outcome decommission(std::uint32_t id, bool cancel = false) {
    return store.apply(DecommissionNode{NodeId{id}, 1, cancel}).outcome;
  }
  void zones(const std::string& letters) {
    for (std::uint32_t at = 0; at < letters.size(); ++at) {
      store.apply(SetNodeZone{NodeId{at + 1}, letters.substr(at, 1)});
    }
  }
  Outcome add_witness(std::uint32_t id, const std::string& name = {}) {
    NodeUp command = node_up(id, ++boots, 1, name);
    command.record.witness = true;
    return store.apply(command).outcome;
  }
  void declare_quorum(const std::string& name = "q") {
    DeclareQueue command;
    command.record.vhost = "/";
    command.record.name = name;
    command.record.home = NodeId{1};
    command.record.durable = true;
    command.record.options.type = QueueType::kQuorum;
    store.apply(command);
  }
  std::size_t moves() const { return store.moves().all().size(); }
};

std::size_t in_sync_count(const QueueRecord& queue) {
  if (queue.view == nullptr) return 1;
  const auto& members = queue.view->members;
  return static_cast<std::size_t>(
      std::count_if(members.begin(), members.end(), [](const auto& one) { return one.in_sync; }));
}

// Ends elections, lets every master take over, and admits one joining replica of each queue.
void make_progress(MovingCluster& c, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    const auto view = c.queue(name)->view;
    if (view == nullptr || !view->elects) continue;
    for (const QueueMember& member : view->members) c.offer(member.node.value, 1, name);
  }
  c.store.for_each_node([&c](const auto& node) {
    if (node->up) c.lead(node->id.value);
  });
  for (const std::string& name : names) {
    const auto view = c.queue(name)->view;
    if (view != nullptr && !view->members.back().in_sync)
      c.admit(view->members.back().node.value, name);
  }
}

}  // namespace

TEST_CASE("a move adds and synchronises before it removes, also in manual mode") {
  MovingCluster c(3);
  Mirrors manual = mirrors_exactly(2);
  manual.automatic_sync = false;
  c.declare("q", manual);
  c.move({3, 2});
  CHECK(c.view() == "1: a1 b1 c1?");
  SUBCASE("to its end") {
    c.admit(3);
    CHECK(c.view() == "2: c1 b1");
  }
  SUBCASE("cancelled") {
    c.store.apply(MoveReplicas{{}, 0, true});
    CHECK(c.view() == "1: a1 b1");
  }
  SUBCASE("the target fails") {
    c.down(3);
    CHECK(c.view() == "1: a1 b1");
  }
  SUBCASE("the replica that was to stay fails") {
    c.down(2);
    c.lead(1);
    c.admit(3);
    CHECK(c.view() == "1: a1 c1");
  }
  SUBCASE("the policy asks for more replicas") {
    SetQueueArguments change{*c.queue(), ""};
    change.record.options.mirrors = mirrors_exactly(3);
    c.store.apply(change);
    c.admit(3);
    CHECK(c.view() == "1: a1 b1 c1");
  }
  SUBCASE("the queue is deleted") { c.store.apply(DeleteQueue{"/", "q", c.queue()->qid}); }
  CHECK(c.moves() == 0);
}

TEST_CASE("a move that would lower the redundancy or names a wrong node is dropped") {
  MovingCluster c(3);
  c.add_witness(4);
  c.declare("q", mirrors_exactly(2));
  for (const auto& nodes :
       std::vector<std::vector<std::uint32_t>>{{}, {3}, {3, 3}, {1, 4}, {1, 9}}) {
    c.move(nodes);
    CHECK(c.view() == "1: a1 b1");
    CHECK(c.moves() == 0);
  }
}

TEST_CASE("moves wait for a free slot, across a snapshot") {
  MovingCluster c(2);
  for (const char* name : {"q", "r"}) {
    c.declare(name, mirrors_exactly(1));
    c.move({2}, name, 1);
  }
  CHECK(c.view("r") == "1: a1");
  MovingCluster restored(0);
  restored.store.restore(decode_state(encode(c.store.save())).value());
  restored.admit(2);
  CHECK(restored.view("q") == "2: b1");
  CHECK(restored.view("r") == "1: a1 b1?");
}

TEST_CASE("a quorum queue keeps its size and majority while it moves") {
  MovingCluster c(4);
  c.declare_quorum();
  c.move({1, 2, 4});
  CHECK(c.view() == "1: a1 b1 c1 d1?");
  CHECK(c.queue()->view->quorum == 2);
  c.admit(4);
  CHECK(c.view() == "1: a1 b1 d1");
  CHECK(c.queue()->view->group_size == 3);
}

TEST_CASE("decommissioning moves an unmirrored queue") {
  MovingCluster c(2);
  c.declare("q", std::nullopt);
  c.decommission(1);
  CHECK(c.view() == "1: a1 b1?");
  SUBCASE("to its end") {
    c.admit(2);
    CHECK(c.view() == "2: b1");
    CHECK(c.declare("new", std::nullopt, 1).queue->home == NodeId{2});
    CHECK(c.decommission(2) == Outcome::kInUse);
  }
  SUBCASE("cancelled") {
    c.decommission(1, true);
    CHECK(c.view() == "on a");
  }
  SUBCASE("its node restarts") {
    c.down(1);
    CHECK(c.moves() == 0);
    c.up(1);
    c.lead(1);
    c.admit(2);
    CHECK(c.queue()->home == NodeId{2});
  }
  CHECK(c.moves() == 0);
}

TEST_CASE("a leaving node keeps, and regains, a replica that no other node can take") {
  MovingCluster c(2);
  c.declare("q", mirrors_exactly(2));
  c.decommission(1);
  CHECK(c.view() == "2: b1 a1");
  c.down(1);
  c.lead(2);
  c.up(1);
  c.admit(1);
  CHECK(c.view() == "2: b1 a2");
  c.up(3);
  CHECK(c.view() == "2: b1 a2 c1?");
  c.admit(3);
  CHECK(c.view() == "2: b1 c1");
}

TEST_CASE("with ha-mode all a leaving node stays while another node is down") {
  MovingCluster c(3);
  c.declare("q", mirrors_all());
  c.down(3);
  c.lead(1);
  c.decommission(2);
  CHECK(c.view() == "1: a1 b1");
  c.up(3);
  CHECK(c.view() == "1: a1 b1 c2?");
  c.admit(3);
  CHECK(c.view() == "1: a1 c2");
}

TEST_CASE("replicas are placed, replaced and dropped by zone") {
  MovingCluster c(4);
  c.zones("xxyy");
  c.declare("q", mirrors_exactly(2));
  CHECK(c.view() == "1: a1 c1");
  c.down(3);
  c.lead(1);
  CHECK(c.view() == "1: a1 d1?");
  c.up(3);
  CHECK(c.store.node(NodeId{3})->zone == "y");

  c.policy({{"ha-mode", std::string("all")}});
  c.declare("r", std::nullopt);
  c.policy({{"ha-mode", std::string("exactly")}, {"ha-params", std::int64_t{2}}});
  CHECK(c.view("r") == "1: a1 c2");
}

TEST_CASE("a witness gets no replica, queue or link, and does not count for a quorum group") {
  MovingCluster c(1);
  c.add_witness(2);
  c.declare_quorum();
  CHECK(c.view() == "1: a1");
  CHECK(c.queue()->view->quorum == 1);
  c.declare("all", mirrors_all(), 2);
  CHECK(c.view("all") == "1: a1");
  CHECK(c.decommission(1) == Outcome::kInUse);

  c.store.apply(PutParameter{{"shovel", "/", "s", "{}", 7}});
  c.down(1);
  c.store.for_each_parameter([](const auto& link) { CHECK_FALSE(link->owner.has_value()); });
  CHECK(c.declare("none", std::nullopt, 2).outcome == Outcome::kNoNode);
  CHECK(c.add_witness(3, "a") == Outcome::kInUse);
}

TEST_CASE("under random faults a move never removes a needed replica, and a decommission ends") {
  for (unsigned seed = 1; seed <= 200; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    const auto any_node = [&random] { return static_cast<std::uint32_t>(random() % 5 + 1); };
    MovingCluster c(5);
    c.zones("xxyyz");
    const std::vector<std::string> names = {"one", "two", "three"};
    c.declare("one", std::nullopt);
    c.declare("two", mirrors_exactly(2));
    c.declare_quorum("three");
    for (int step = 0; step < 60; ++step) {
      const std::uint32_t id = any_node();
      const bool up = c.store.node(NodeId{id})->up;
      if (random() % 4 == 0) {
        up ? c.down(id) : c.up(id);
        for (std::uint32_t each = 1; each <= 5; ++each) c.lead(each);
        continue;
      }
      std::vector<std::size_t> before;
      before.reserve(names.size());
      for (const std::string& name : names) before.push_back(in_sync_count(*c.queue(name)));
      c.move({id, any_node()}, "two", 1);
      c.move({id, any_node(), any_node()}, "three", 1);
      c.decommission(1, random() % 2 == 0);
      if (random() % 8 == 0) c.store.apply(MoveReplicas{{}, 0, true});
      if (random() % 2 == 0) make_progress(c, names);
      CHECK(c.store.moves().running_count() <= 1);
      for (std::size_t at = 0; at < names.size(); ++at) {
        CHECK(in_sync_count(*c.queue(names[at])) >= std::min(before[at], at + 1));
      }
    }
    for (std::uint32_t id = 1; id <= 5; ++id) {
      if (!c.store.node(NodeId{id})->up) c.up(id);
    }
    c.decommission(1);
    for (int round = 0; round < 12; ++round) make_progress(c, names);
    CHECK_MESSAGE(c.moves() == 0, c.view("one"), " / ", c.view("two"), " / ", c.view("three"));
  }
}

}  // namespace replica_moves_test
