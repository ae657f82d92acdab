// Files of a dropped replica that a node finds when it starts while their queue has no master.
#include "queue/store/directory_name.h"
#include "tests/sim/disk_world.h"

namespace ringtail::sim::held_directories_test {

namespace {

class HeldFiles {
 public:
  // Stops node 2, and leaves it the files of a half-copied replica.
  void leave_files(const std::vector<std::uint32_t>& replicas) {
    place_on({1, 2, 3});
    world.declare("q", 1, amqp::FieldTable().set("x-max-length", 1000));
    world.publish_to_index("q", 80);
    DiskWorld::Files copied = world.files(2);
    std::erase_if(copied, [&](const auto& file) {
      return !file.first.starts_with(directory) || file.first.ends_with("/index");
    });
    REQUIRE(copied.size() > 1);
    place_on(replicas);
    REQUIRE(world.await([&] { return !world.has_files(2, directory); }));
    world.stop(2);
    runtime::SimEnv env(world.brokers.host(2));
    REQUIRE(env.disk().make_directory(directory).ok());
    for (const auto& [path, content] : copied) {
      REQUIRE(env.disk().replace(path, runtime::as_text(content)).ok());
    }
  }

  void start_without_master() {
    world.brokers.start(2);
    REQUIRE(world.await([&] { return world.brokers.knows_all(2); }));
    world.pass(5000);
    REQUIRE(world.view("q").vacant());
    REQUIRE(has_segments(directory));
  }

  void start_while_master_is_down() {
    leave_files({1});
    world.stop(1);
    start_without_master();
  }

  void place_on(const std::vector<std::uint32_t>& nodes) {
    std::vector<std::string> names;
    names.reserve(nodes.size());
    for (const std::uint32_t node : nodes) names.push_back(BrokerCluster::name_of(node));
    cluster::metadata::PolicyRecord policy{.vhost = "/", .name = "ha", .pattern = ""};
    policy.definition["ha-mode"] = "nodes";
    policy.definition["ha-params"] = std::move(names);
    world.propose(cluster::metadata::PutPolicy{std::move(policy)});
  }

  bool has_segments(const std::string& under) {
    return std::ranges::any_of(world.files(2), [&](const auto& file) {
      return file.first.starts_with(under) && file.first.ends_with(".seg");
    });
  }

  DiskWorld world{1};
  const std::string directory = "/data/queues/" + queue::store::directory_name("/", "q").value();
};

}  // namespace

TEST_CASE_FIXTURE(HeldFiles, "a held directory is removed when its queue has a master again") {
  start_while_master_is_down();
  world.brokers.start(1);
  CHECK(world.await([&] { return !world.has_files(2, directory); }));
  CHECK_FALSE(has_segments("/data/set_aside/"));
  CHECK(world.lost("q") == 0);
}

TEST_CASE_FIXTURE(HeldFiles, "a held directory is set aside when its queue is deleted") {
  start_while_master_is_down();
  world.propose(cluster::metadata::ForgetNode{world.id(1), true});
  CHECK(world.await([&] { return has_segments("/data/set_aside/"); }));
  CHECK_FALSE(world.has_files(2, directory));
}

TEST_CASE_FIXTURE(HeldFiles, "a held directory is set aside when its queue loses messages") {
  leave_files({1, 3});
  for (const std::uint32_t node : {1U, 3U}) {
    world.brokers.kill(node);
    world.damage(node, directory, Damage::kDelete, true);
    world.brokers.start(node);
  }
  REQUIRE(world.await([&] { return world.view("q").needs_promotion(); }));
  start_without_master();
  world.propose(cluster::metadata::PromoteReplica{"/", "q", world.record("q")->qid});
  CHECK(world.await([&] { return has_segments("/data/set_aside/"); }));
  CHECK(world.view("q").has_unacknowledged_loss());
  CHECK_FALSE(world.has_files(2, directory));
}

TEST_CASE_FIXTURE(HeldFiles, "a new replica does not share a held directory") {
  start_while_master_is_down();
  place_on({1, 2, 3});
  world.converge();
  CHECK(has_segments("/data/set_aside/"));
  world.stop(1);
  CHECK(world.lost("q") == 0);
}

}  // namespace ringtail::sim::held_directories_test
