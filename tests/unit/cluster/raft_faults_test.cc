// The faults of libraft (docs/decisions/0025-libraft-step.md), each provoked by what a peer may
// say. The tests of faults that the library has fixed stay, so that a later release is checked too.
#include <doctest/doctest.h>

#include <set>

#include "broker/runtime/log/log.h"
#include "tests/unit/cluster/raft_puppet.h"
#include "tests/unit/runtime/captured_stderr.h"

namespace raft_faults_test {

using namespace ringtail;
using namespace ringtail::cluster::raft;

namespace {

using Texts = std::vector<std::string>;

}  // namespace

TEST_CASE("raft fault 1: an entry of an earlier term is not committed by counting replicas") {
  runtime::SimWorld world(1);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3), text(1, "X")});
  Puppet puppet(host);
  puppet.win(2, {2});
  // Node 2 has X, so a majority has. The barrier of this term is not stored yet; then it is.
  puppet.say_result(2, 2, 0, 2);
  CHECK(puppet.machine.applied.empty());
  REQUIRE(puppet.settle());
  CHECK(puppet.machine.applied.empty());
  puppet.say_result(2, 2, 0, 2);
  REQUIRE(puppet.settle());
  CHECK(puppet.machine.applied.empty());
  CHECK(puppet.told_leader.value == 0);
  // With the entry of this term it is.
  puppet.say_result(2, 2, 0, 3);
  REQUIRE(puppet.settle());
  CHECK(puppet.machine.texts() == Texts{"X"});
  CHECK(puppet.told_leader.value == 1);
}

TEST_CASE("raft fault 1: figure 8 of the Raft paper") {
  // (c): this node, of five, has entry 2 of term 2 and leads again, in term 4; a majority gets the
  // entry. (d): node 5, whose entry 2 is of term 3, wins and brings that to everybody.
  runtime::SimWorld world(2);
  runtime::SimHost host(world);
  leave(host, 3, {conf(1, 5), text(2, "black")});
  Puppet puppet(host);
  puppet.win(4, {2, 3});
  puppet.say_result(2, 4, 0, 2);
  puppet.say_result(3, 4, 0, 2);
  REQUIRE(puppet.settle());
  puppet.say_result(2, 4, 0, 2);
  puppet.say_result(3, 4, 0, 2);
  REQUIRE(puppet.settle());
  puppet.say_append(5, 5, 1, 1, 2, {text(3, "blue")});
  REQUIRE(puppet.settle());
  CHECK(puppet.machine.texts() == Texts{"blue"});
  CHECK(puppet.lost.ok());
}

TEST_CASE("raft faults 2 and 8: leftovers are neither answered for nor committed") {
  runtime::SimWorld world(3);
  runtime::SimHost host(world);
  leave(host, 2, {conf(1, 3), text(1, "a"), text(2, "left"), text(2, "over")});
  Puppet puppet(host);
  // The leader of term 3 has entries 1 and 2, and others behind that are committed up to 4.
  puppet.say_append(2, 3, 2, 1, 4);
  const auto* answer = puppet.await<AppendResult>();
  REQUIRE(answer != nullptr);
  CHECK(answer->rejected == 0);
  CHECK(answer->last_index == 2);
  CHECK(puppet.machine.texts() == Texts{"a"});
  // The same with an entry that is there already.
  puppet.say_append(2, 3, 1, 1, 4, {text(1, "a")});
  answer = puppet.await<AppendResult>();
  REQUIRE(answer != nullptr);
  CHECK(answer->last_index == 2);
  CHECK(puppet.machine.texts() == Texts{"a"});
}

