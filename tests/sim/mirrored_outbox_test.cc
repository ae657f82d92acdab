// Dead letters between mirrored queues under chance: whatever dies, comes back or leads, each
// message is in its queue or a dead letter, once.
#include <algorithm>
#include <random>

#include "tests/sim/mirror_world.h"
#include "tests/sim/seeds.h"

namespace ringtail::queue::test {
namespace {

class DyingByChance {
 public:
  // `at_least_once`: the target is declared late, and is too short for the dead letters.
  DyingByChance(std::uint64_t seed, MirrorWorld::Disks disks, bool at_least_once = false)
      : random_(seed),
        // Mostly most messages are on the disks alone.
        world_(disks, seed,
               below(4) == 0 ? MirrorWorld::store_options() : MirrorWorld::small_memory()) {
    if (below(2) == 0) world_.ring.keep_bytes = 1 + below(300);
    world_.at_least_once = at_least_once;
    world_.send_dead_letters_to("dead");
    if (!at_least_once) world_.declare("dead");
    metadata::QueueOptions options;
    options.dead_letter_exchange = "x";
    if (below(2) == 0) options.max_length = 1 + below(20);
    if (at_least_once) options.overflow = metadata::Overflow::kRejectPublish;
    if (below(4) == 0) options.max_priority = 2;
    world_.declare("q", options);
    publisher_ = std::make_unique<MirrorChannel>(world_, "q");
    publisher_->nacks_after_election = true;
    publisher_->persistent = disks == MirrorWorld::Disks::kKept;
    publisher_->priorities = options.max_priority == 0 ? 0 : 3;
    consumer_ = std::make_unique<MirrorChannel>(world_, "q");
    consumer_->consume();
  }

  void run(int steps) {
    for (int at = 0; at < steps; ++at) {
      if (world_.at_least_once && at == steps / 3) declare_short_target();
      step();
    }
    finish();
  }

 private:
  std::uint32_t below(std::uint32_t limit) { return static_cast<std::uint32_t>(random_() % limit); }

  void declare_short_target() {
    come_back();
    wait();
    metadata::QueueOptions options;
    options.max_length = 2 + below(4);
    options.overflow = metadata::Overflow::kRejectPublish;
    world_.declare("dead", options);
    world_.settle_for(below(900));
  }

  void step() {
    if (dies_in_ > 0 && --dies_in_ == 0) return die(world_.master());
    if (below(4) == 0) world_.sim.run_for(below(4000) * runtime::kMicrosecondNs);
    switch (below(16)) {
      case 0:
        return below(6) == 0 ? die(1 + below(3)) : come_back();
      case 1:
        return world_.pass(below(100));
      case 2:
      case 3:
        if (world_.disks == MirrorWorld::Disks::kKept) {
          publisher_->expires_ms = below(3) == 0 ? below(50) : kNoExpiration;
        }
        publisher_->publish(std::to_string(++published_));
        if (consumer_->purging) purged_up_to_ = published_;
        return;
      case 4:
        dies_in_ = below(3) == 0 ? 1 + below(60) : 0;  // the master, in the middle of it
        return consumer_->reject(1 + below(4));
      case 5:
        if (below(8) == 0) return consumer_->ack(1);
        if (below(60) == 0) return purge();
        publisher_->look();
        return consumer_->look();
      case 6:
        if (below(4) == 0) transfer(below(2) == 0 ? "q" : "dead");
        return;
      case 7:
      case 8:
        world_.apply(1 + below(4));
        return;
      default:
        deliver();
    }
  }
  // The next letter of a link that has one.
  void deliver() {
    const std::uint32_t first = below(16);
    for (std::uint32_t at = first; at < first + 16; ++at) {
      if (world_.deliver(1 + at / 4 % 4, 1 + at % 4)) return;
    }
  }

  void transfer(const std::string& queue) {
    if (world_.record(queue) == nullptr) return;
    world_.log.push_back(
        metadata::TransferQueue{"/", queue, world_.record(queue)->qid, NodeId{1 + below(3)}});
  }
  // What was published before may be gone from here on.
  void purge() {
    consumer_->purge();
    purged_up_to_ = published_;
  }
  // Never so many that nobody in sync is left by what the log will say.
  void die(std::uint32_t id) {
    world_.settle_log();
    if (!world_.alive(id) || world_.cut.contains(id)) return;
    for (const char* queue : {"q", "dead"}) {
      if (world_.record(queue) == nullptr) continue;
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

  void wait() {
    for (int round = 0; round < 30; ++round) {
      world_.settle();
      world_.pass(300);
      publisher_->look();
      consumer_->look();
    }
    world_.settle();
  }

  void finish() {
    come_back();
    wait();
    CHECK(publisher_->unsettled.empty());
    consumer_->end();
    world_.settle();
    // Each of them has everything: somebody else leads in the end.
    // With majority confirms, the target needs two replicas to take dead letters (MR18).
    for (std::uint32_t dying = below(world_.mode.majority ? 2 : 3); dying > 0; --dying) {
      const std::uint32_t master = world_.master(below(2) == 0 ? "q" : "dead");
      world_.kill(master);
      world_.declare_down(master, lives_[master]);
      world_.settle();
    }
    drain("q");
    drain("dead");
    const std::set<std::string> acked(consumer_->acked.begin(), consumer_->acked.end());
    for (const std::string& body : publisher_->confirmed) {
      if (acked.contains(body) || std::stoi(body) <= purged_up_to_) continue;
      CHECK_MESSAGE(found_.contains(body), body, " is lost");
    }
  }
  void drain(const std::string& queue) {
    MirrorChannel channel(world_, queue);
    channel.consume(true);
    world_.settle_for(1500);
    while (world_.at_least_once && queue == "dead" && world_.process().stats().messages_dlx > 0) {
      const std::size_t before = channel.delivered.size();
      world_.settle_for(3000);
      REQUIRE(channel.delivered.size() > before);
    }
    for (const std::string& one : channel.delivered) {
      const std::string body = one.substr(0, one.find('*'));
      const auto added = found_.emplace(body, queue);
      CHECK_MESSAGE(added.second, body, " is in ", added.first->second, " and in ", queue);
    }
    channel.end();
  }

  std::mt19937_64 random_;
  MirrorWorld world_;
  std::unique_ptr<MirrorChannel> publisher_;
  std::unique_ptr<MirrorChannel> consumer_;
  std::uint32_t dies_in_ = 0;  // steps; 0: it does not
  int published_ = 0;
  int purged_up_to_ = 0;
  std::map<std::uint32_t, std::uint64_t> lives_ = {{1, 1}, {2, 1}, {3, 1}};
  std::map<std::string, std::string> found_;  // bodies, and where
};

TEST_CASE_IN(kEveryMode, "dead letters of mirrored queues are there once, under chance") {
  for (std::uint64_t seed = sim::first_seed(); seed < sim::first_seed() + sim::seeds_in_mode(60);
       ++seed) {
    CAPTURE(seed);
    DyingByChance(seed, MirrorWorld::Disks::kNone).run(400);
    DyingByChance(seed, MirrorWorld::Disks::kKept).run(400);
  }
}

TEST_CASE_IN(kEveryMode,
             "at-least-once dead letters reach a late and short target once, under chance") {
  for (std::uint64_t seed = sim::first_seed(); seed < sim::first_seed() + sim::seeds_in_mode(30);
       ++seed) {
    CAPTURE(seed);
    DyingByChance(seed, MirrorWorld::Disks::kNone, true).run(900);
    DyingByChance(seed, MirrorWorld::Disks::kKept, true).run(900);
  }
}

}  // namespace
}  // namespace ringtail::queue::test
