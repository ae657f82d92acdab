// CL21: discovery forms one cluster, and a founder that has lost its disk founds no second one.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/sim/broker_cluster.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::cl21_discovery {

namespace {

using Backend = runtime::DiscoveryConfig::Backend;

std::string pod_host(std::uint32_t number) { return "mq-" + std::to_string(number - 1) + ".nodes"; }

// The list stands for a common --join list.
void use_backend(BrokerCluster& brokers, Backend backend, std::uint32_t size_hint) {
  std::vector<std::string> addresses;
  for (std::uint32_t number = 1; number <= 3; ++number) {
    addresses.push_back(BrokerCluster::address_of(number));
    brokers.world.network().set_name(pod_host(number), {addresses.back()});
  }
  brokers.world.network().set_name("nodes", addresses);
  brokers.configure = [=](std::uint32_t number, runtime::Config& config) {
    config.node_name = "n@" + pod_host(number);
    config.cluster.peers.clear();
    config.cluster.discovery = {.backend = backend, .hostname = "nodes", .size_hint = size_hint};
    if (backend != Backend::kList) return;
    for (const std::string& one : addresses)
      config.cluster.join.push_back({one, config.cluster.port});
  };
}

void await_one(BrokerCluster& brokers) {
  brokers.start_all();
  REQUIRE_MESSAGE(
      brokers.world.run_until([&] { return brokers.is_one(); }, 90 * runtime::kSecondNs),
      brokers.why_not_one());
}

void lose_disk(BrokerCluster& brokers, std::uint32_t number) {
  runtime::SimDrive& drive = brokers.host(number).drive();
  for (const std::string& path : drive.paths()) {
    if (path != "/data/cookie") drive.damage(path, std::nullopt);
  }
}

}  // namespace

TEST_CASE("CL21: discovery forms one cluster, also when nodes return empty") {
  for (const Backend backend : {Backend::kList, Backend::kDns, Backend::kKubernetes}) {
    for (std::uint32_t seed = 1; seed <= 6; ++seed) {
      CAPTURE(static_cast<int>(backend));
      CAPTURE(seed);
      BrokerCluster brokers(seed, 3, 1, false);
      use_backend(brokers, backend, seed % 2 * 3);
      for (std::uint32_t step = 0; step < 3; ++step) {
        brokers.start((seed + step) % 3 + 1);
        brokers.world.run_for(brokers.world.rng().below(5 * runtime::kSecondNs));
      }
      await_one(brokers);
      for (std::uint32_t number = 1; number <= 3; ++number) brokers.kill(number);
      lose_disk(brokers, 1);
      brokers.start(1);
      brokers.world.run_for(20 * runtime::kSecondNs);
      CHECK_FALSE(brokers.node(1)->ready());
      await_one(brokers);
    }
  }
}

TEST_CASE("CL21: the first pod of a StatefulSet starts alone only if no size is given") {
  for (const std::uint32_t size_hint : {0U, 3U}) {
    BrokerCluster brokers(1, 3, 1, false);
    use_backend(brokers, Backend::kKubernetes, size_hint);
    for (const std::uint32_t number : {2U, 3U})
      brokers.world.network().set_name(pod_host(number), {});
    brokers.start(1);
    brokers.world.run_for(20 * runtime::kSecondNs);
    CHECK(brokers.node(1)->ready() == (size_hint == 0));
    use_backend(brokers, Backend::kKubernetes, size_hint);
    await_one(brokers);
  }
}

TEST_CASE("another node may fail as soon as one with a new disk is ready") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(30); ++seed) {
    CAPTURE(seed);
    BrokerCluster brokers(seed, 3, 1, false);
    brokers.start_all();
    REQUIRE(brokers.world.run_until([&] { return brokers.is_one(); }, 60 * runtime::kSecondNs));
    brokers.kill(2);
    lose_disk(brokers, 2);
    brokers.start(2);
    REQUIRE(
        brokers.world.run_until([&] { return brokers.node(2)->ready(); }, 60 * runtime::kSecondNs));
    brokers.kill(1);
    lose_disk(brokers, 1);
    brokers.start(1);
    CHECK(brokers.world.run_until([&] { return brokers.is_one(); }, 60 * runtime::kSecondNs));
  }
}

}  // namespace ringtail::sim::cl21_discovery
