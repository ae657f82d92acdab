// Commands that change the views of many queues.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "cluster/metadata/views/shared_records.h"
#include "cluster/metadata/views/sliced_command.h"
#include "tests/unit/cluster/views_fixture.h"

namespace ringtail::cluster::metadata::many_views {
namespace {

std::string name_of(std::size_t number) { return "q" + std::to_string(number); }

void declare_many(Cluster& cluster, std::size_t count) {
  for (std::size_t number = 0; number < count; ++number) {
    cluster.declare(name_of(number), mirrors_all());
  }
}

std::size_t count_led(const Cluster& cluster) {
  std::size_t led = 0;
  cluster.store.for_each_queue([&led](const auto& record) { led += record->view->led() ? 1 : 0; });
  return led;
}

TEST_CASE("a node confirms its lead for a bounded number of queues at a time") {
  Cluster cluster(3);
  declare_many(cluster, kQueuesLedAtOnce + 10);
  cluster.down(1);
  CHECK_FALSE(cluster.store.next_lead(NodeId{3}).has_value());
  for (const std::size_t led : {kQueuesLedAtOnce, kQueuesLedAtOnce + 10}) {
    const auto next = cluster.store.next_lead(NodeId{2});
    REQUIRE(next.has_value());
    cluster.store.apply(next.value_or(LeadQueues()));
    CHECK(count_led(cluster) == led);
  }
  CHECK_FALSE(cluster.store.next_lead(NodeId{2}).has_value());
}

TEST_CASE("a deleted queue awaits no lead, and a restored one does") {
  Cluster cluster(3);
  cluster.declare("q", mirrors_all());
  cluster.down(1);
  Store restored;
  restored.restore(cluster.store.save());
  CHECK(restored.next_lead(NodeId{2}).has_value());
  cluster.store.apply(DeleteQueue{"/", "q", cluster.queue()->qid});
  CHECK_FALSE(cluster.store.next_lead(NodeId{2}).has_value());
}

TEST_CASE("a master confirms its lead of one queue, for the revision that it has seen") {
  Cluster cluster(4);
  cluster.store.apply(EnableFeatureLevel{runtime::kDeliverySafetyLevel});
  cluster.declare("q", mirrors_all());
  cluster.declare("other", mirrors_all());
  cluster.down(1);
  const auto seen = cluster.queue();
  const ChangeView late{
      "/",       "q", seen->qid, seen->view->epoch, seen->view->revision, ViewChangeKind::kLead,
      NodeId{2}, 1};
  cluster.down(4);
  CHECK(cluster.store.apply(late).outcome == Outcome::kUnchanged);
  CHECK(cluster.change(ViewChangeKind::kLead, 3) == Outcome::kUnchanged);
  CHECK_FALSE(cluster.queue()->view->led());
  CHECK(cluster.change(ViewChangeKind::kLead, 2) == Outcome::kDone);
  CHECK(cluster.view() == "2: b1 c1");
  CHECK_FALSE(cluster.queue("other")->view->led());
}

TEST_CASE("below feature level 10, only LeadQueues confirms a lead") {
  Cluster cluster(3);
  cluster.store.apply(EnableFeatureLevel{runtime::kDeliverySafetyLevel - 1});
  cluster.declare("q", mirrors_all());
  cluster.down(1);
  CHECK(cluster.change(ViewChangeKind::kLead, 2) == Outcome::kUnchanged);
}

TEST_CASE("observers hear which changes of view are one of many") {
  struct Counter final : Observer {
    void view_changed(const std::shared_ptr<const QueueRecord>&, bool one_of_many) override {
      ++(one_of_many ? many : few);
    }
    std::size_t few = 0;
    std::size_t many = 0;
  } counter;
  Cluster cluster(3);
  declare_many(cluster, kManyViewChanges + 5);
  cluster.store.add_observer(counter);
  cluster.down(3);
  CHECK(counter.few == kManyViewChanges);
  CHECK(counter.many == 5);
  cluster.evict(2, name_of(kManyViewChanges));
  CHECK(counter.few == kManyViewChanges + 1);
}

TEST_CASE("a second store takes the first one's records, unless their views differ") {
  Cluster first(3);
  Cluster second(3);
  declare_many(first, 3);
  declare_many(second, 3);
  second.evict(2, "q1");
  const NodeDown down{NodeId{3}, 1, false};
  std::vector<SharedRecords::RecordPtr> made;
  auto collecting = SharedRecords::collecting(made);
  first.store.apply(down, &collecting);
  auto reusing = SharedRecords::reusing(made);
  second.store.apply(down, &reusing);
  CHECK(second.queue("q0") == first.queue("q0"));
  CHECK(second.queue("q2") == first.queue("q2"));
  CHECK(first.view("q1") == "1: a1 b1 c1!");
  CHECK(second.view("q1") == "1: a1 c1! b1?");
}

TEST_CASE("a node's failure and return have the same result in slices as in one step") {
  Cluster whole(4);
  Cluster sliced(4);
  for (Cluster* const cluster : {&whole, &sliced}) {
    cluster->store.apply(EnableFeatureLevel{runtime::kSupportedLevel});
    for (std::size_t number = 0; number < 10; ++number) {
      cluster->declare(name_of(number), mirrors_exactly(1 + number % 3), 1, number % 2 == 0);
    }
  }
  const auto apply = [&](const Command& command) {
    whole.store.apply(command);
    SlicedCommand slices(sliced.store, command, nullptr);
    std::size_t count = 1;
    while (!slices.advance(3)) ++count;
    CHECK(encode(sliced.store.save()) == encode(whole.store.save()));
    return count;
  };
  CHECK(apply(NodeDown{NodeId{1}, 1, false}) == 4);
  CHECK(apply(LeadQueues{NodeId{2}, 1, whole.store.last_mark()}) == 1);
  CHECK(apply(node_up(1, 100)) == 3);
  CHECK(apply(UseNode{NodeId{4}, 1, NodeUse::kDrained}) == 1);
  CHECK(apply(UseNode{NodeId{4}, 1, NodeUse::kOpen}) == 3);
}

// A queue on three nodes that have all failed and returned.
struct Election : Cluster {
  explicit Election(runtime::FeatureLevel level = runtime::kSupportedLevel,
                    QueueType type = QueueType::kQuorum)
      : Cluster(3) {
    store.apply(EnableFeatureLevel{level});
    DeclareQueue command;
    command.record = {.qid = {}, .home = NodeId{1}, .shard = {}, .vhost = "/", .name = "q"};
    command.record.durable = true;
    command.record.options.type = type;
    store.apply(command);
    for (const std::uint32_t id : {1U, 2U, 3U}) down(id);
    for (const std::uint32_t id : {1U, 2U, 3U}) up(id);
  }
  const QueueView& decide() {
    offer(1, 5);
    offer(2, 7);
    offer(3, 6);
    REQUIRE(queue()->home == NodeId{2});
    return *queue()->view;
  }
};

TEST_CASE("the offers of an election count as the winner's start and the losers' reports") {
  Election election;
  const QueueView& view = election.decide();
  CHECK(view.started_epoch == view.epoch);
  REQUIRE(view.former.size() == 2);
  for (const FormerReplica& loser : view.former) {
    CHECK(loser.reported);
    CHECK(loser.length == (loser.node == NodeId{1} ? 5 : 6));
    CHECK(loser.common_below == 0);
  }
}

TEST_CASE("offers are no reports below feature level 10, nor for streams") {
  Election old(runtime::kDeliverySafetyLevel - 1);
  Election stream(runtime::kSupportedLevel, QueueType::kStream);
  for (Election* const election : {&old, &stream}) {
    const QueueView& view = election->decide();
    CHECK(view.started_epoch != view.epoch);
    for (const FormerReplica& loser : view.former) CHECK_FALSE(loser.reported);
  }
}

}  // namespace
}  // namespace ringtail::cluster::metadata::many_views
