// MR9: what a copy has that is not of the queue's history is kept aside, and never merged.
#include <doctest/doctest.h>

#include "queue/store/journal/journal_format.h"
#include "tests/sim/mirror_world.h"

namespace mr9_kept_aside {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

std::string messages_in(std::span<const std::uint8_t> journal, const std::string& path) {
  std::string text;
  const auto scan = store::scan_journal(journal, path, [&](const store::JournalRecord& record) {
    std::vector<store::StoredMessage> messages;
    const auto status = store::read_publish(record, journal, messages);
    for (const store::StoredMessage& one : messages) {
      if (!text.empty()) text += " ";
      text += std::to_string(store::number_of(one.position)) + ":" + body_of(one.message);
    }
    return status;
  });
  REQUIRE(scan.ok());
  CHECK(scan.value().damages.empty());
  return text;
}

// The messages in the journals of whole replicas that a node has set aside.
std::string replicas_set_aside(MirrorWorld& world, std::uint32_t node) {
  const auto& drive = world.hosts[node - 1]->drive();
  std::string text;
  for (const std::string& path : drive.paths()) {
    if (!path.starts_with("/data/set_aside/") || !path.ends_with("/journal")) continue;
    text += messages_in(drive.content(path).value(), path);
  }
  return text;
}

// "number:body ..." of a file.
std::string content_of(MirrorWorld& world, std::uint32_t node, const std::string& path) {
  const auto content = world.hosts[node - 1]->drive().content(path);
  REQUIRE(content.ok());
  const std::span<const std::uint8_t> all = content.value();
  std::size_t size = 0;
  const auto header = read_cut_tail_header(all, path, size);
  REQUIRE(header.ok());
  CHECK(header.value().vhost == "/");
  CHECK(header.value().name == "q");
  return messages_in(all.subspan(size), path);
}

TEST_CASE_FIXTURE_IN(
    kEveryMode, MirrorStageOnDisks,
    "what a master had taken when it was cut off is kept aside, and not in the queue twice") {
  for (const char* body : {"1", "2"}) channel.publish(body);
  world.settle();
  for (const char* body : {"3", "4"}) channel.publish(body);
  while (world.deliver(4, 1)) {
  }
  world.cut_off(1, 1);
  world.settle();
  channel.look();
  world.settle();
  CHECK(joined(channel.confirmed) == "1 2 3 4");
  world.go_on(1, 2);
  world.settle_for(3000);
  REQUIRE(world.members() == "b c a");
  const auto files = world.kept_aside(1);
  REQUIRE(files.size() == 1);
  CHECK(content_of(world, 1, files.front()) == "3:3 4:4");
  CHECK(world.kept_aside(2).empty());
  MirrorChannel drain(world, "q");
  drain.consume(true);
  world.settle();
  CHECK(joined(drain.delivered) == "1 2 3 4");
}

// The next master has less than others: they cut what it lacks.
TEST_CASE_IN(kEveryMode, "what the ring cuts is kept aside") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  const Qid qid = world.declare("q");
  MirrorChannel channel(world, "q");
  channel.persistent = true;
  channel.publish("1");
  world.settle();
  channel.publish("2");
  while (world.deliver(4, 1)) {
  }
  while (world.deliver(1, 2)) {
  }
  // On its way from b to c.
  world.links[{2, 3}].clear();
  world.log.push_back(metadata::TransferQueue{"/", "q", qid, NodeId{3}});
  while (world.apply(3) || world.apply(4)) {
  }
  channel.look();
  world.settle_for(3000);
  CHECK(joined(channel.confirmed) == "1 2");
  for (const std::uint32_t node : {1U, 2U}) {
    // GM15. In a direct view the new master adopts the entry instead.
    const auto files = world.kept_aside(node);
    REQUIRE(files.size() == (world.mode.direct() ? 0 : 1));
    for (const std::string& file : files) CHECK(content_of(world, node, file) == "2:2");
  }
  CHECK(world.kept_aside(3).empty());
}

