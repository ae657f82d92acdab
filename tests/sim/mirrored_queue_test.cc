// Mirrored queues under chance: masters and slaves die, come back, and hear of things late.
#include <algorithm>
#include <cstdlib>
#include <random>

#include "tests/sim/mirror_world.h"

namespace ringtail::queue::test {
namespace {

// --- chance -------------------------------------------------------------------------------------

enum class Deaths : std::uint8_t {
  kSome,   // somebody in sync is left
  kAll,    // at times all die at once
  kLossy,  // who is left may lead, whatever it lacks
};

enum class Rules : std::uint8_t {
  kRing,      // of the base level
  kDirect,    // enabled at the start or on the way
  kMajority,  // and confirms change between a majority and all in-sync replicas
};

// A few channels publish and consume while nodes die, come back, and hear of things late.
class Chance {
 public:
  Chance(std::uint64_t seed, MirrorWorld::Disks disks, Deaths deaths, Rules rules)
      : deaths_(deaths),
        rules_(rules),
        random_(seed),
        // Mostly most messages are on the disks alone.
        world_(disks, seed,
               below(4) == 0 ? MirrorWorld::store_options() : MirrorWorld::small_memory(),
               {runtime::kBaseLevel}) {
    // Those that join often fall behind a gap.
    if (below(2) == 0) world_.ring.keep_bytes = 1 + below(300);
    // Nodes that have restarted treat every entry as a large one.
    if (seed % 2 == 0) world_.ring.relay_bytes = 1;
    world_.mirrors.automatic_sync = below(3) != 0;
    world_.mirrors.promote_unsynced_on_failure = deaths == Deaths::kLossy;
    if (rules == Rules::kMajority || (rules == Rules::kDirect && below(4) != 0)) {
      world_.enable_all_features();
    }
    if (rules == Rules::kMajority) world_.confirm_on("majority");
    world_.declare("q", random_options());
    for (int each = 0; each < 2; ++each) {
      publishers_.push_back(std::make_unique<MirrorChannel>(world_, "q"));
      publishers_.back()->persistent = disks == MirrorWorld::Disks::kKept && each == 0;
      publishers_.back()->priorities = priorities_;
    }
    consumer_ = std::make_unique<MirrorChannel>(world_, "q");
  }

  void run(int steps) {
    for (int at = 0; at < steps && world_.record() != nullptr; ++at) step();
    finish();
  }

 private:
  std::uint32_t below(std::uint32_t limit) { return static_cast<std::uint32_t>(random_() % limit); }

  // Half of the queues are plain.
  metadata::QueueOptions random_options() {
    metadata::QueueOptions options;
    switch (below(6)) {
      case 0:
        priorities_ = 3;
        options.max_priority = 2;
        break;
      case 1:
        max_length_ = 1 + below(10);
        options.max_length = max_length_;
        break;
      case 2:
        options.single_active_consumer = true;
        break;
      default:
        break;
    }
    return options;
  }

  void step() {
    if (below(100) == 0) return be_calm();
    if (below(60) == 0) return evict();
    if (rules_ != Rules::kRing && below(150) == 0) return change_rules();
    if (deaths_ == Deaths::kAll && below(150) == 0) return all_die();
    if (below(4) == 0) world_.sim.run_for(below(4000) * runtime::kMicrosecondNs);
    switch (below(20)) {
      case 0:
        return die();
      case 1:
        return come_back();
      case 2:
        return world_.pass(below(300));
      case 3:
      case 4:
      case 5: {
        const std::uint32_t who = below(2);
        const std::string body =
            std::string(1, static_cast<char>('p' + who)) + std::to_string(++published_[who]);
        if (consumer_->purging) purged_.insert(body);
        return publishers_[who]->publish(body);
      }
      case 6:
        if (!consumes_) {
          consumer_->consume();
          consumes_ = true;
        }
        return consumer_->ack(1 + below(3));
      case 7:
        for (const auto& one : publishers_) one->look();
        return consumer_->look();
      case 8:
        if (below(16) == 0) return purge();
        if (below(8) == 0) world_.sync(below(3) == 0);
        if (below(4) == 0) {
          const auto record = world_.record();
          world_.log.push_back(
              metadata::TransferQueue{"/", "q", record->qid, NodeId{1 + below(3)}});
        }
        return;
      case 9:
      case 10:
      case 11:
        world_.apply(1 + below(4));
        return;
      default:
        world_.deliver(1 + below(4), 1 + below(4));
    }
  }

