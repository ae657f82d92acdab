// One disk of three is damaged, hangs or fails, at a moment and in a way that the seed chooses. No
// confirmed message may be lost, and the cluster must converge without an operator.
#include "tests/sim/body_files.h"
#include "tests/sim/disk_world.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::disk_faults_test {

namespace {

const std::vector<std::string> kQueues = {"classic", "priority", "quorum", "short"};
const std::vector<std::string> kParts = {
    "/journal/", "/journal",  "/journal_oldest/", ".seg",   "/index", "/queues/",
    "/node",     "/raft/log", "/raft/ballot",     "/raft/", "/data/"};

const std::vector<std::string> kPartsWithBodies = {".bodies", ".bodies", ".bodies", "/journal/",
                                                   ".seg",    "/index",  "/queues/"};

enum class Load : std::uint8_t { kPlain, kKeys, kSharedBodies };

enum class Moment : std::uint8_t {
  kRunning,
  kOneStopped,
  kAllKilled,
  kAllStopped,
  kHang,
  kFailure
};

void traffic(DiskWorld& world, std::uint64_t limit_ms) {
  runtime::SimRng& rng = world.brokers.world.rng();
  for (const std::string& queue : kQueues) {
    world.publish(queue, rng.below(queue == "short" ? 3 : 40), limit_ms);
  }
}

// The node's disk is slow, or its messages take long, but it is not declared down.
void begin_to_lag(DiskWorld& world, std::uint32_t node) {
  runtime::SimRng& rng = world.brokers.world.rng();
  const std::uint64_t delay_ns = rng.between(100, 300) * runtime::kMillisecondNs;
  if (rng.chance(0.5)) {
    runtime::SimDiskOptions& disk = world.brokers.host(node).drive().options();
    disk.sync_min_ns = disk.sync_max_ns = delay_ns;
    return;
  }
  for (const std::uint32_t other : {node % 3 + 1, (node + 1) % 3 + 1}) {
    world.brokers.world.network().paths().set_delay(world.brokers.host(other),
                                                    world.brokers.host(node), delay_ns, delay_ns);
  }
}

void end_lag(DiskWorld& world, std::uint32_t node) {
  world.brokers.host(node).drive().options() = {};
  for (const std::uint32_t other : {node % 3 + 1, (node + 1) % 3 + 1}) {
    world.brokers.world.network().paths().set_delay(world.brokers.host(other),
                                                    world.brokers.host(node), 0, 0);
  }
}

void halt(DiskWorld& world, Moment moment, std::uint32_t victim, std::uint32_t last) {
  if (moment == Moment::kOneStopped) {
    world.stop(victim);
    traffic(world, 5000);
  } else if (moment == Moment::kAllKilled) {
    traffic(world, 0);
    world.kill_all();
  } else if (moment == Moment::kAllStopped) {
    for (std::uint32_t step = 0; step < 3; ++step) world.stop((last + step) % 3 + 1);
  }
}

void outage(DiskWorld& world, Moment moment, std::uint32_t victim) {
  runtime::SimDrive& drive = world.brokers.host(victim).drive();
  drive.set_hanging(moment == Moment::kHang);
  if (moment == Moment::kFailure)
    drive.fail_call(runtime::SimDiskCall::kWrite, 1, runtime::Code::kIo, 1'000'000);
  world.through = victim % 3 + 1;
  traffic(world, world.brokers.world.rng().between(100, 5000));
  drive.set_hanging(false);
  drive.forget_failures();
  world.pass(6000);
  world.through = 0;
}

void declare_queues(DiskWorld& world, bool deduplicate) {
  for (const std::string queue : {"classic", "short", "priority", "quorum"}) {
    amqp::FieldTable arguments;
    queue == "quorum" ? arguments.set("x-queue-type", "quorum")
                      : arguments.set("x-ha-policy", "all");
    if (queue == "priority") arguments.set("x-max-priority", 2);
    if (deduplicate) arguments.set("x-message-deduplication", true).set("x-cache-size", 10'000);
    const auto node = static_cast<std::uint32_t>(world.brokers.world.rng().between(1, 3));
    world.declare(queue, node, arguments);
  }
}

// The victim's queues then have the same bodies in the same files.
void fan_out(DiskWorld& world, std::uint32_t victim) {
  world.copies_to = {"priority", "quorum"};
  for (int round = 0; round < 20 && body_files(world.brokers.host(victim).drive()).size() < 6;
       ++round) {
    world.publish("classic", 8);
  }
  world.copies_to.clear();
  REQUIRE(body_files(world.brokers.host(victim).drive()).size() >= 6);
}

void check_whole(DiskWorld& world, std::uint32_t victim, bool keeps_keys) {
  for (const std::string& queue : kQueues) {
    CAPTURE(queue);
    // The repaired replica must be whole too.
    world.propose(
        cluster::metadata::TransferQueue{"/", queue, world.record(queue)->qid, world.id(victim)});
    REQUIRE(world.lost(queue) == 0);
    REQUIRE(world.view(queue).loss.epoch() == 0);
    if (keeps_keys) REQUIRE(world.resend_confirmed(queue) == 0);
    REQUIRE(world.await([&] { return world.publish(queue, 1) == 1; }));
  }
}

void run(std::uint64_t seed, bool one_lags, Load load = Load::kPlain) {
  const bool deduplicate = load == Load::kKeys;
  const bool shares = load == Load::kSharedBodies;
  DiskWorld world(seed, seed % 5 == 0 ? 2 : 0,
                  shares ? DiskWorld::Sizes::kLargeBodies : DiskWorld::Sizes::kSmall);
  runtime::SimRng& rng = world.brokers.world.rng();
  const auto some_node = [&rng] { return static_cast<std::uint32_t>(rng.between(1, 3)); };
  declare_queues(world, deduplicate);
  const std::uint32_t victim = some_node();
  if (shares) fan_out(world, victim);
  DiskWorld::Files before;
  for (int round = 0; round < 3; ++round) {
    if (round == 0 || rng.chance(0.5)) before = world.files(victim);
    traffic(world, 5000);
    for (const std::string& queue : kQueues) world.consume(queue, rng.below(8));
  }
  const std::uint32_t laggard = one_lags ? some_node() : 0;
  if (one_lags) {
    begin_to_lag(world, laggard);
    traffic(world, 5000);
  }
  const auto moment = static_cast<Moment>(seed % 6);
  const auto how = static_cast<Damage>(rng.below(4));
  const std::vector<std::string>& parts = shares ? kPartsWithBodies : kParts;
  const std::string& part = parts[rng.below(parts.size())];
  const bool everything = part == "/data/" && how >= Damage::kDelete;
  const bool all = everything || (part != "/node" && part != "/data/" && rng.chance(0.4));
  // The documented exception: the last node to stop has the only current copy of the metadata.
  const std::uint32_t last = everything ? victim % 3 + 1 : some_node();
  // Another one: only the journal has the keys, and newer queue files hide that it has reverted.
  const bool keeps_keys = deduplicate && !(how == Damage::kStale && part.starts_with("/journal"));
  INFO("moment " << seed % 6 << ", damage " << static_cast<int>(how) << " to " << part
                 << std::string(all ? "*" : "") << " on node " << victim);
  halt(world, moment, victim, last);
  moment >= Moment::kHang ? outage(world, moment, victim)
                          : world.damage(victim, part, how, all, before);
  for (std::uint32_t step = 0, first = some_node(); step < 3; ++step) {
    const std::uint32_t node = (first + step) % 3 + 1;
    if (rng.chance(0.2)) world.brokers.set_shards(node, static_cast<std::uint16_t>(some_node()));
    if (world.brokers.node(node) == nullptr) world.brokers.start(node);
    world.pass(rng.below(600));
  }
  if (rng.chance(0.6)) traffic(world, rng.below(300));
  if (rng.chance(0.3)) {  // in the middle of the repair
    world.pass(rng.below(2000));
    rng.chance(0.5) ? world.kill_all() : world.brokers.crash(some_node());
  }
  if (one_lags) end_lag(world, laggard);
  world.converge();
  check_whole(world, victim, keeps_keys);
  world.converge();
  if (!shares) return;
  for (const std::string& queue : kQueues) world.consume(queue);
  CHECK(world.await([&] { return world.count_body_files() == 0; }));
}

}  // namespace

TEST_CASE("one bad disk loses no confirmed message") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(100); ++seed) {
    SUBCASE(("seed " + std::to_string(seed)).c_str()) { run(seed, false); }
  }
}