TEST_CASE("raft fault 2: entries of a former leader are not answered to the present one") {
  runtime::SimWorld world(4);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  puppet.say_append(2, 2, 1, 1, 1, {text(2, "a"), text(2, "b")});
  // Before they are stored, somebody else leads.
  puppet.say_append(3, 3, 1, 1, 1);
  REQUIRE(puppet.settle());
  int answers = 0;
  while (const auto* answer = puppet.next<AppendResult>()) {
    ++answers;
    CHECK(answer->term == 3);
    CHECK(answer->last_index == 1);
  }
  CHECK(answers >= 1);
  // A message of an earlier term is refused, even one from the very start of the log.
  puppet.say_append(2, 2, 0, 0, 1, {conf(1, 3)});
  const auto* answer = puppet.await<AppendResult>();
  REQUIRE(answer != nullptr);
  CHECK(answer->rejected != 0);
}

TEST_CASE("raft fault 3: entries that are cut on their way to the disk do not count as stored") {
  runtime::SimWorld world(5);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  {
    Puppet puppet(host);
    puppet.say_append(2, 2, 1, 1, 1, {text(2, "a")});
    puppet.say_append(2, 2, 2, 2, 1, {text(2, "b")});
    puppet.say_append(3, 3, 1, 1, 1, {text(3, "A")});
    bool stored = false;
    while (!stored && world.step()) {
      // Nothing is answered for to the new leader before its own entry is stored.
      while (const auto* answer = puppet.next<AppendResult>()) {
        if (answer->term != 3) continue;
        CHECK(answer->last_index == 2);
        stored = true;
      }
    }
    CHECK(stored);
    host.drive().crash();
  }
  Puppet puppet(host);
  puppet.say_append(3, 3, 2, 3, 2);
  CHECK(puppet.machine.texts() == Texts{"A"});
}

TEST_CASE("raft fault 3: a write of entries that were cut does not stand for their replacements") {
  runtime::SimWorld world(5);
  runtime::SimHost host(world);
  leave(host, 3, {conf(1, 3)});
  {
    Puppet puppet(host);
    puppet.say_append(2, 3, 1, 1, 1, {text(2, "a")});
    puppet.say_append(3, 4, 1, 1, 1, {text(4, "A")});
    REQUIRE(world.run_until([&] { return puppet.stored() == 2; }));
    host.drive().options().crash_keeps = 0;
    host.drive().crash();
  }
  const Puppet puppet(host);
  CHECK(puppet.node->log_end() == LogEnd{4, 2});
}

TEST_CASE("raft fault 4: no candidate with entries that are on their way to the disk") {
  runtime::SimWorld world(6);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  host.drive().options().sync_min_ns = host.drive().options().sync_max_ns = 10 * runtime::kSecondNs;
  Puppet puppet(host);
  puppet.say_append(2, 2, 1, 1, 1, {text(2, "a")});
  puppet.say(2, TimeoutNow{2, {2, 2}});
  CHECK(puppet.state() == RaftState::kFollower);
  world.run_for(9 * runtime::kSecondNs);
  CHECK(puppet.state() == RaftState::kFollower);
  // Then it is one, at once.
  REQUIRE(world.run_until([&] { return puppet.stored() == 2; }));
  CHECK(puppet.state() == RaftState::kCandidate);
}

TEST_CASE("raft fault 5: a message from before the log's start appends nothing") {
  runtime::SimWorld world(7);
  runtime::SimHost host(world);
  std::vector<StoredEntry> entries = {conf(1, 3)};
  Texts all;
  for (int i = 2; i <= 60; ++i) {
    entries.push_back(text(1, "entry" + std::to_string(i)));
    all.push_back(entries.back().payload);
  }
  leave(host, 1, entries);
  RaftNodeOptions options;
  options.snapshot_entries = 20;
  options.log.trailing = 5;
  Puppet puppet(host, options);
  puppet.say_append(2, 2, 60, 1, 60);
  puppet.say_append(2, 2, 60, 1, 61, {text(2, "entry61")});
  all.push_back("entry61");
  REQUIRE(puppet.settle());
  REQUIRE(puppet.machine.snapshots > 0);
  REQUIRE(puppet.log().first_index() > 10);
  // The first ones again, and some that reach behind what is there.
  puppet.sent.clear();
  puppet.say_append(2, 2, 0, 0, 60, {entries.begin(), entries.begin() + 5});
  REQUIRE(puppet.settle());
  const auto* answer = puppet.await<AppendResult>();
  REQUIRE(answer != nullptr);
  CHECK(answer->rejected == 0);
  CHECK(answer->last_index >= 5);
  std::vector<StoredEntry> more(entries.begin() + 5, entries.end());
  more.push_back(text(2, "entry61"));
  more.push_back(text(2, "entry62"));
  all.push_back("entry62");
  puppet.say_append(2, 2, 5, 1, 62, more);
  REQUIRE(puppet.settle());
  CHECK(puppet.machine.texts() == all);
  CHECK(puppet.log().last_index() == 62);
}

