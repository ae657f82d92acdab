// Replicas whose large bodies are in body files, when such a file is damaged or its directory is
// renamed. Random faults are in disk_faults_test.cc.
#include "queue/store/directory_name.h"
#include "queue/store/segment_format.h"
#include "tests/sim/body_files.h"
#include "tests/sim/disk_world.h"

namespace ringtail::sim::shared_bodies_test {

namespace {

// Node 1 has three shards, so at least two of these share their files there.
const std::vector<std::string> kSharing = {"a", "b", "c", "d"};

void fan_out(DiskWorld& world, std::size_t count) {
  for (const std::string& queue : kSharing) world.declare(queue);
  world.copies_to = {kSharing.begin() + 1, kSharing.end()};
  world.publish_to_index(kSharing.front(), count);
  world.copies_to.clear();
}

}  // namespace

TEST_CASE_IN(kTop, "shared bodies: the scrub repairs every queue that has a damaged body") {
  DiskWorld world(1, 5, DiskWorld::Sizes::kLargeBodies);
  fan_out(world, 60);
  const std::size_t damaged = damage_body(world.brokers.host(1).drive(), DiskWorld::body_of(21));
  REQUIRE(damaged > 0);
  REQUIRE(damaged < kSharing.size());
  for (const std::string& queue : kSharing) {
    CHECK(world.await([&] { return world.master_of(queue) != 1; }));
  }
  world.converge();
  world.stop(2);
  world.converge();
  for (const std::string& queue : kSharing) {
    world.propose(
        cluster::metadata::TransferQueue{"/", queue, world.record(queue)->qid, world.id(1)});
    CHECK(world.lost(queue) == 0);
    CHECK(world.master_of(queue) == 1);
  }
  CHECK(world.await([&] { return world.count_body_files() == 0; }));
}

TEST_CASE_IN(kTop, "shared bodies: a replica that lacks a body file loses the election") {
  for (std::uint32_t victim = 1; victim <= 3; ++victim) {
    DiskWorld world(victim, 0, DiskWorld::Sizes::kLargeBodies);
    fan_out(world, 40);
    world.kill_all();
    world.damage(victim, ".bodies", Damage::kDelete, true);
    world.converge();
    for (const std::string& queue : kSharing) {
      CHECK(world.master_of(queue) != victim);
      CHECK(world.lost(queue) == 0);
    }
  }
}

TEST_CASE_IN(kTop, "shared bodies: a node that returns frees the replicas it lost while down") {
  DiskWorld world(1, 0, DiskWorld::Sizes::kLargeBodies);
  fan_out(world, 40);
  world.declare("kept");
  world.publish_to_index("kept", 40);
  const auto directory = [](const std::string& queue) {
    return "/data/queues/" + queue::store::directory_name("/", queue).value();
  };
  world.stop(3);
  runtime::SimDrive& drive = world.brokers.host(3).drive();
  for (const std::string& queue : kSharing) {
    REQUIRE_FALSE(body_files(drive, directory(queue)).empty());
    world.propose(cluster::metadata::DeleteQueue{"/", queue, world.record(queue)->qid});
  }
  // As if the node had stopped before this replica's first sync.
  const std::string unfinished = directory(kSharing.front());
  drive.damage(unfinished + "/queue.new", drive.content(unfinished + "/queue").value());
  for (const char* name : {"/queue", "/index"}) drive.damage(unfinished + name, std::nullopt);
  world.brokers.start_all();
  CHECK(world.await([&] {
    return std::ranges::none_of(drive.paths(), [&](const std::string& path) {
      return path.starts_with("/data/queues/") && !path.starts_with(directory("kept"));
    });
  }));
  CHECK_FALSE(body_files(drive, directory("kept")).empty());
  CHECK(body_files(drive, "/data/set_aside/").empty());
}

// MR5. One mark covers messages that come after it, so the mirrors get no second one.
TEST_CASE_IN(kTop, "a mirror's segments flag the messages that its master may have delivered") {
  namespace store = queue::store;
  DiskWorld world(1);
  world.declare("q");
  REQUIRE(world.publish("q", 1) == 1);
  world.consume("q");
  world.publish_to_index("q", 120);
  std::size_t records = 0;
  for (const auto& [path, content] : world.files(2)) {
    if (!path.ends_with(".seg")) continue;
    store::SegmentWalk walk(store::read_segment_header(content, path).value(),
                            std::span(content).subspan(store::kSegmentHeaderSize),
                            store::kSegmentHeaderSize, path);
    for (; walk.next() == store::SegmentWalk::Next::kRecord; ++records) {
      REQUIRE(walk.message({}).value().delivered);
    }
  }
  CHECK(records > 0);
}

// MR15
TEST_CASE_IN(kTop, "shared bodies: a retained replica keeps them, and repairs a damaged master") {
  for (const bool restart : {false, true}) {
    DiskWorld world(1, 0, DiskWorld::Sizes::kLargeBodies);
    world.declare("q");
    // The mirrors lose this transient message, so they cannot continue in place (MR20).
    const auto client = world.connect(1);
    client->publish(1, "", "q", "0");
    world.publish_to_index("q", 120);
    for (const std::uint32_t node : {3U, 2U}) world.stop(node);
    REQUIRE(damage_body(world.brokers.host(1).drive(), DiskWorld::body_of(81)) == 1);
    world.brokers.start_all();
    REQUIRE(world.await([&] {
      return std::ranges::any_of(body_files(world.brokers.host(2).drive()), [](const auto& path) {
        return path.find(".retained-") != std::string::npos;
      });
    }));
    if (restart) world.kill_all();
    world.converge();
    CHECK(world.lost("q") == 0);
    CHECK(world.master_of("q") != 1);
    CHECK(world.await([&] { return world.count_body_files() == 0; }));
  }
}

// MR16
TEST_CASE_IN(kTopAll, "shared bodies: a replica that is set aside takes its body files along") {
  DiskWorld world(1, 0, DiskWorld::Sizes::kLargeBodies);
  world.declare("q");
  world.publish_to_index("q", 60);
  for (const std::uint32_t node : {3U, 2U}) world.stop(node);
  REQUIRE(world.publish("q", 7) == 7);
  world.stop(1);
  world.damage(1, "/index", Damage::kDelete, true);
  const std::size_t before = body_files(world.brokers.host(1).drive()).size();
  world.brokers.start_all();
  REQUIRE(world.await([&] { return world.view("q").needs_promotion(); }));
  world.propose(cluster::metadata::PromoteReplica{"/", "q", world.record("q")->qid});
  world.converge();
  CHECK(world.lost("q") == 7);
  CHECK(before > 0);
  CHECK(body_files(world.brokers.host(1).drive(), "/data/set_aside/").size() == before);
}

}  // namespace ringtail::sim::shared_bodies_test
