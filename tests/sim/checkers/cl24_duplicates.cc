// CL24: a copy of a data directory does not displace the running member.
#include "tests/sim/cluster_machines.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::cl24_duplicates {

namespace {

// Of four machines, the first three form a cluster and the last is a spare.
void start_three(Cluster& cluster) {
  cluster.together.listed.resize(3);
  for (std::uint32_t number = 1; number <= 3; ++number) cluster.start(number, cluster.together);
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
}

void copy_to_spare(Cluster& cluster, std::uint32_t number) {
  runtime::SimEnv env(cluster.host(4));
  const runtime::SimDrive& drive = cluster.host(number).drive();
  for (const std::string& path : drive.paths()) {
    REQUIRE(env.disk().make_directory(path.substr(0, path.rfind('/'))).ok());
    const std::vector<std::uint8_t> content = drive.content(path).value();
    REQUIRE(env.disk().replace(path, runtime::as_text(content)).ok());
  }
}

}  // namespace

TEST_CASE("CL24: a copy is refused and stays out, under another name or the same") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(6); ++seed) {
    CAPTURE(seed);
    Cluster cluster(seed, 4);
    start_three(cluster);
    for (std::uint32_t number = 1; number <= 3; ++number) cluster.stop(number);
    const auto original = static_cast<std::uint32_t>(seed % 3 + 1);  // 3 is the only voter
    copy_to_spare(cluster, original);
    start_three(cluster);
    const auto life = cluster.node(original)->control().metadata().life();
    SimClusterOptions copy;
    if (seed % 2 == 0) copy.name = ClusterNode::name_of(original);
    cluster.start(4, copy);
    REQUIRE(cluster.run_until(
        [&] {
          REQUIRE(cluster.node(original)->control().holds_lease());
          return !cluster.node(4)->ended().ok();
        },
        10));
    CHECK(cluster.node(4)->ended().text().find("two processes claim one") != std::string::npos);
    CHECK(cluster.node(original)->control().metadata().life() == life);
    cluster.kill(4);
    cluster.stop(original);
    cluster.start(4, copy);
    CHECK(cluster.node(4)->ended().text().find("/data/duplicate") != std::string::npos);
  }
}

TEST_CASE("CL24: a node that restarts or moves is not taken for a copy") {
  Cluster cluster(first_seed(), 4);
  start_three(cluster);
  const std::uint32_t follower = cluster.node(1)->control().raft().leads() ? 2 : 1;
  std::uint64_t seconds = 1;
  SUBCASE("after its process has ended") { cluster.kill(follower); }
  SUBCASE("after its machine has vanished, leaving its connections open") {
    cluster.host(follower).power_off();
    cluster.kill(follower);
    seconds = 5;
  }
  copy_to_spare(cluster, follower);
  cluster.start(4, {});
  CHECK(cluster.run_until([&] { return cluster.node(4)->serves(); }, seconds));
}

}  // namespace ringtail::sim::cl24_duplicates