TEST_CASE(
    "raft fault 6: a configuration that is cut off is no longer in force, after a start too") {
  runtime::SimWorld world(8);
  runtime::SimHost host(world);
  bool candidate = false;
  SUBCASE("of a follower") {}
  SUBCASE("of a candidate") { candidate = true; }
  leave(host, 1, {conf(1, 3), text(1, "a"), conf(1, 4), text(1, "b")});
  Puppet puppet(host);
  CHECK(puppet.node->members() == voters(4));
  if (candidate) {
    REQUIRE(world.run_until([&] { return puppet.state() == RaftState::kCandidate; }));
  }
  puppet.say_append(2, 2, 2, 1, 3, {text(2, "B")});
  REQUIRE(puppet.settle());
  CHECK(puppet.node->members() == voters(3));
  CHECK(puppet.machine.texts() == Texts{"a", "B"});
  CHECK(puppet.lost.ok());
}

TEST_CASE("raft fault 6: so is one behind a snapshot that covers the last") {
  runtime::SimWorld world(9);
  runtime::SimHost host(world);
  std::vector<StoredEntry> entries = {conf(1, 3)};
  for (int i = 2; i <= 40; ++i) entries.push_back(text(1, "entry"));
  leave(host, 1, entries);
  RaftNodeOptions options;
  options.snapshot_entries = 20;
  options.log.trailing = 5;
  Puppet puppet(host, options);
  puppet.say_append(2, 1, 40, 1, 40);
  REQUIRE(puppet.settle());
  puppet.say_append(2, 1, 40, 1, 41, {text(1, "41")});
  REQUIRE(puppet.settle());
  REQUIRE(puppet.log().first_index() > 10);
  puppet.say_append(2, 1, 41, 1, 41, {conf(1, 4)});
  REQUIRE(puppet.settle());
  CHECK(puppet.node->members() == voters(4));
  puppet.say_append(3, 2, 41, 1, 42, {text(2, "42")});
  REQUIRE(puppet.settle());
  CHECK(puppet.node->members() == voters(3));
  CHECK(puppet.machine.applied.back().second == "42");
  CHECK(puppet.lost.ok());
}

TEST_CASE("raft fault 7: one vote in a term, for whom it was handed leadership too") {
  runtime::SimWorld world(10);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  puppet.lead();
  puppet.say_result(3, 2, 0, 2);
  REQUIRE(puppet.node->leads());
  puppet.env.enter([&] { puppet.node->transfer_leadership({3}, [](const runtime::Status&) {}); });
  puppet.ask_vote(2, 3, 2, 2, true);
  const auto* answer = puppet.await<VoteResult>();
  REQUIRE(answer != nullptr);
  CHECK(answer->granted);
  puppet.ask_vote(3, 3, 2, 2, true);
  answer = puppet.next<VoteResult>();
  CHECK((answer == nullptr || !answer->granted));
}