  void change_rules() {
    if (rules_ == Rules::kMajority) return world_.confirm_on(below(3) == 0 ? "all" : "majority");
    world_.log.push_back(metadata::EnableFeatureLevel{runtime::kSupportedLevel});
  }
  // What was published before may be gone from here on.
  void purge() {
    consumer_->purge();
    for (const auto& one : publishers_) {
      purged_.insert(one->confirmed.begin(), one->confirmed.end());
      for (const auto& [number, body] : one->unsettled) purged_.insert(body);
    }
  }
  // Never so many that nobody in sync is left by what the log will say.
  void die() {
    world_.settle_log();
    const auto record = world_.record();
    const std::uint32_t id = 1 + below(3);
    if (!world_.alive(id) || world_.cut.contains(id) || below(4) != 0) return;
    const auto others = std::count_if(
        record->view->members.begin(), record->view->members.end(), [&](const auto& member) {
          return member.in_sync && !member.ended && member.node.value != id &&
                 world_.alive(member.node.value);
        });
    if (others == 0 && deaths_ != Deaths::kLossy) return;
    if (below(3) == 0) {
      world_.cut_off(id, lives_[id]);
    } else {
      world_.kill(id, below(2) == 0);
      world_.declare_down(id, lives_[id]);
    }
    for (const auto& one : publishers_) one->look();
  }
  void come_back() {
    const std::uint32_t id = 1 + below(3);
    if (below(3) != 0) return;
    if (world_.cut.contains(id)) return world_.go_on(id, ++lives_[id]);
    if (!world_.alive(id)) world_.come_back(id, ++lives_[id]);
  }
  // What was acknowledged last may be there again, and what is sent again may be there twice.
  void all_die() {
    for (const std::uint32_t id : {1U, 2U, 3U}) {
      if (!world_.alive(id) || world_.cut.contains(id)) continue;
      world_.kill(id, below(2) == 0);
      world_.declare_down(id, lives_[id]);
    }
    all_died_ = true;
    gone_.clear();
  }
  // As a master does it with a slave that lags.
  void evict() {
    world_.settle_log();
    const auto record = world_.record();
    const auto& member = record->view->members[below(3) % record->view->members.size()];
    const bool demotes = record->view->rule.direct && below(3) != 0;
    world_.log.push_back(metadata::ChangeView{
        "/", "q", record->qid, record->view->epoch, record->view->revision,
        demotes ? metadata::ViewChangeKind::kDemote : metadata::ViewChangeKind::kEvict, member.node,
        member.life});
  }
  // S9: what is acknowledged while nothing else happens is gone for ever.
  void be_calm() {
    world_.settle();
    for (const auto& one : publishers_) one->look();
    consumer_->look();
    world_.settle();
    const std::uint64_t epoch = world_.record()->epoch();
    const std::size_t before = consumer_->acked.size();
    consumer_->ack(1 + below(4));
    world_.settle();
    if (world_.record()->epoch() != epoch || !world_.record()->view->led()) return;
    gone_.insert(consumer_->acked.begin() + static_cast<std::ptrdiff_t>(before),
                 consumer_->acked.end());
  }

  void finish() {
    for (std::uint32_t id = 1; id <= 3; ++id) {
      if (world_.cut.contains(id)) world_.go_on(id, ++lives_[id]);
      if (!world_.alive(id)) world_.come_back(id, ++lives_[id]);
    }
    for (int round = 0; round < (rules_ == Rules::kRing ? 30 : 60); ++round) {
      world_.settle();
      world_.sync();
      world_.pass(300);
      for (const auto& one : publishers_) one->look();
      consumer_->look();
    }
    world_.settle();
    const auto record = world_.record();
    REQUIRE(record != nullptr);
    // With slack, an election also follows the failure of two nodes.
    all_died_ = all_died_ || (rules_ == Rules::kMajority && record->view->elected_epoch != 0);
    // L5: all are in sync again.
    CHECK(record->view->members.size() == 3);
    for (const auto& member : record->view->members) CHECK(member.in_sync);
    // L3
    for (const auto& one : publishers_) CHECK(one->unsettled.empty());
    if (deaths_ == Deaths::kLossy) return;
    // S9: what was acknowledged when all had heard of it stays away, whoever leads.
    const std::vector<std::string> acked_before = consumer_->acked;
    const std::vector<std::string> seen_before = consumer_->delivered;
    consumer_->end();
    world_.settle();
    consumer_.reset();
    // Each of them has everything: somebody else leads in the end.
    for (std::uint32_t dying = below(3); dying > 0; --dying) {
      const std::uint32_t master = world_.master();
      world_.kill(master);
      world_.declare_down(master, lives_[master]);
      world_.settle();
    }
    MirrorChannel drain(world_, "q");
    drain.consume(true);
    world_.settle();
    check_drained(drain.delivered, acked_before);
    if (!all_died_) check_marks(seen_before, drain.delivered);
  }

  // S10: what comes without the mark has never come before.
  static void check_marks(const std::vector<std::string>& before,
                          const std::vector<std::string>& last) {
    std::set<std::string> seen;
    for (const auto* some : {&before, &last}) {
      for (std::string body : *some) {
        const bool marked = body.back() == '*';
        if (marked) body.pop_back();
        CHECK_MESSAGE((seen.insert(body).second || marked), body);
      }
    }
  }

