// Large bodies that stay in their journal file: stored once, reclaimed, and safe in a crash.
#include <doctest/doctest.h>

#include <algorithm>
#include <numeric>
#include <string>
#include <vector>

#include "broker/runtime/memory_gauge.h"
#include "tests/unit/queue/store_node.h"

namespace store_shared_bodies_test {

using namespace ringtail;
using namespace ringtail::queue::store;
using namespace ringtail::queue::store::test;

namespace {

constexpr std::size_t kBodyBytes = 8000;
constexpr std::uint64_t kFileBytes = 128 * 1024;

StoreOptions small_files() {
  StoreOptions options;
  options.journal.file_size = options.journal.file_size_max = kFileBytes;
  options.write_bytes = 64 * 1024;
  options.load_bytes = 20'000;
  options.link_bytes = 2 * kBodyBytes;
  options.light_messages = 0;
  return options;
}

struct Machine {
  explicit Machine(std::size_t queues, std::uint64_t seed = 1)
      : world(seed), host(world), random(seed), expected(queues), all(queues) {
    std::iota(all.begin(), all.end(), 0);
  }

  // Each body goes to every queue, or to the queues in turn.
  void fill(StoreNode& node, std::size_t bodies, bool fan_out) {
    for (std::size_t at = 0; at < bodies; ++at) {
      node.publish(random.text(kBodyBytes), fan_out ? all : std::vector{at % all.size()});
      node.await_journal();
    }
  }
  void drain(StoreNode& node, std::size_t queue) {
    while (!expected[queue].empty()) node.remove(queue, expected[queue].begin()->first);
  }
  std::vector<std::string> body_files() {
    std::vector<std::string> paths = host.drive().paths();
    std::erase_if(paths, [](const std::string& path) { return !path.ends_with(".bodies"); });
    return paths;
  }
  // Flips a bit of the body wherever it is stored, under any name.
  void damage(const std::string& body) {
    for (const std::string& path : body_files()) {
      std::vector<std::uint8_t> content = host.drive().content(path).value();
      const std::size_t at = as_text(content).find(body);
      if (at == std::string::npos) continue;
      content[at + body.size() / 2] ^= 1;
      host.drive().damage(path, content);
    }
  }
  std::uint64_t disk_calls() {
    const runtime::SimDrive& drive = host.drive();
    using Call = runtime::SimDiskCall;
    return drive.calls(Call::kWrite) + drive.calls(Call::kSync) + drive.calls(Call::kName);
  }
  void rest() { world.run_for(5 * runtime::kSecondNs); }