TEST_CASE("raft fault 9: heartbeats that are refused do not end the sending of a snapshot") {
  runtime::SimWorld world(16);
  runtime::SimHost host(world);
  std::vector<StoredEntry> entries = {conf(1, 3)};
  for (int i = 2; i <= 40; ++i) entries.push_back(text(1, "entry"));
  leave(host, 1, entries);
  RaftNodeOptions options;
  options.snapshot_entries = 20;
  options.log.trailing = 1;
  options.io.transfer.part_bytes = 1;
  Puppet puppet(host, options);
  puppet.win(2, {2});
  REQUIRE(puppet.settle());
  puppet.say_result(2, 2, 0, 41);  // the barrier too: applied, and a snapshot of all
  REQUIRE(puppet.settle());
  REQUIRE(puppet.log().snapshot_end().index == 41);
  const auto sessions = [&] {
    std::set<std::uint64_t> found;
    for (const Puppet::Sent& sent : puppet.sent) {
      if (const auto* part = std::get_if<SnapshotPart>(&sent.message)) found.insert(part->session);
    }
    return found.size();
  };
  puppet.say_result(3, 2, 40, 0);  // it has nothing
  puppet.say_result(3, 2, 41, 0);
  REQUIRE(world.run_until([&] { return sessions() > 0; }));
  for (int i = 0; i < 5; ++i) {
    world.run_for(50 * runtime::kMillisecondNs);
    puppet.say_result(3, 2, 41, 0);
    puppet.say_result(2, 2, 0, 41);
  }
  CHECK(sessions() == 1);
}

TEST_CASE("raft fault 13: the only voter leads in a term of its own") {
  runtime::SimWorld world(17);
  runtime::SimHost host(world);
  leave(host, 4, {conf(1, 1), text(4, "a")});
  Puppet puppet(host);
  REQUIRE(puppet.settle());
  CHECK(puppet.node->leads());
  CHECK(puppet.node->term() == 5);
  CHECK(puppet.machine.texts() == Texts{"a"});
}

TEST_CASE("raft fault 14: a configuration leaves when it is on the leader's disk") {
  runtime::SimWorld world(18);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  puppet.lead();
  puppet.say_result(3, 2, 0, 2);
  REQUIRE(puppet.node->leads());
  REQUIRE(puppet.settle());
  puppet.sent.clear();
  puppet.env.enter([&] {
    puppet.node->set_server({{3}, "node3", Role::kStandby}, [](const runtime::Status&) {});
  });
  bool left = false;
  while (!left && world.step()) {
    while (const auto* append = puppet.next<AppendEntries>()) {
      if (append->entries.empty()) continue;
      left = true;
      CHECK(puppet.stored() == 3);
    }
    if (puppet.state() != RaftState::kLeader) break;
  }
  CHECK(left);
}

TEST_CASE("raft fault 15: who is no voter forgets a leader that is silent") {
  runtime::SimWorld world(19);
  runtime::SimHost host(world);
  Configuration configuration = voters(3);
  configuration[0].role = Role::kStandby;
  leave(host, 1, {{1, EntryKind::kChange, encode_configuration(configuration)}});
  Puppet puppet(host);
  puppet.say_append(2, 2, 1, 1, 1);
  CHECK(puppet.node->leader().value == 2);
  puppet.ask_vote(3, 3, 1, 1);
  const auto* answer = puppet.await<VoteResult>();
  REQUIRE(answer != nullptr);
  CHECK_FALSE(answer->granted);
  REQUIRE(world.run_until([&] { return puppet.node->leader().value == 0; }));
  puppet.ask_vote(3, 3, 1, 1);
  answer = puppet.await<VoteResult>();
  REQUIRE(answer != nullptr);
  CHECK(answer->granted);
}

TEST_CASE("raft fault 16: the refusal of a pre-vote tells the term") {
  runtime::SimWorld world(20);
  runtime::SimHost host(world);
  leave(host, 9, {conf(1, 2)});
  Puppet puppet(host);
  puppet.say(2, VoteRequest{5, {2}, {4, 7}, false, true});
  const auto* answer = puppet.next<VoteResult>();
  REQUIRE(answer != nullptr);
  CHECK_FALSE(answer->granted);
  CHECK(answer->term == 9);
}

TEST_CASE("raft fault 10: who does not know yet that it is a voter votes") {
  runtime::SimWorld world(15);
  runtime::SimHost host(world);
  Configuration configuration = voters(2);
  configuration[0].role = Role::kStandby;
  leave(host, 1, {{1, EntryKind::kChange, encode_configuration(configuration)}});
  Puppet puppet(host);
  puppet.ask_vote(2, 2, 2, 1);
  const auto* answer = puppet.await<VoteResult>();
  REQUIRE(answer != nullptr);
  CHECK(answer->granted);
  CHECK(puppet.node->members() == configuration);
}