TEST_CASE_FIXTURE_IN(kDirect, MirrorStageOnDisks,
                     "an entry that only a demoted mirror has is truncated and set aside") {
  channel.publish("1");
  world.settle();
  const auto record = world.record();
  world.log.push_back(metadata::ChangeView{"/", "q", record->qid, record->view->epoch,
                                           record->view->revision,
                                           metadata::ViewChangeKind::kDemote, NodeId{2}, 1});
  world.settle();
  REQUIRE(world.members() == "a c b?");
  channel.publish("2");
  while (world.deliver(4, 1) || world.deliver(1, 2)) {
  }
  world.lose(1);
  // Node b answers before the new master has committed and released its first entry.
  for (const std::uint32_t id : {2U, 3U}) world.apply(id);
  while (world.deliver(3, 2) || world.deliver(2, 3)) {
  }
  world.settle_for(3000);
  CHECK(world.members() == "c b");
  CHECK(world.process().stats().messages_ready == 1);
  const auto files = world.kept_aside(2);
  REQUIRE(files.size() == 1);
  CHECK(content_of(world, 2, files.front()) == "2:2");
}

// MR11
TEST_CASE_IN(kEveryMode, "what was lost with a master is kept aside when it comes back") {
  for (const bool killed : {true, false}) {
    CAPTURE(killed);
    MirrorWorld world(MirrorWorld::Disks::kKept);
    const auto pass = [&world](int rounds) {
      for (int round = 0; round < rounds; ++round) {
        world.settle();
        world.pass(300);
      }
    };
    world.mirrors.automatic_sync = false;
    world.mirrors.promote_unsynced_on_failure = true;
    world.declare("q");
    MirrorChannel channel(world, "q");
    channel.persistent = true;
    for (const char* body : {"1", "2"}) channel.publish(body);
    world.settle();
    for (const std::uint32_t id : {2U, 3U}) {
      world.lose(id);
      world.settle();
    }
    world.come_back(2, 2);
    pass(10);
    channel.publish("3");
    pass(10);
    REQUIRE(world.members() == "a b?");
    if (killed) {
      world.lose(1);
    } else {
      world.cut_off(1, 1);
    }
    pass(30);
    REQUIRE(world.members() == "b");
    killed ? world.come_back(1, 2) : world.go_on(1, 2);
    pass(10);
    CHECK(world.members() == "b a?");
    world.sync();
    pass(10);
    CHECK(world.members() == "b a");
    const auto files = world.kept_aside(1);
    REQUIRE(files.size() == 1);
    CHECK(content_of(world, 1, files.front()) == "1:1 2:2");
    // b had them, too, on its disk, when it came back.
    if (world.mode.level == 0) {
      const auto former = world.kept_aside(2);
      REQUIRE(former.size() == 1);
      CHECK(content_of(world, 2, former.front()) == "1:1 2:2");
    } else {
      // MR15. It had retained its files, and sets them aside whole.
      CHECK(replicas_set_aside(world, 2) == "1:1 2:2");
    }
    MirrorChannel drain(world, "q");
    drain.consume(true);
    pass(3);
    CHECK(joined(drain.delivered) == "3");
  }
}

TEST_CASE_IN(kEveryMode, "the oldest of what is kept aside goes when there is too much of it") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  world.declare("q");
  const auto record = world.record();
  std::vector<store::StoredMessage> messages(1);
  Message::Traits traits;
  traits.persistent = true;
  messages[0].message = make_message(std::string(1000, 'x'), traits);
  messages[0].position = 1;
  std::string second;
  {
    CutTails tails(*world.node(1).stores, 3000);
    tails.keep(*record, messages);
    world.pass(10);
    tails.keep(*record, messages);
    world.pass(10);
    REQUIRE(world.kept_aside(1).size() == 2);
    second = world.kept_aside(1)[1];
  }
  // Those of a former start count, too.
  CutTails tails(*world.node(1).stores, 3000);
  tails.keep(*record, messages);
  world.pass(10);
  REQUIRE(world.kept_aside(1).size() == 2);
  CHECK(world.kept_aside(1)[0] == second);
  messages[0].message = make_message("x", {});
  tails.keep(*record, messages);
  CHECK(world.kept_aside(1).size() == 2);
}

}  // namespace mr9_kept_aside