  void check_drained(const std::vector<std::string>& delivered,
                     const std::vector<std::string>& acked) {
    std::map<std::string, int> times;
    std::map<std::pair<char, int>, int> last;  // by publisher and priority
    if (max_length_ > 0) CHECK(delivered.size() <= max_length_);
    for (std::string body : delivered) {
      if (body.back() == '*') body.pop_back();
      ++times[body];
      if (all_died_) continue;
      CHECK(times[body] == 1);  // S7
      CHECK_MESSAGE(!gone_.contains(body), body);
      const int number = std::stoi(body.substr(1));
      int& before = last[{body[0], priorities_ == 0 ? 0 : number % priorities_}];
      CHECK(number > before);  // S8
      before = number;
    }
    if (max_length_ > 0) return;
    const std::set<std::string> gone(acked.begin(), acked.end());
    for (const auto& one : publishers_) {
      for (const std::string& body : one->confirmed) {
        if (gone.contains(body) || purged_.contains(body) || (all_died_ && !one->persistent))
          continue;
        CHECK_MESSAGE(times.contains(body), body);  // S1
      }
    }
  }

  const Deaths deaths_;
  const Rules rules_;
  int priorities_ = 0;
  std::uint64_t max_length_ = 0;  // 0: none
  bool all_died_ = false;
  std::mt19937_64 random_;
  MirrorWorld world_;
  std::vector<std::unique_ptr<MirrorChannel>> publishers_;
  std::unique_ptr<MirrorChannel> consumer_;
  bool consumes_ = false;
  int published_[2] = {0, 0};
  std::map<std::uint32_t, std::uint64_t> lives_ = {{1, 1}, {2, 1}, {3, 1}};
  std::set<std::string> gone_;
  std::set<std::string> purged_;
};

void run_seeds(MirrorWorld::Disks disks, std::uint64_t each, Deaths deaths = Deaths::kSome,
               Rules rules = Rules::kRing) {
  const char* first = std::getenv("RINGTAIL_SIM_SEED");
  const char* factor = std::getenv("RINGTAIL_SIM_FACTOR");
  const std::uint64_t from = first == nullptr ? 1 : std::strtoull(first, nullptr, 10);
  // Factor 0 is one seed.
  const std::uint64_t count = std::max<std::uint64_t>(
      1, each * (factor == nullptr ? 1 : std::strtoull(factor, nullptr, 10)));
  for (std::uint64_t seed = from; seed < from + count; ++seed) {
    CAPTURE(seed);
    Chance(seed, disks, deaths, rules).run(400);
  }
}

TEST_CASE("mirrored queues keep what they promise under chance") {
  run_seeds(MirrorWorld::Disks::kNone, 100);
}

TEST_CASE("mirrored queues keep what they promise under chance, and what their disks have") {
  run_seeds(MirrorWorld::Disks::kKept, 40);
}

TEST_CASE("mirrored queues keep what was confirmed when all nodes die at once") {
  run_seeds(MirrorWorld::Disks::kKept, 40, Deaths::kAll);
}

TEST_CASE("direct views keep what they promise under chance") {
  run_seeds(MirrorWorld::Disks::kNone, 60, Deaths::kSome, Rules::kDirect);
  run_seeds(MirrorWorld::Disks::kKept, 40, Deaths::kSome, Rules::kDirect);
  run_seeds(MirrorWorld::Disks::kKept, 40, Deaths::kAll, Rules::kDirect);
  run_seeds(MirrorWorld::Disks::kKept, 20, Deaths::kLossy, Rules::kDirect);
}

TEST_CASE("confirms on a majority lose nothing under chance") {
  run_seeds(MirrorWorld::Disks::kKept, 60, Deaths::kSome, Rules::kMajority);
  run_seeds(MirrorWorld::Disks::kKept, 40, Deaths::kAll, Rules::kMajority);
}

// What is lost is lost; nobody waits for ever, and all are in sync in the end.
TEST_CASE("mirrored queues go on under chance where messages may be lost") {
  run_seeds(MirrorWorld::Disks::kNone, 40, Deaths::kLossy);
  run_seeds(MirrorWorld::Disks::kKept, 20, Deaths::kLossy);
}

}  // namespace
TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "a ring resends what was lost when its link is established again") {
  channel.look();
  channel.publish("1");
  while (world.deliver(4, 1)) {
  }
  REQUIRE(!world.links[{1, 2}].empty());
  world.end_links(2);
  world.begin_links(2);
  world.settle();  // no time passes, so no timer helps
  CHECK(joined(channel.confirmed) == "1");
}

}  // namespace ringtail::queue::test
