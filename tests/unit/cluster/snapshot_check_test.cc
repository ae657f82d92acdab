#include "cluster/metadata/snapshot_check.h"

#include <doctest/doctest.h>

#include "cluster/metadata/store.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata::snapshot_check_test {

TEST_CASE("a snapshot that contradicts itself is refused") {
  Store store(2);
  DeclareQueue declare;
  declare.record.vhost = "/";
  declare.record.name = "q";
  declare.record.options.type = QueueType::kQuorum;
  REQUIRE(store.apply(declare).outcome == Outcome::kDone);
  SavedState state = store.save();
  REQUIRE(check_snapshot(state).ok());
  const auto node = std::make_shared<NodeRecord>(*state.nodes[0].record);
  const auto queue = std::make_shared<QueueRecord>(*state.queues[0]);
  const auto view = std::make_shared<QueueView>(*queue->view);
  state.nodes[0].record = node;
  state.queues[0] = queue;
  queue->view = view;
  SUBCASE("no incarnation") { node->life = 0; }
  SUBCASE("no shards") { node->shards = 0; }
  SUBCASE("no ids left") { state.next_qid = UINT64_MAX; }
  SUBCASE("an id to be given again") { state.next_qid = queue->qid.value; }
  SUBCASE("an id twice") { state.queues.push_back(queue); }
  SUBCASE("an unknown shard") { queue->shard = ShardId{2}; }
  SUBCASE("no epoch") { view->epoch = 0; }
  SUBCASE("a member twice") { view->members.push_back(view->members[0]); }
  SUBCASE("an unknown node") { view->former.push_back({NodeId{7}}); }
  CHECK(check_snapshot(state).code() == runtime::Code::kCorrupt);
}

}  // namespace ringtail::cluster::metadata::snapshot_check_test
