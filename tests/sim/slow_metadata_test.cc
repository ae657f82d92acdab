// Raft's log and snapshots cross a slow link once.
#include <doctest/doctest.h>

#include <string>

#include "tests/sim/cluster_machines.h"

namespace ringtail::sim::slow_metadata_test {

Command parameter(std::size_t number, std::size_t bytes) {
  return cluster::metadata::PutParameter{
      {.name = std::to_string(number), .value = '"' + std::string(bytes, 'x') + '"'}};
}

// Node 2 joins node 1, which has that many parameters after `earlier` small changes.
void join_over(std::uint64_t bytes_per_second, std::size_t parameters, std::size_t bytes,
               std::size_t earlier = 0) {
  CAPTURE(bytes_per_second);
  Cluster cluster(1, 2);
  cluster.start(1, {});
  REQUIRE(cluster.run_until([&] { return cluster.all_serve(); }));
  for (; earlier > 0; --earlier) {
    cluster.node(1)->propose(0, parameter(0, earlier % 2), [](const CommandResult&) {});
    cluster.world.run_for(kMillisecondNs);
  }
  for (std::size_t number = 0; number < parameters; ++number) {
    REQUIRE(cluster.propose(1, parameter(number, bytes)).outcome != Outcome::kUnavailable);
  }
  cluster.world.run_for(kSecondNs);
  runtime::SimPaths& paths = cluster.world.network().paths();
  paths.set_bandwidth(cluster.host(1), cluster.host(2), bytes_per_second);
  SimClusterOptions options;
  options.join = {{ClusterNode::host_of(1), kClusterPort}};
  cluster.start(2, options);
  const std::uint64_t allowed = parameters * bytes * 13 / 10;
  CHECK(cluster.run_until([&] { return cluster.all_serve(); }, 5 + allowed / bytes_per_second));
  cluster.world.run_for(3 * kSecondNs);
  CHECK(cluster.is_one());
  CHECK(cluster.node(2)->control().metadata().life() < 15);  // not one every two seconds
  CHECK(paths.bytes_carried(cluster.host(1), cluster.host(2)) <= allowed);
}

TEST_CASE("slow links: a joining node is sent the Raft log once") {
  for (const std::uint64_t rate : {1'250'000U, 12'500'000U, 125'000'000U})
    join_over(rate, 3, 600'000);
}

TEST_CASE("slow links: a joining node is sent a snapshot once, even if that takes over a minute") {
  join_over(60'000, 1, 4'000'000, 4200);  // more entries than a log keeps behind its snapshot
}

TEST_CASE("slow links: a large metadata change is sent once") {
  Cluster cluster(1, 2);
  cluster.start_all();
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  runtime::SimPaths& paths = cluster.world.network().paths();
  paths.set_bandwidth_among({&cluster.host(1), &cluster.host(2)}, 1'250'000);
  const std::uint32_t follower = cluster.node(1)->control().raft().leads() ? 2 : 1;
  CHECK(cluster.propose(follower, parameter(0, 2'000'000)).outcome != Outcome::kUnavailable);
  cluster.world.run_for(5 * kSecondNs);
  CHECK(paths.bytes_carried(cluster.host(1), cluster.host(2)) < 2'600'000);
  CHECK(paths.bytes_carried(cluster.host(2), cluster.host(1)) < 2'600'000);
}

}  // namespace ringtail::sim::slow_metadata_test