TEST_CASE("raft fault 6: a configuration in the middle of a message is rolled back alone") {
  runtime::SimWorld world(21);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  // Five voters are agreed on, though no message says so. Seven are not.
  SUBCASE("two in one message") {
    puppet.say_append(2, 1, 1, 1, 1, {text(1, "a"), conf(1, 5), text(1, "b"), conf(1, 7)});
  }
  SUBCASE("each at the start of a message") {
    puppet.say_append(2, 1, 1, 1, 1, {text(1, "a")});
    puppet.say_append(2, 1, 2, 1, 1, {conf(1, 5), text(1, "b")});
    puppet.say_append(2, 1, 4, 1, 1, {conf(1, 7)});
  }
  puppet.say_append(3, 2, 4, 1, 1, {text(2, "c")});
  REQUIRE(puppet.settle());
  CHECK(puppet.node->members() == voters(5));
  // libraft agrees: it asks four others, and two votes make a majority where one does not.
  REQUIRE(world.run_until([&] { return puppet.state() == RaftState::kCandidate; }));
  std::set<std::uint32_t> asked;
  while (puppet.next<VoteRequest>() != nullptr) asked.insert(puppet.last_to().value);
  CHECK(asked == std::set<std::uint32_t>{2, 3, 4, 5});
}

TEST_CASE("raft fault 8: a delayed message does not lower the commit index") {
  runtime::SimWorld world(22);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3), text(1, "a")});
  Puppet puppet(host);
  puppet.say_append(2, 1, 2, 1, 3, {text(1, "b")});
  puppet.say_append(2, 1, 1, 1, 4);  // before "b" is stored
  REQUIRE(puppet.settle());
  CHECK(puppet.machine.texts() == Texts{"a", "b"});
}

TEST_CASE("raft fault 10: a vote given as a standby still counts after the promotion") {
  runtime::SimWorld world(23);
  runtime::SimHost host(world);
  Configuration configuration = voters(3);
  configuration[0].role = Role::kStandby;
  leave(host, 1, {{1, EntryKind::kChange, encode_configuration(configuration)}});
  Puppet puppet(host);
  puppet.ask_vote(2, 2, 2, 1);
  REQUIRE(puppet.await<VoteResult>()->granted);
  puppet.say_append(2, 2, 1, 1, 1, {conf(1, 3)});
  REQUIRE(puppet.settle());
  puppet.ask_vote(3, 2, 2, 1, true);
  CHECK_FALSE(puppet.await<VoteResult>()->granted);
}

TEST_CASE("raft fault 13: the only voter that was deposed leads in a new term") {
  runtime::SimWorld world(24);
  runtime::SimHost host(world);
  leave(host, 4, {conf(1, 1)});
  Puppet puppet(host);
  REQUIRE(world.run_until([&] { return puppet.node->leads(); }));
  puppet.say_append(2, 9, 0, 0, 0);  // a server that was removed
  SUBCASE("after its election timeout") {}
  SUBCASE("when it is asked to take over") { puppet.say(2, TimeoutNow{9, puppet.log().end()}); }
  REQUIRE(world.run_until([&] { return puppet.node->leads(); }));
  CHECK(puppet.node->term() == 10);
}

