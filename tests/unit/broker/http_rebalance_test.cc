// Which queues are handed over so that masters are spread evenly.
#include <doctest/doctest.h>

#include <algorithm>
#include <random>

#include "cluster/metadata/placement/rebalance.h"
#include "cluster/metadata/views/queue_view.h"

namespace http_rebalance_test {

using namespace ringtail;
using namespace ringtail::cluster::metadata;
using runtime::NodeId;
using Queues = std::vector<std::shared_ptr<const QueueRecord>>;

namespace {

// With copies in sync on those nodes, the first of which leads.
std::shared_ptr<QueueView> view_on(const std::vector<std::uint32_t>& nodes) {
  auto view = std::make_shared<QueueView>();
  for (const std::uint32_t node : nodes) {
    view->members.push_back(
        {.node = NodeId{node}, .life = 1, .shard = {}, .joined = 1, .in_sync = true});
  }
  return view;
}

std::shared_ptr<const QueueRecord> queue(std::shared_ptr<QueueView> view) {
  auto record = std::make_shared<QueueRecord>();
  record->home = view->members.front().node;
  record->view = std::move(view);
  return record;
}

MastersOfNodes nodes(std::uint32_t count) {
  MastersOfNodes masters;
  for (std::uint32_t id = 1; id <= count; ++id) masters[NodeId{id}] = 0;
  return masters;
}

}  // namespace

TEST_CASE(
    "masters of one node are spread over all that have copies, with as few moves as that takes") {
  Queues queues;
  for (int i = 0; i < 9; ++i) queues.push_back(queue(view_on({1, 2, 3})));
  MastersOfNodes masters = nodes(3);
  CHECK(even_out(queues, masters).size() == 6);
  CHECK(masters == MastersOfNodes{{NodeId{1}, 3}, {NodeId{2}, 3}, {NodeId{3}, 3}});
  // One more is no reason to move.
  queues = {queue(view_on({1, 2})), queue(view_on({1, 2})), queue(view_on({2, 1}))};
  masters = nodes(2);
  CHECK(even_out(queues, masters).empty());
}

TEST_CASE("only a copy in sync on a node that may lead is handed a queue that is led") {
  Queues queues;
  const auto add = [&queues](int count, const std::vector<std::uint32_t>& on, auto change) {
    for (int i = 0; i < count; ++i) {
      auto view = view_on(on);
      change(*view);
      queues.push_back(queue(std::move(view)));
    }
  };
  add(4, {1, 2}, [](QueueView& view) { view.members[1].in_sync = false; });
  add(4, {1, 2, 3}, [](QueueView& view) { view.members[2].ended = true; });
  add(4, {1, 4}, [](QueueView&) {});
  add(1, {1, 2}, [](QueueView& view) { view.members[0].ended = true; });  // vacant
  MastersOfNodes masters = nodes(3);
  CHECK(even_out(queues, masters).empty());
  CHECK(masters[NodeId{1}] == 12);
  // What a node that may not lead leads goes.
  queues = {queue(view_on({4, 2}))};
  masters = nodes(3);
  const auto transfers = even_out(queues, masters);
  REQUIRE(transfers.size() == 1);
  CHECK(transfers[0].to == NodeId{2});
}

TEST_CASE("by chance: it ends, every queue moves once at most, and nothing could be more even") {
  for (unsigned seed = 1; seed <= 200; ++seed) {
    std::mt19937 random(seed);
    Queues queues;
    for (auto i = random() % 60; i > 0; --i) {
      std::vector<std::uint32_t> on = {1, 2, 3, 4, 5};
      std::shuffle(on.begin(), on.end(), random);
      on.resize(1 + random() % 5);
      queues.push_back(queue(view_on(on)));
    }
    MastersOfNodes masters = nodes(5);
    const auto transfers = even_out(queues, masters);
    std::map<const QueueRecord*, NodeId> places;
    for (const auto& one : queues) places[one.get()] = one->home;
    for (const Transfer& transfer : transfers) {
      CHECK(transfer.to != transfer.queue->home);
      CHECK(places[transfer.queue.get()] == transfer.queue->home);
      places[transfer.queue.get()] = transfer.to;
    }
    MastersOfNodes counted = nodes(5);
    for (const auto& [record, at] : places) ++counted[at];
    REQUIRE(counted == masters);
    for (const auto& [record, at] : places) {
      for (const QueueMember& member : record->view->members) {
        CHECK(masters[at] < masters[member.node] + 2);
      }
    }
  }
}

}  // namespace http_rebalance_test
