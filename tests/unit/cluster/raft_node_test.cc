// One Raft node among scripted peers: what it sends and when, snapshots, and how it ends.
#include <doctest/doctest.h>

#include "tests/unit/cluster/raft_puppet.h"

namespace raft_node_test {

using namespace ringtail::cluster::raft;
namespace runtime = ringtail::runtime;

TEST_CASE("raft: what is proposed leaves in messages of bounded size, and all of it arrives") {
  runtime::SimWorld world(12);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  RaftNodeOptions options;
  options.io.append_bytes = 1000;
  Puppet puppet(host, options);
  puppet.lead();
  REQUIRE(puppet.settle());
  puppet.sent.clear();
  const std::string payload(100, 'p');
  puppet.env.enter([&] {
    puppet.node->propose(std::vector<std::string>(100, payload), [](Proposed, Index) {});
  });
  Index has = 2;
  for (int i = 0; i < 200 && has < 102; ++i) {
    const auto* append = puppet.await<AppendEntries>();
    REQUIRE(append != nullptr);
    if (puppet.last_to().value != 2) continue;
    std::size_t bytes = 0;
    for (unsigned j = 0; j < append->entries.size(); ++j) {
      bytes += append->entries[j].payload.size();
    }
    CHECK(bytes <= 1000);
    CHECK(append->previous_index <= has);
    if (append->entries.empty()) continue;
    has = append->previous_index + append->entries.size();
    puppet.say_result(2, 2, 0, has);
  }
  CHECK(has == 102);
  REQUIRE(puppet.settle());
  CHECK(puppet.machine.applied.size() == 100);
}

TEST_CASE("raft: a follower that returns gets what it missed without waiting for a heartbeat") {
  runtime::SimWorld world(3);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3), text(1, "a")});
  Puppet puppet(host);
  puppet.lead();
  puppet.sent.clear();
  puppet.say_result(3, 2, 3, 2);  // the barrier was lost, and a later heartbeat is rejected
  const auto* append = puppet.next<AppendEntries>();
  REQUIRE(append != nullptr);
  CHECK(puppet.last_to().value == 3);
  CHECK(append->previous_index == 2);
  CHECK(append->entries.size() == 1);
}

TEST_CASE("raft: followers hear of a commit in the turn in which it happens") {
  runtime::SimWorld world(13);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  puppet.win(2, {2});
  REQUIRE(puppet.settle());
  puppet.sent.clear();
  puppet.say_result(2, 2, 0, 2);
  int told = 0;
  while (const auto* append = puppet.next<AppendEntries>()) {
    if (append->leader_commit == 2) ++told;
  }
  CHECK(told >= 1);  // node 3 is still probed behind it
}

TEST_CASE("raft: a node that is closed with everything under way frees all of it") {
  runtime::SimWorld world(14);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  puppet.lead();
  std::vector<Proposed> outcomes;
  for (int i = 0; i < 5; ++i) {
    puppet.env.enter([&] {
      puppet.node->propose({"a", "b"},
                           [&](Proposed outcome, Index) { outcomes.push_back(outcome); });
    });
  }
  bool closed = false;
  puppet.env.enter([&] { puppet.node->close([&] { closed = true; }); });
  REQUIRE(world.run_until([&] { return closed; }));
  CHECK(outcomes == std::vector<Proposed>(5, Proposed::kLost));
}

TEST_CASE("raft: a node that is destroyed with something under way calls nobody") {
  runtime::SimWorld world(15);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  puppet.lead();
  bool told = false;
  const auto done = [&told](const auto&...) { told = true; };
  puppet.env.enter([&] {
    SUBCASE("a proposal") { puppet.node->propose({"a"}, done); }
    SUBCASE("a new server") { puppet.node->set_server({{4}, "node4", Role::kVoter}, done); }
    SUBCASE("a removal") { puppet.node->remove_server({3}, done); }
    SUBCASE("a transfer") { puppet.node->transfer_leadership({2}, done); }
  });
  puppet.sent.clear();
  host.drive().kill_processes();
  puppet.node.reset();
  CHECK_FALSE(told);
  CHECK_FALSE(puppet.wants_turn_end());
  CHECK(puppet.sent.empty());
}

TEST_CASE("raft: a vote leaves when it is on the disk, and the loop does not wait for that") {
  runtime::SimWorld world(1);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  host.drive().on_blocking_call = [](const std::string& path) { FAIL_CHECK(path); };
  host.drive().set_hanging(true);
  puppet.ask_vote(2, 2, 1, 1);
  world.run_for(100 * runtime::kMillisecondNs);
  CHECK(puppet.sent.empty());
  host.drive().set_hanging(false);
  const auto* answer = puppet.await<VoteResult>();
  REQUIRE(answer != nullptr);
  CHECK(answer->granted);
  host.drive().crash();
  host.drive().on_blocking_call = nullptr;
  const StoreLife next(host, {});
  CHECK(next.store.ballot().term == 2);
  CHECK(next.store.ballot().vote.value == 2);
}

TEST_CASE("raft: a snapshot that arrives while entries are being written is installed after them") {
  runtime::SimWorld world(2);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  {
    Puppet puppet(host);
    puppet.say_append(2, 2, 1, 1, 1, {text(2, "a")});
    const std::string state = "state";
    puppet.say(3, SnapshotPart{7, 3, 50, 3, 40, encode_configuration(voters(4)), state.size(), 0},
               state);
    CHECK(puppet.log().last_index() == 2);
    REQUIRE(world.run_until([&] { return puppet.node->last_applied() == 50; }));
    CHECK(puppet.machine.restored == state);
    CHECK(puppet.node->members() == voters(4));
    host.drive().crash();
  }
  const Puppet puppet(host);
  CHECK(puppet.machine.restored == "state");
  CHECK(puppet.node->log_end() == LogEnd{3, 50});
}

}  // namespace raft_node_test