TEST_CASE("raft fault 17: a follower that lost acknowledged entries gets them again") {
  runtime::SimWorld world(25);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3), text(1, "a")});
  Puppet puppet(host);
  puppet.win(2, {2});
  REQUIRE(puppet.settle());
  puppet.say_result(3, 2, 0, 3);
  // Node 2 is healthy. Node 3 has only the first entry left.
  puppet.sent.clear();
  bool resent = false;
  for (int i = 0; i < 40 && !resent; ++i) {
    world.run_for(50 * runtime::kMillisecondNs);
    for (const Puppet::Sent& sent : std::exchange(puppet.sent, {})) {
      if (const auto* vote = std::get_if<VoteRequest>(&sent.message)) {
        CHECK(vote->disrupt_leader);
        puppet.say_vote(sent.to.value, vote->term, vote->pre_vote);
      }
      const auto* append = std::get_if<AppendEntries>(&sent.message);
      if (append == nullptr) continue;
      const bool rejects = sent.to.value == 3 && append->previous_index > 1;
      resent = resent || (sent.to.value == 3 && !rejects && !append->entries.empty());
      puppet.say_result(sent.to.value, append->term, rejects ? append->previous_index : 0,
                        rejects ? 1 : append->last_index());
    }
  }
  CHECK(resent);
}

TEST_CASE("raft fault 17: one delayed rejection starts no election") {
  runtime::SimWorld world(26);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3), text(1, "a")});
  Puppet puppet(host);
  puppet.win(2, {2});
  REQUIRE(puppet.settle());
  for (int i = 0; i < 10; ++i) {
    puppet.say_result(3, 2, 0, 3);
    puppet.say_result(3, 2, 2, 1);
    world.run_for(100 * runtime::kMillisecondNs);
  }
  CHECK(puppet.node->leads());
  CHECK(puppet.node->term() == 2);
}

TEST_CASE("raft fault 18: a late pre-vote does not raise a follower's term") {
  runtime::SimWorld world(27);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  puppet.say_vote(2, 2, true);
  CHECK(puppet.node->term() == 1);
}

TEST_CASE("raft fault 19: a successor is asked to take over once it has the whole log") {
  runtime::SimWorld world(28);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3), text(1, "a")});
  Puppet puppet(host);
  puppet.lead();
  puppet.env.enter([&] { puppet.node->transfer_leadership({3}, [](const runtime::Status&) {}); });
  puppet.say_result(3, 2, 0, 2);
  CHECK(puppet.next<TimeoutNow>() == nullptr);
  puppet.say_result(3, 2, 0, 3);
  CHECK(puppet.next<TimeoutNow>() != nullptr);
}

TEST_CASE("raft fault 20: an idle follower gets a new entry without waiting for a heartbeat") {
  runtime::SimWorld world(29);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  puppet.win(2, {2});
  REQUIRE(puppet.settle());
  for (int i = 0; i < 4; ++i) {  // node 3 is silent, so libraft stops pipelining to it
    puppet.say_result(2, 2, 0, 2);
    world.run_for(100 * runtime::kMillisecondNs);
  }
  puppet.sent.clear();
  puppet.env.enter([&] { puppet.node->propose({"a"}, [](Proposed, Index) {}); });
  std::set<std::uint32_t> reached;
  while (const auto* append = puppet.next<AppendEntries>()) {
    CHECK(append->entries.size() == 1);
    reached.insert(puppet.last_to().value);
  }
  CHECK(reached == std::set<std::uint32_t>{2, 3});
}

TEST_CASE(
    "raft: another leader in our term, and one who contradicts what is committed, are refused") {
  runtime::SimWorld world(11);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3), text(1, "a")});
  Puppet puppet(host);
  puppet.lead();
  {
    runtime::set_log_level(runtime::LogLevel::kInfo);
    ringtail::test::Captured log;
    for (int round = 0; round < 2; ++round) puppet.say_append(3, 2, 1, 1, 3, {text(2, "x")});
    runtime::set_log_level(runtime::LogLevel::kNone);
    const std::string lines = log.text();
    CHECK(lines.find("the cluster is split") != std::string::npos);
    CHECK(lines.find("the cluster is split") == lines.rfind("the cluster is split"));
  }
  CHECK(puppet.node->leads());
  puppet.say_append(3, 3, 1, 1, 3, {text(3, "x")});
  REQUIRE(puppet.settle());
  CHECK(puppet.machine.texts() == Texts{"a"});
  CHECK(puppet.lost.ok());
  CHECK(puppet.node->dropped_messages() >= 2);
}

}  // namespace raft_faults_test
