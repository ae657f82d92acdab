// Proposals that say nothing which outlives the node's life (CL18): who has the log alone does not
// wait for its disk with them; and nobody else ever sees what could still be lost.
#include <doctest/doctest.h>

#include "tests/unit/cluster/raft_puppet.h"

namespace raft_transient_test {

using namespace ringtail;
using namespace ringtail::cluster::raft;

namespace {

using Texts = std::vector<std::string>;

void propose(Puppet& puppet, const std::string& text, bool transient) {
  puppet.env.enter([&] {
    puppet.node->propose(
        {text}, [](Proposed, Index) {}, transient);
  });
}

// A node that is the only server, with its barrier on the disk.
void begin_alone(runtime::SimHost& host) { leave(host, 1, {conf(1, 1)}); }

}  // namespace

TEST_CASE("raft transient: who is alone waits for no disk, but in the order of the log") {
  runtime::SimWorld world(1);
  runtime::SimHost host(world);
  begin_alone(host);
  Puppet puppet(host);
  REQUIRE(world.run_until([&] { return puppet.node->leads(); }));
  const auto syncs = host.drive().calls(runtime::SimDiskCall::kSync);
  propose(puppet, "t1", true);
  propose(puppet, "t2", true);
  CHECK(puppet.machine.texts() == Texts{"t1", "t2"});
  CHECK(host.drive().calls(runtime::SimDiskCall::kSync) == syncs);
  propose(puppet, "p3", false);
  propose(puppet, "t4", true);
  CHECK(puppet.machine.texts() == Texts{"t1", "t2"});
  REQUIRE(world.run_until([&] { return puppet.machine.applied.size() == 4; }));
  CHECK(puppet.machine.texts() == Texts{"t1", "t2", "p3", "t4"});
}

TEST_CASE(
    "raft transient: a crash takes the last ones alone, and what follows is of another term") {
  runtime::SimWorld world(2);
  runtime::SimHost host(world);
  begin_alone(host);
  Term term = 0;
  {
    Puppet puppet(host);
    REQUIRE(world.run_until([&] { return puppet.node->leads(); }));
    propose(puppet, "t1", true);
    propose(puppet, "p2", false);
    REQUIRE(world.run_until([&] { return puppet.machine.applied.size() == 2; }));
    propose(puppet, "t3", true);
    CHECK(puppet.machine.texts() == Texts{"t1", "p2", "t3"});
    term = puppet.node->term();
    host.drive().crash();
  }
  Puppet puppet(host);
  REQUIRE(world.run_until([&] { return puppet.node->leads(); }));
  CHECK(puppet.machine.texts() == Texts{"t1", "p2"});
  CHECK(puppet.node->term() > term);
}

TEST_CASE("raft transient: with another server, though it has no vote, all waits for the disk") {
  runtime::SimWorld world(3);
  runtime::SimHost host(world);
  begin_alone(host);
  Puppet puppet(host);
  REQUIRE(world.run_until([&] { return puppet.node->leads(); }));
  const auto stored = [&] { return puppet.stored(); };
  propose(puppet, "t1", true);
  const Index unwritten = stored();
  const auto syncs = host.drive().calls(runtime::SimDiskCall::kSync);
  bool added = false;
  puppet.env.enter([&] {
    puppet.node->set_server({{2}, "node2", Role::kStandby}, [&](const runtime::Status& status) {
      CHECK(status.ok());
      added = true;
    });
  });
  // What it is sent first stands behind the entry that adds it, which is on the disk.
  REQUIRE(world.run_until([&] { return !puppet.sent.empty(); }));
  CHECK(host.drive().calls(runtime::SimDiskCall::kSync) > syncs);
  CHECK(stored() > unwritten);
  REQUIRE(world.run_until([&] { return added; }));
  propose(puppet, "t2", true);
  CHECK(puppet.machine.texts() == Texts{"t1"});
  REQUIRE(world.run_until([&] { return puppet.machine.applied.size() == 2; }));
}

TEST_CASE("raft transient: who shares the log waits for the disk") {
  runtime::SimWorld world(4);
  runtime::SimHost host(world);
  leave(host, 1, {conf(1, 3)});
  Puppet puppet(host);
  puppet.win(2, {2});
  REQUIRE(world.run_until([&] { return puppet.stored() == 2; }));
  puppet.say_result(2, 2, 0, 2);
  REQUIRE(puppet.node->leads());
  propose(puppet, "t1", true);
  CHECK(puppet.stored() == 2);
  REQUIRE(world.run_until([&] { return puppet.stored() == 3; }));
}

}  // namespace raft_transient_test
