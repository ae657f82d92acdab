// Which replicas a rebalance moves.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cluster/metadata/placement/move_rules.h"
#include "cluster/metadata/placement/rebalance.h"
#include "tests/unit/cluster/views_fixture.h"

namespace http_rebalance_plan_test {

using namespace ringtail;
using namespace ringtail::cluster::metadata;

namespace {

struct Rebalanced : Cluster {
  Rebalanced(std::uint32_t nodes, int queues, std::uint64_t replicas) : Cluster(nodes) {
    store.apply(EnableFeatureLevel{runtime::kRelocationLevel});
    for (int at = 0; at < queues; ++at) declare(std::to_string(at), mirrors_exactly(replicas));
  }
  std::vector<std::shared_ptr<const QueueRecord>> queues() const { return store.save().queues; }
  RebalancePlan plan() const {
    std::vector<PlacementNode> nodes;
    store.for_each_node(
        [&nodes](const auto& node) { nodes.push_back(placement_node(*node, 0, 0)); });
    return plan_rebalance(queues(), nodes, store.moves(), false);
  }
  void begin() {
    const auto steps = plan();
    for (const auto& one : steps.transfers) {
      store.apply(TransferQueue{"/", one.queue->name, one.queue->qid, one.to});
    }
    store.apply(MoveReplicas{steps.moves});
  }
  void finish() {
    while (store.moves().running_count() > 0) {
      const std::string name = store.moves().all().front().name;
      REQUIRE(admit(queue(name)->view->members.back().node.value, name) == Outcome::kDone);
    }
  }
  // By node.
  std::vector<int> counts(bool masters) const {
    std::vector<int> found(store.save().nodes.size());
    for (const auto& one : queues()) {
      for (const NodeId id : holders_of(*one)) found[id.value - 1] += !masters || id == one->home;
    }
    return found;
  }
  int spread(bool masters) const {
    const std::vector<int> found = counts(masters);
    return *std::max_element(found.begin(), found.end()) -
           *std::min_element(found.begin(), found.end());
  }
};

}  // namespace

TEST_CASE("a rebalance evens out replicas and masters over any number of new nodes") {
  for (std::uint32_t replicas = 1; replicas <= 3; ++replicas) {
    for (std::uint32_t nodes = 4; nodes <= 9; ++nodes) {
      CAPTURE(replicas);
      CAPTURE(nodes);
      Rebalanced c(3, 200, replicas);
      for (std::uint32_t id = 4; id <= nodes; ++id) c.up(id);
      c.begin();
      CHECK(c.plan().moves.empty());  // scheduled moves count as complete
      c.finish();
      CHECK(c.spread(false) <= 1);
      CHECK(c.spread(true) <= 2);
      CHECK(c.plan().moves.empty());
    }
  }
}

TEST_CASE("a rebalance moves no more replicas than a new node needs") {
  Rebalanced c(3, 120, 2);
  c.begin();
  c.finish();
  c.up(4);
  CHECK(c.plan().moves.size() == 60);
}

TEST_CASE("a rebalance puts zones before evenness") {
  Rebalanced c(2, 30, 2);
  c.up(3);
  for (std::uint32_t id = 1; id <= 3; ++id)
    c.store.apply(SetNodeZone{NodeId{id}, id < 3 ? "x" : "y"});
  c.begin();
  c.finish();
  CHECK(c.counts(false) == std::vector{15, 15, 30});
  CHECK(c.spread(true) <= 2);  // nodes 1 and 2 share no queue, so each evens out with node 3 only
}

TEST_CASE("a rebalance gives nothing to a drained node, and leaves synchronising queues alone") {
  Rebalanced c(2, 4, 2);
  c.up(3);
  c.use(3, NodeUse::kDrained);
  CHECK(c.plan().moves.empty());
  c.use(3, NodeUse::kOpen);
  CHECK_FALSE(c.plan().moves.empty());
  for (const auto& one : c.queues()) c.evict(2, one->name);
  CHECK(c.plan().moves.empty());
}

}  // namespace http_rebalance_plan_test