  runtime::SimWorld world;
  runtime::SimHost host;
  Random random;
  std::vector<Bodies> expected;
  std::vector<std::size_t> all;
};

// The files in use, the next one and spare ones, and the slack of sparse body files.
constexpr std::uint64_t kFixedBytes = 9 * (kFileBytes + kBodyBytes);

}  // namespace

TEST_CASE("shared bodies: a body for many queues is stored once, also after a crash") {
  constexpr std::size_t kBodies = 100;
  Machine machine(20);
  {
    StoreNode node(machine.host, machine.expected, small_files());
    machine.fill(node, kBodies, true);
    CHECK(node.has_expected_messages());
  }
  machine.host.drive().crash();
  StoreNode node(machine.host, machine.expected, small_files());
  CHECK(node.has_expected_messages());
  CHECK(machine.host.drive().used_bytes() < 2 * kBodies * kBodyBytes + kFixedBytes);
  CHECK(node.queue(7).store->disk_bytes() >= kBodies * kBodyBytes);
  for (const std::size_t queue : machine.all) machine.drain(node, queue);
  machine.rest();
  CHECK(machine.body_files().empty());
}

TEST_CASE("shared bodies: a quota charges for them and for headers, as it does for copies") {
  std::vector<std::uint64_t> charged;
  for (const auto level : {runtime::kBaseLevel, runtime::kDeliverySafetyLevel}) {
    Machine machine(4);
    {
      StoreNode node(machine.host, machine.expected, small_files(), level);
      for (int at = 0; at < 60; ++at) {
        node.publish(machine.random.text(kBodyBytes), machine.all);
        for (int small = 0; small < 40; ++small) node.publish("x", {0});
        node.await_journal();
      }
    }
    StoreNode node(machine.host, machine.expected, small_files(), level);
    CHECK(machine.body_files().empty() == (level == runtime::kBaseLevel));
    charged.push_back(node.queue(0).store->disk_bytes());
  }
  CHECK(charged[1] >= charged[0]);
  CHECK(charged[1] < charged[0] * 102 / 100);
}

TEST_CASE("shared bodies: a start links the old journal, except for its last batch") {
  Machine machine(4);
  {
    StoreNode node(machine.host, machine.expected, small_files());
    machine.fill(node, 12, true);
    // Its sync fails, so the next start reads it, but a power cut may still lose it.
    machine.host.drive().fail_call(runtime::SimDiskCall::kSync, 1, runtime::Code::kIo);
    node.publish(machine.random.text(3 * kBodyBytes), machine.all);
    node.await([&] { return !node.stores().journal().failure().ok(); });
  }
  const std::uint64_t before = machine.host.drive().bytes_written();
  {
    const StoreNode node(machine.host, machine.expected, small_files());
    CHECK(machine.host.drive().bytes_written() - before < 5 * kBodyBytes);
  }
  machine.host.drive().options().crash_keeps = 0;
  machine.host.drive().crash();
  StoreNode node(machine.host, machine.expected, small_files());
  CHECK(node.has_expected_messages());
}

TEST_CASE("shared bodies: queues that receive them in a later journal file share them too") {
  Machine machine(10);
  StoreOptions options = small_files();
  options.journal.files = 4;
  StoreNode node(machine.host, machine.expected, options);
  std::vector<queue::MessageRef> messages(12);
  for (queue::MessageRef& one : messages) one = make(machine.random.text(kBodyBytes));
  for (const std::size_t queue : machine.all) {
    for (const queue::MessageRef& one : messages) node.publish(one, {queue});
    if (queue == 0) node.publish(machine.random.text(kFileBytes), {queue});  // ends the file
    node.await_journal();
  }
  node.checkpoint();
  CHECK(machine.body_files().size() == machine.all.size());
  CHECK(node.has_expected_messages());
}

TEST_CASE("shared bodies: a backlog is written once, and consuming it in order copies nothing") {
  constexpr std::size_t kBodies = 400;
  Machine machine(1);
  StoreNode node(machine.host, machine.expected, small_files());
  machine.fill(node, kBodies, false);
  node.checkpoint();
  CHECK(node.has_expected_messages());
  while (!machine.expected[0].empty()) {
    node.remove(0, machine.expected[0].begin()->first);
    machine.world.run_for(runtime::kSecondNs);
  }
  CHECK(machine.host.drive().bytes_written() < kBodies * kBodyBytes * 11 / 10);
}

TEST_CASE("shared bodies: they are copied below their feature level, or without hard links") {
  Machine machine(3);
  runtime::FeatureLevel level = runtime::kDeliverySafetyLevel;
  SUBCASE("feature level") { level = runtime::kQueueFeaturesLevel; }
  SUBCASE("no links") { machine.host.drive().options().has_links = false; }
  StoreNode node(machine.host, machine.expected, small_files(), level);
  machine.fill(node, 80, true);
  node.checkpoint();
  CHECK(machine.body_files().empty());
  CHECK(node.has_expected_messages());
}

TEST_CASE("shared bodies: a queue with a small share of a file does not link it") {
  Machine machine(16);
  StoreOptions options = small_files();
  options.link_bytes = 4 * kBodyBytes;
  StoreNode node(machine.host, machine.expected, options);
  machine.fill(node, 160, false);
  node.checkpoint();
  CHECK(machine.body_files().empty());
  CHECK(node.has_expected_messages());
}

TEST_CASE("shared bodies: a slow queue does not pin the space of others") {
  constexpr std::size_t kBodies = 800;
  Machine machine(4);
  std::optional<StoreNode> node(std::in_place, machine.host, machine.expected, small_files());
  machine.fill(*node, kBodies, false);
  node->checkpoint();
  REQUIRE(machine.body_files().size() > 150);
  SUBCASE("in the same run") {}
  SUBCASE("after a restart") {
    node.reset();
    node.emplace(machine.host, machine.expected, small_files());
  }
  for (const std::size_t queue : {1U, 2U, 3U}) machine.drain(*node, queue);
  machine.rest();
  CHECK(machine.host.drive().used_bytes() < kBodies / 4 * kBodyBytes + kFixedBytes);
  CHECK(node->has_expected_messages());
}

TEST_CASE("shared bodies: the memory budget is exceeded by what is in use, not by copies") {
  struct Holder final : MemoryHolder {
    void memory_wanted() noexcept override { woken = true; }
    bool woken = false;
  };
  constexpr std::int64_t kBudget = std::int64_t{1} << 30;
  Machine machine(0);
  runtime::SimNode node(machine.host, runtime::NodeId{0}, 1);
  MemoryBudget budget(node.shard(0), kBudget, nullptr);
  std::vector<Holder> holders(8);
  node.driver(0).run([&] {
    for (Holder& holder : holders) budget.report(holder, kBudget / 4, true);
  });
  machine.rest();
  CHECK(budget.allowance(holders[0]) > kBudget / 4);
  CHECK(std::ranges::none_of(holders, &Holder::woken));

  runtime::MemoryGauge::add(kBudget / 2);
  machine.rest();
  CHECK(budget.allowance(holders[0]) == kBudget / 8);
  CHECK(std::ranges::all_of(holders, &Holder::woken));
  runtime::MemoryGauge::add(-kBudget / 2);
  node.driver(0).run([&] {
    for (Holder& holder : holders) budget.report(holder, 0, true);
  });
}

TEST_CASE("shared bodies: a segment's size limit includes them") {
  Machine machine(1);
  StoreOptions options = small_files();
  options.segment_bytes = options.write_bytes;
  StoreNode node(machine.host, machine.expected, options);
  // As when many queues dead-letter their copies of a message into one.
  node.publish(machine.random.text(kBodyBytes), std::vector<std::size_t>(200, 0));
  node.await_journal();
  node.checkpoint();
  const auto paths = machine.host.drive().paths();
  const auto segments = static_cast<std::uint64_t>(
      std::ranges::count_if(paths, [](const auto& path) { return path.ends_with(".seg"); }));
  CHECK(segments * (options.segment_bytes + 2 * options.write_bytes) >= 200 * kBodyBytes);
  CHECK(node.has_expected_messages());
}

TEST_CASE("shared bodies: on a full disk, a queue that is emptied still frees its files") {
  Machine machine(4);
  StoreNode node(machine.host, machine.expected, small_files());
  runtime::SimDrive& drive = machine.host.drive();
  machine.fill(node, 400, false);
  node.checkpoint();
  const auto files_of_first = [&] {
    return std::ranges::count_if(machine.body_files(), [&](const std::string& path) {
      return path.starts_with(node.queue(0).directory);
    });
  };
  REQUIRE(files_of_first() > 20);
  SUBCASE("while its bodies are being copied out") {
    node.run([&] { node.stores().body_files().set_slack(UINT64_MAX); });
    for (const std::size_t queue : {1U, 2U, 3U}) machine.drain(node, queue);
    machine.rest();
    drive.options().capacity_bytes = drive.used_bytes() + kBodyBytes;
    node.run([&] { node.stores().body_files().set_slack(0); });
    machine.rest();
  }
  SUBCASE("while a write waits for the journal") {
    node.run([&] { node.stores().body_files().set_slack(UINT64_MAX); });
    drive.options().capacity_bytes = drive.used_bytes() + kBodyBytes;
    for (int at = 0; at < 200; ++at) node.publish(machine.random.text(kBodyBytes), {1});
    node.publish(machine.random.text(3 * kBodyBytes), machine.all);
    machine.rest();
    // Room for the index, which the journal's next attempt would take.
    drive.options().capacity_bytes = drive.used_bytes() + kBodyBytes;
    node.run([&] { node.queue(0).store->write_some(); });
    REQUIRE(node.queue(0).store->writing());
  }
  machine.drain(node, 0);
  machine.rest();
  CHECK(files_of_first() == 0);
}

TEST_CASE("shared bodies: a crash at each step of linking and reclaiming loses and leaks nothing") {
  bool finished = false;
  for (std::uint64_t step = 1; !finished; ++step) {
    CAPTURE(step);
    Machine machine(3, step);
    {
      StoreNode node(machine.host, machine.expected, small_files());
      node.run([&] { node.stores().body_files().set_slack(0); });
      machine.fill(node, 48, false);
      const std::uint64_t crash_at = machine.disk_calls() + step;
      machine.drain(node, 0);
      machine.drain(node, 1);
      // The journal moves on, so the files of the last queue become sparse.
      for (int file = 0; file < 3; ++file) {
        node.publish(machine.random.text(kFileBytes), {0});
        node.remove(0, node.queue(0).last);
        node.await_journal();
      }
      finished = !machine.world.run_until([&] { return machine.disk_calls() >= crash_at; },
                                          5 * runtime::kSecondNs);
      if (finished) CHECK(machine.body_files().empty());
    }
    if (step % 4 != 0) machine.host.drive().crash();
    StoreNode node(machine.host, machine.expected, small_files());
    REQUIRE(node.has_expected_messages());
    machine.drain(node, 2);
    machine.rest();
    REQUIRE(machine.body_files().empty());
    REQUIRE((!finished || step > 50));
  }
}

TEST_CASE("shared bodies: random work with crashes") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    Machine machine(4, seed);
    Random& random = machine.random;
    for (int life = 0; life < 4; ++life) {
      StoreOptions options = small_files();
      options.segment_bytes = 1 + random.below(20'000);
      options.load_bytes = 100 + random.below(40'000);
      options.link_bytes = random.below(4 * kBodyBytes);
      options.light_messages = random.below(4);
      options.compact_bytes = 0;
      {
        StoreNode node(machine.host, machine.expected, options);
        REQUIRE(node.has_expected_messages());
        for (int step = 0; step < 150; ++step) {
          const std::size_t queue = random.below(4);
          const Bodies& has = machine.expected[queue];
          node.publish(
              random.text(random.chance(3) ? random.below(300) : 4000 + random.below(9000)),
              random.chance(3) ? machine.all : std::vector{queue});
          for (std::uint64_t count = random.below(4); count > 0 && !has.empty(); --count) {
            node.remove(queue,
                        std::prev(has.upper_bound(has.begin()->first + random.below(50)))->first);
          }
          if (random.chance(5)) node.run([&] { node.queue(queue).store->write_some(); });
          machine.world.run_for(random.below(random.chance(20) ? 900 : 4) *
                                runtime::kMillisecondNs);
        }
        node.await_journal();
        machine.world.run_for(random.below(20) * runtime::kMillisecondNs);
      }
      if (!random.chance(3)) machine.host.drive().crash();
    }
  }
}

TEST_CASE("shared bodies: damage is found by each queue that has the message, and by no other") {
  Machine machine(3);
  StoreOptions options = small_files();
  options.scrub_interval_ms = 10'000;
  StoreNode node(machine.host, machine.expected, options);
  machine.fill(node, 40, true);
  node.checkpoint();
  machine.damage(machine.expected[0].at(20));
  node.remove(2, 20);
  SUBCASE("by the scrub") {
    node.await([&] { return node.stores().scrub_statistics().passes > 0; });
    CHECK(node.queue(0).store->has_latent_damage());
    CHECK(node.queue(1).store->has_latent_damage());
    CHECK_FALSE(node.queue(2).store->has_latent_damage());
  }
  SUBCASE("by a read") {
    const Bodies found = node.read(0);
    CHECK(found.rbegin()->first == 19);
    CHECK(std::equal(found.begin(), found.end(), machine.expected[0].begin()));
    CHECK(node.queue(0).failure.text().find(".bodies is damaged at offset") != std::string::npos);
    CHECK(node.read(2) == machine.expected[2]);
  }
}

TEST_CASE("shared bodies: a damaged file does not stop the reclaiming of others, or its queue") {
  Machine machine(6);
  StoreOptions options = small_files();
  options.link_bytes = 1;
  StoreNode node(machine.host, machine.expected, options);
  node.run([&] { node.stores().body_files().set_slack(0); });
  machine.fill(node, 180, false);
  node.checkpoint();
  machine.damage(machine.expected[0].at(9));
  for (const std::size_t queue : {2U, 3U, 4U, 5U}) machine.drain(node, queue);
  machine.world.run_for(20 * runtime::kSecondNs);
  CHECK(node.queue(0).store->has_latent_damage());
  CHECK(node.queue(0).failure.ok());
  const auto paths = machine.body_files();
  const auto of_queue = [&](const auto& path) { return path.starts_with(node.queue(1).directory); };
  CHECK(std::count_if(paths.begin(), paths.end(), of_queue) <= 2);  // still in the journal
  CHECK(node.read(1) == machine.expected[1]);
}

}  // namespace store_shared_bodies_test
