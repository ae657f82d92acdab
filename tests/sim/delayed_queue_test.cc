// A queue that delays, mirrored: its messages go when they are due, in that order; and, whatever
// dies, comes back or leads, each of them once.
#include <algorithm>
#include <random>

#include "broker/runtime/memory_gauge.h"
#include "tests/sim/body_files.h"
#include "tests/sim/mirror_world.h"
#include "tests/sim/seeds.h"

namespace ringtail::queue::test {
namespace {

constexpr const char* kDelayed = "amq.delayed.x";

// Everything that is in the queue, in its order.
std::vector<std::string> drained(MirrorWorld& world, const std::string& queue) {
  MirrorChannel channel(world, queue);
  channel.consume(true);
  world.settle_for(1500);
  std::vector<std::string> bodies;
  for (const std::string& one : channel.delivered) bodies.push_back(one.substr(0, one.find('*')));
  channel.end();
  world.settle();
  return bodies;
}

TEST_CASE_IN(kEveryMode,
             "delayed messages go in the order of their times, from memory or from the disk") {
  store::StoreOptions no_memory = MirrorWorld::small_memory();
  no_memory.memory_budget_bytes = 0;  // as with a watermark of 0
  for (const auto& sizes : {MirrorWorld::store_options(), MirrorWorld::small_memory(), no_memory}) {
    MirrorWorld world(MirrorWorld::Disks::kKept, 1, sizes);
    world.send_dead_letters_to("due");
    world.declare("due");
    world.declare(kDelayed);
    MirrorChannel publisher(world, kDelayed);
    publisher.persistent = true;
    std::vector<std::string> expected(100);
    for (std::size_t at = 0; at < 100; ++at) {
      const std::size_t place = at * 37 % 100;  // each once
      publisher.expires_ms = 60'000 + place * 1000;
      publisher.publish(expected[place] = std::to_string(at));
      if (at % 10 == 0) world.settle();
    }
    world.settle();
    CHECK(publisher.confirmed.size() == 100);
    CHECK(world.process(kDelayed).stats().messages_ready == 100);
    SUBCASE("") {}
    SUBCASE("under another master") {
      world.lose(world.master(kDelayed));
      world.settle();
      CHECK(world.process(kDelayed).stats().messages_ready == 100);
    }
    CHECK(drained(world, "due").empty());
    world.settle_for(80'000);
    const std::uint64_t left = world.process(kDelayed).stats().messages_ready;
    CHECK(left < 90);
    CHECK(left > 10);
    world.settle_for(90'000);
    CHECK(world.process(kDelayed).stats().messages_ready == 0);
    CHECK(joined(drained(world, "due")) == joined(expected));
  }
}

// However many small ones wait longer, which make the average message look like nothing.
TEST_CASE_IN(kEveryMode, "large delayed messages wait on the disk") {
  constexpr std::size_t kLarge = 100;
  constexpr std::size_t kBody = 20'000;
  store::StoreOptions sizes = MirrorWorld::store_options();
  sizes.head_bytes_max = 5 * kBody;
  sizes.write_bytes = kBody;
  sizes.unwritten_bytes = 5 * kBody;
  MirrorWorld world(MirrorWorld::Disks::kKept, 1, sizes);
  world.ring.keep_bytes = kBody;
  world.send_dead_letters_to("due");
  world.declare("due");
  world.declare(kDelayed);
  MirrorChannel publisher(world, kDelayed);
  publisher.persistent = true;
  const std::int64_t before = runtime::MemoryGauge::total();
  for (std::size_t at = 0; at < 4 * kLarge; ++at) {
    const bool is_large = at % 4 == 0;
    publisher.expires_ms = is_large ? 60'000 : 3'600'000;
    publisher.publish(std::to_string(at) + '*' + std::string(is_large ? kBody : 0, 'x'));
    if (at % 10 == 0) world.settle();
  }
  world.settle();
  CHECK(publisher.confirmed.size() == 4 * kLarge);
  CHECK(runtime::MemoryGauge::total() - before < std::int64_t{kLarge * kBody / 2});
  world.settle_for(70'000);
  CHECK(world.process("due").stats().messages_ready == kLarge);
}

TEST_CASE_IN(kTop, "a damaged shared body of a delayed message loses no other message") {
  constexpr std::size_t kMessages = 60;
  constexpr std::size_t kDamaged = 25;
  const auto body = [](std::size_t at) { return 'm' + std::to_string(at) + "*"; };
  for (const bool mirrored : {false, true}) {
    if (!mirrored && sim::current_mode().majority) continue;
    MirrorWorld world(MirrorWorld::Disks::kKept, 1, MirrorWorld::small_memory());
    world.mirrored = mirrored;
    world.send_dead_letters_to("due");
    world.declare("due");
    world.declare(kDelayed);
    MirrorChannel publisher(world, kDelayed);
    publisher.persistent = true;
    std::vector<std::string> expected;
    for (std::size_t at = 0; at < kMessages; ++at) {
      publisher.expires_ms = 60'000 + at * 100;
      publisher.publish(body(at) + std::string(5000, 'x'));
      world.settle();
      if (mirrored || at != kDamaged) expected.push_back('m' + std::to_string(at));
    }
    REQUIRE(sim::damage_body(world.hosts[0]->drive(), body(kDamaged)) == 1);
    world.settle_for(90'000);
    CHECK(joined(drained(world, "due")) == joined(expected));
    CHECK(world.process(kDelayed).stats().messages_ready == 0);
    CHECK(sim::body_files(world.hosts[0]->drive()).empty());
  }
}

class DelayingByChance {
 public:
  explicit DelayingByChance(std::uint64_t seed)
      : padding_(seed % 4 == 0 ? "*" + std::string(4500, 'x') : ""),
        random_(seed),
        world_(MirrorWorld::Disks::kKept, seed,
               below(4) == 0 ? MirrorWorld::store_options() : MirrorWorld::small_memory()) {
    if (below(2) == 0) world_.ring.keep_bytes = 1 + below(300);
    world_.send_dead_letters_to("due");
    world_.declare("due");
    metadata::QueueOptions options;
    if (below(4) == 0) options.max_length = 5 + below(20);
    world_.declare(kDelayed, options);
    publisher_ = std::make_unique<MirrorChannel>(world_, kDelayed);
    publisher_->nacks_after_election = true;
    publisher_->persistent = true;
  }

  void run(int steps) {
    for (int at = 0; at < steps; ++at) step();
    finish();
  }

 private:
  std::uint32_t below(std::uint32_t limit) { return static_cast<std::uint32_t>(random_() % limit); }

  void step() {
    if (dies_in_ > 0 && --dies_in_ == 0) return die(world_.master(kDelayed));
    if (below(4) == 0) world_.sim.run_for(below(4000) * runtime::kMicrosecondNs);
    switch (below(14)) {
      case 0:
        return below(6) == 0 ? die(1 + below(3)) : come_back();
      case 1:
        return world_.pass(below(100));
      case 2:
      case 3:
      case 4:
        publisher_->expires_ms = below(3) == 0 ? below(3000) : below(100);
        publisher_->publish(std::to_string(++published_) + padding_);
        if (publisher_->purging) purged_up_to_ = published_;
        return;
      case 5:
        if (below(4) == 0) dies_in_ = 1 + below(60);
        if (below(100) == 0) purge();
        return publisher_->look();
      case 6:
      case 7:
        world_.apply(1 + below(4));
        return;
      default:
        for (std::uint32_t at = below(16), end = at + 16; at < end; ++at) {
          if (world_.deliver(1 + at / 4 % 4, 1 + at % 4)) return;
        }
    }
  }
  void purge() {
    publisher_->purge();
    purged_up_to_ = published_;
  }
  // Never so many that nobody in sync is left by what the log will say.
  void die(std::uint32_t id) {
    world_.settle_log();
    if (!world_.alive(id) || world_.cut.contains(id)) return;
    for (const char* queue : {kDelayed, "due"}) {
      if (!world_.can_spare(id, queue)) return;
    }
    if (below(3) == 0) return world_.cut_off(id, lives_[id]);
    world_.kill(id, below(2) == 0);
    world_.declare_down(id, lives_[id]);
  }
  void come_back() {
    for (std::uint32_t id = 1; id <= 3; ++id) {
      if (world_.cut.contains(id)) world_.go_on(id, ++lives_[id]);
      if (!world_.alive(id)) world_.come_back(id, ++lives_[id]);
    }
  }

  void finish() {
    come_back();
    for (int round = 0; round < 30; ++round) {
      world_.settle();
      world_.pass(300);
      publisher_->look();
    }
    world_.settle();
    CHECK(publisher_->unsettled.empty());
    CHECK(world_.process(kDelayed).stats().messages_ready == 0);
    std::set<std::string> found;
    for (const std::string& body : drained(world_, "due")) {
      CHECK_MESSAGE(found.insert(body).second, body, " has come twice");
    }
    for (const std::string& confirmed : publisher_->confirmed) {
      const std::string body = confirmed.substr(0, confirmed.find('*'));
      if (std::stoi(body) <= purged_up_to_) continue;
      CHECK_MESSAGE(found.contains(body), body, " is lost");
    }
  }

  const std::string padding_;  // makes bodies large enough to be shared
  std::mt19937_64 random_;
  MirrorWorld world_;
  std::unique_ptr<MirrorChannel> publisher_;
  std::uint32_t dies_in_ = 0;  // steps; 0: it does not
  int published_ = 0;
  int purged_up_to_ = 0;
  std::map<std::uint32_t, std::uint64_t> lives_ = {{1, 1}, {2, 1}, {3, 1}};
};

TEST_CASE_IN(kEveryMode, "delayed messages come once, under chance") {
  for (std::uint64_t seed = sim::first_seed(); seed < sim::first_seed() + sim::seeds_in_mode(120);
       ++seed) {
    CAPTURE(seed);
    DelayingByChance(seed).run(400);
  }
}

}  // namespace
}  // namespace ringtail::queue::test
