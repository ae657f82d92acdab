// SetQueueArguments and PauseQueue in the store, in the log's encoding and in snapshots.
#include <doctest/doctest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/metadata/commands_codec.h"
#include "cluster/metadata/store.h"
#include "tests/unit/cluster/saved_fixture.h"
#include "tests/unit/cluster/views_fixture.h"

namespace ringtail::cluster::metadata::store_arguments_test {

namespace {

struct LastChange final : Observer {
  void queue_changed(const std::shared_ptr<const QueueRecord>& record) override { last = record; }
  std::shared_ptr<const QueueRecord> last;
};

SetQueueArguments limit_and_mirror(const QueueRecord& current) {
  SetQueueArguments command{current, current.arguments};
  command.record.arguments = "limited";
  command.record.options.max_length = 5U;
  command.record.options.mirrors = mirrors_all();
  command.record.former_arguments = std::vector<std::string>{current.arguments};
  return command;
}

void restore_from(const Store& from, Store& to) {
  const auto state = decode_state(text_of(from));
  REQUIRE(state.ok());
  to.restore(state.value());
}

}  // namespace

TEST_CASE("new arguments reach observers and place mirrors") {
  LastChange observer;
  Cluster cluster(3);
  cluster.declare("q", std::nullopt);
  cluster.store.add_observer(observer);
  const auto proposal =
      decode_proposal(encode(Proposal{NodeId{1}, 1, 1, 1, {limit_and_mirror(*cluster.queue())}}));
  REQUIRE(proposal.ok());
  CHECK(cluster.store.apply(proposal.value().commands.at(0)).outcome == Outcome::kReplaced);
  REQUIRE(observer.last == cluster.queue());
  CHECK(observer.last->arguments == "limited");
  CHECK(observer.last->options.max_length == 5U);
  CHECK(observer.last->former_arguments == std::vector<std::string>{""});
  CHECK(cluster.view() == "1: a1 b1? c1?");
}

TEST_CASE("a late argument change affects neither newer arguments nor a redeclared queue") {
  Cluster cluster(1);
  cluster.declare("q", std::nullopt);
  const SetQueueArguments late = limit_and_mirror(*cluster.queue());
  SetQueueArguments other = late;
  other.record.arguments = "other";
  cluster.store.apply(other);
  CHECK(cluster.store.apply(late).outcome == Outcome::kInUse);
  CHECK(cluster.queue()->arguments == "other");
  cluster.store.apply(DeleteQueue{"/", "q", cluster.queue()->qid});
  cluster.declare("q", std::nullopt);
  CHECK(cluster.store.apply(late).outcome == Outcome::kNoDestination);
  CHECK(cluster.queue()->arguments.empty());
}

TEST_CASE("a snapshot brings changed and forgotten arguments to a store that has the queue") {
  LastChange observer;
  Cluster cluster(3);
  cluster.declare("q", std::nullopt);
  Store lagging;
  restore_from(cluster.store, lagging);
  lagging.add_observer(observer);
  cluster.store.apply(limit_and_mirror(*cluster.queue()));
  restore_from(cluster.store, lagging);
  CHECK(text_of(lagging) == text_of(cluster.store));
  REQUIRE(observer.last == lagging.queue("/", "q"));
  CHECK(observer.last->options.max_length == 5U);
  CHECK(observer.last->former_arguments == std::vector<std::string>{""});

  SetQueueArguments forget{*cluster.queue(), "limited"};
  forget.record.former_arguments.reset();
  cluster.store.apply(forget);
  restore_from(cluster.store, lagging);
  CHECK(!lagging.queue("/", "q")->former_arguments);
}

TEST_CASE("a pause needs its level, and outlasts argument changes, failovers and snapshots") {
  LastChange observer;
  Cluster cluster(3);
  cluster.declare("q", mirrors_all());
  const auto pause = [&cluster](Qid qid, bool paused) {
    const auto proposal =
        decode_proposal(encode(Proposal{NodeId{1}, 1, 1, 1, {PauseQueue{"/", "q", qid, paused}}}));
    REQUIRE(proposal.ok());
    return cluster.store.apply(proposal.value().commands.at(0)).outcome;
  };
  const Qid qid = cluster.queue()->qid;
  CHECK(pause(qid, true) == Outcome::kUnchanged);
  cluster.store.apply(EnableFeatureLevel{runtime::kQueueFeaturesLevel});
  Store lagging;
  restore_from(cluster.store, lagging);
  lagging.add_observer(observer);
  const SetQueueArguments proposed_before = limit_and_mirror(*cluster.queue());
  CHECK(pause(Qid{qid.value + 1}, true) == Outcome::kNoDestination);
  CHECK(pause(qid, true) == Outcome::kReplaced);
  CHECK(pause(qid, true) == Outcome::kUnchanged);
  restore_from(cluster.store, lagging);
  REQUIRE(observer.last == lagging.queue("/", "q"));
  CHECK(observer.last->paused);

  CHECK(cluster.store.apply(proposed_before).outcome == Outcome::kReplaced);
  const NodeId master = cluster.queue()->home;
  cluster.store.apply(NodeDown{master, 1});
  CHECK(cluster.queue()->home != master);
  CHECK(cluster.queue()->paused);

  CHECK(pause(qid, false) == Outcome::kReplaced);
  restore_from(cluster.store, lagging);
  CHECK_FALSE(lagging.queue("/", "q")->paused);
  CHECK(text_of(lagging) == text_of(cluster.store));
}

}  // namespace ringtail::cluster::metadata::store_arguments_test