TEST_CASE("one bad disk loses no confirmed message while a replica lags") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(100); ++seed) {
    SUBCASE(("seed " + std::to_string(seed)).c_str()) { run(seed, true); }
  }
}

TEST_CASE("one bad disk loses no deduplication key") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(48); ++seed) {
    SUBCASE(("seed " + std::to_string(seed)).c_str()) { run(seed, seed / 6 % 2 == 1, Load::kKeys); }
  }
}

TEST_CASE("one bad disk loses no shared body") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(36); ++seed) {
    SUBCASE(("seed " + std::to_string(seed)).c_str()) {
      run(seed, seed / 6 % 2 == 1, Load::kSharedBodies);
    }
  }
}

// A mirror whose journal has failed receives messages, and then their removals.
TEST_CASE("one bad disk leaves a mirror's count of persistent messages right") { run(1842, true); }

// MR17. In each of these an outdated replica is ahead of a master that was elected alone.
TEST_CASE("one bad disk causes no needless loss report") {
  for (const std::uint64_t seed : {1869U, 2127U, 4251U, 6837U}) {
    SUBCASE(("seed " + std::to_string(seed)).c_str()) { run(seed, false); }
  }
  for (const std::uint64_t seed : {2169U, 2301U, 2703U, 3123U, 3435U, 5265U, 6573U, 7335U, 7731U}) {
    SUBCASE(("seed " + std::to_string(seed)).c_str()) { run(seed, true); }
  }
}

}  // namespace ringtail::sim::disk_faults_test
