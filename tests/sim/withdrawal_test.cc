// Cancelling delayed messages: what is reported as cancelled never arrives, and the others do.
#include <algorithm>
#include <optional>
#include <random>

#include "tests/sim/mirror_world.h"
#include "tests/sim/seeds.h"

namespace ringtail::queue::test {
namespace {

using Positions = std::vector<std::uint64_t>;

// A delay queue on nodes a, b and c whose messages go to "due". A message's body is its position.
class CancellingStage final : public runtime::Actor {
 public:
  static constexpr const char* kQueue = "amq.delayed.cancelling";

  explicit CancellingStage(const store::StoreOptions& sizes, bool mirrored = true,
                           std::uint64_t seed = 1)
      : world(MirrorWorld::Disks::kKept, seed, sizes), address_(world.node(4).shard.add(*this)) {
    world.send_dead_letters_to("due");
    world.declare("due");
    world.mirrored = mirrored;
    world.declare(kQueue);
    REQUIRE((world.record(kQueue)->view != nullptr) == mirrored);
    publisher.persistent = true;
  }
  ~CancellingStage() override { world.node(4).shard.remove(address_.actor); }

  void publish(std::uint64_t count, std::uint64_t delay_ms) {
    for (; count > 0; --count) {
      publisher.expires_ms = delay_ms + published * 37 % 100 * 10;
      publisher.publish(std::to_string(++published));
      if (published % 10 == 0) world.settle();
    }
    world.settle();
    REQUIRE(publisher.confirmed.size() == published);
  }
  void ask(Positions positions, const std::string& queue = kQueue) {
    const auto record = world.record(queue);
    auto letter = std::make_unique<Withdraw>(record->qid);
    letter->epoch = record->epoch();
    letter->positions = std::move(positions);
    answer.reset();
    world.node(4).shard.post(address_, record->address(), std::move(letter));
    world.node(4).run();
  }
  Positions cancel(Positions positions) {
    ask(std::move(positions));
    world.settle_for(600);
    REQUIRE(answer == Answer::kOk);
    return removed;
  }
  void receive(runtime::LetterPtr letter) noexcept override {
    const auto& reply = runtime::letter_cast<Withdrawn>(*letter);
    answer = reply.answer;
    removed = reply.positions;
    cancelled.insert(removed.begin(), removed.end());
  }

  // Sorted.
  Positions arrived() {
    MirrorChannel channel(world, "due");
    channel.consume(true);
    world.settle_for(1500);
    Positions found;
    for (const std::string& body : channel.delivered) found.push_back(std::stoull(body));
    std::sort(found.begin(), found.end());
    channel.end();
    world.settle();
    return found;
  }
  void check_that_the_others_arrive() {
    world.settle_for(33'000);
    Positions others;
    for (std::uint64_t position = 1; position <= published; ++position) {
      if (!cancelled.contains(position)) others.push_back(position);
    }
    CHECK(arrived() == others);
    CHECK(stats().messages_ready == 0);
  }
  QueueStats stats() { return world.process(kQueue).stats(); }
  runtime::SimDrive& drive(std::uint32_t node) { return world.hosts[node - 1]->drive(); }
  // Nothing survives that was not synced.
  void lose_power(std::uint32_t node) {
    drive(node).options().crash_keeps = 0;
    drive(node).options().crash_forgets = 1;
    world.kill(node, true);
    world.declare_down(node, lives[node]);
  }
  void restart(std::uint32_t node) { world.come_back(node, ++lives[node]); }

  MirrorWorld world;
  MirrorChannel publisher{world, kQueue};
  std::uint64_t published = 0;
  std::optional<Answer> answer;
  Positions removed;
  std::set<std::uint64_t> cancelled;
  std::uint64_t lives[4] = {0, 1, 1, 1};

 private:
  const runtime::Address address_;
};

TEST_CASE("cancelled messages leave a delay queue, from memory or from the disk") {
  bool paged = true;
  bool steps_clock = false;
  bool loses_master = false;
  SUBCASE("from memory") { paged = false; }
  SUBCASE("from the disk") {}
  SUBCASE("after the wall clock was stepped") { steps_clock = true; }
  SUBCASE("before a new master has surveyed its segments") { loses_master = true; }
  CancellingStage stage(paged ? MirrorWorld::small_memory() : MirrorWorld::store_options());
  stage.publish(100, 30'000);
  CHECK((stage.stats().messages_paged_out > 50) == paged);
  if (steps_clock) stage.world.hosts[0]->set_wall_skew_ms(-2000);
  if (loses_master) stage.world.lose(1);
  stage.world.settle_log();
  Positions odd;
  for (std::uint64_t position = 1; position < 100; position += 2) odd.push_back(position);
  CHECK(stage.cancel(odd) == odd);
  CHECK(stage.stats().messages_ready == 50);
  CHECK(stage.stats().message_bytes_ready == 4 + 45 * 2 + 3);
  CHECK(stage.cancel({0, 1, 2, 101, UINT64_MAX}) == Positions{2});
  stage.check_that_the_others_arrive();
}

TEST_CASE("a delay queue whose messages were all cancelled takes new ones") {
  CancellingStage stage(MirrorWorld::small_memory());
  stage.publish(40, 30'000);
  Positions all;
  for (std::uint64_t position = 1; position <= 40; ++position) all.push_back(position);
  CHECK(stage.cancel(all) == all);
  CHECK(stage.stats().messages_paged_out == 0);
  stage.publish(40, 1000);
  stage.check_that_the_others_arrive();
}

TEST_CASE("a message that is due and waits for its target is not cancelled") {
  CancellingStage stage(MirrorWorld::small_memory());
  stage.world.log.push_back(metadata::DeleteQueue{"/", "due", stage.world.record("due")->qid});
  metadata::DeclareQueue unmirrored;
  unmirrored.record.vhost = "/";
  unmirrored.record.name = "due";
  unmirrored.record.home = NodeId{3};
  unmirrored.record.durable = true;
  stage.world.log.emplace_back(unmirrored);
  stage.world.settle();
  stage.lose_power(3);
  stage.publish(30, 0);
  stage.publish(30, 30'000);
  stage.world.settle_for(3000);
  REQUIRE(stage.stats().messages_ready == 30);
  CHECK(stage.cancel({1, 15, 30, 31, 50}) == Positions{31, 50});
  stage.restart(3);
  stage.check_that_the_others_arrive();
}

TEST_CASE("a cancellation is reported only when every in-sync replica has it on disk") {
  for (const std::uint32_t slow : {0U, 1U, 2U, 3U}) {
    CAPTURE(slow);
    const bool mirrored = slow != 0;
    CancellingStage stage(MirrorWorld::store_options(), mirrored);
    stage.world.confirm_on("majority");
    stage.publish(3, 30'000);
    stage.world.settle_for(600);
    runtime::SimDrive& drive = stage.drive(mirrored ? slow : 1);
    drive.set_hanging(true);
    stage.ask({2});
    stage.world.settle_for(600);
    CHECK_FALSE(stage.answer.has_value());
    drive.set_hanging(false);
    for (int step = 0; step < 5000 && !stage.answer; ++step) {
      stage.world.pass(1);
      stage.world.deliver_each();
    }
    REQUIRE(stage.removed == Positions{2});
    for (const std::uint32_t node : {1U, 2U, 3U}) stage.lose_power(node);
    for (const std::uint32_t node : {3U, 2U, 1U}) stage.restart(node);
    stage.check_that_the_others_arrive();
  }
}

TEST_CASE("a replica that missed a cancellation does not bring the message back") {
  CancellingStage stage(MirrorWorld::small_memory());
  stage.publish(40, 30'000);
  stage.lose_power(3);
  stage.world.settle();
  const auto may_be_elected = [&stage] {
    const auto* former = stage.world.record(CancellingStage::kQueue)->view->former_on(NodeId{3});
    return former != nullptr && former->fault == metadata::ReplicaFault::kNone;
  };
  CHECK(may_be_elected());
  CHECK(stage.cancel({7, 33}) == Positions{7, 33});
  CHECK_FALSE(may_be_elected());
  SUBCASE("if it returns first") {}
  SUBCASE("if it has just rejoined") {
    stage.restart(3);
    stage.world.settle();
    REQUIRE(stage.world.members(CancellingStage::kQueue).find('?') == std::string::npos);
    stage.lose_power(3);
  }
  for (const std::uint32_t node : {1U, 2U}) stage.lose_power(node);
  stage.restart(3);
  stage.world.settle_for(6000);
  for (const std::uint32_t node : {1U, 2U}) stage.restart(node);
  stage.check_that_the_others_arrive();
}

TEST_CASE("a master without a lease cancels nothing, and reports nothing as cancelled") {
  CancellingStage stage(MirrorWorld::store_options());
  stage.publish(3, 30'000);
  stage.world.node(1).holds_lease = false;
  stage.world.pass(1);
  stage.ask({1});
  stage.world.settle();
  CHECK(stage.answer == Answer::kUnavailable);
  CHECK(stage.stats().messages_ready == 3);

  stage.world.node(1).holds_lease = true;
  stage.world.pass(1);
  stage.ask({2});
  stage.world.deliver(4, 1);
  stage.world.node(1).holds_lease = false;
  stage.world.pass(1);
  stage.world.settle_for(600);
  CHECK_FALSE(stage.answer.has_value());
  stage.world.node(1).holds_lease = true;
  stage.world.settle_for(600);
  CHECK(stage.removed == Positions{2});
  stage.check_that_the_others_arrive();
}

TEST_CASE("a cancellation that cannot be made safe, or served, is refused") {
  CancellingStage stage(MirrorWorld::store_options(), false);
  stage.publish(3, 30'000);
  Answer expected = Answer::kNotFound;
  SUBCASE("by an ordinary queue") { stage.ask({1}, "due"); }
  SUBCASE("when the queue is deleted meanwhile") {
    stage.drive(1).set_hanging(true);
    stage.ask({1});
    stage.world.settle();
    const auto record = stage.world.record(CancellingStage::kQueue);
    stage.world.log.push_back(metadata::DeleteQueue{"/", record->name, record->qid});
  }
  SUBCASE("when the disk fails") {
    stage.drive(1).fail_call(runtime::SimDiskCall::kSync, 1, runtime::Code::kIo, 1000);
    stage.ask({1});
    expected = Answer::kDamaged;
  }
  SUBCASE("when too many wait") {
    stage.drive(1).set_hanging(true);
    for (int each = 0; each < 64; ++each) stage.ask({1});
    stage.world.settle();
    CHECK_FALSE(stage.answer.has_value());
    stage.ask({1});
    expected = Answer::kInUse;
  }
  stage.world.settle_for(600);
  CHECK(stage.answer == expected);
  CHECK(stage.cancelled.empty());
}

// Messages fall due, are paged in and lose their master while they are being cancelled.
void cancel_at_random(std::uint64_t seed) {
  std::mt19937_64 random(seed);
  const auto below = [&random](std::uint32_t limit) {
    return static_cast<std::uint32_t>(random() % limit);
  };
  CancellingStage stage(MirrorWorld::small_memory(), true, seed);
  MirrorWorld& world = stage.world;
  stage.publish(60, 300);
  std::set<std::uint64_t> undecided;
  for (int round = 0; round < 10; ++round) {
    const std::set<std::uint64_t> asked{1 + below(60), 1 + below(60), 1 + below(60)};
    stage.ask({asked.begin(), asked.end()});
    for (std::uint32_t steps = below(60); steps > 0 && !stage.answer; --steps) {
      world.sim.run_for(below(2000) * runtime::kMicrosecondNs);
      world.deliver_each();
    }
    if (below(4) == 0) {
      const std::uint32_t victim =
          below(3) == 0 ? 1 + below(3) : world.master(CancellingStage::kQueue);
      stage.lose_power(victim);
      world.settle();
      stage.restart(victim);
    }
    world.settle();
    if (stage.answer != Answer::kOk) undecided.insert(asked.begin(), asked.end());
  }
  world.settle_for(4500);
  const Positions arrived = stage.arrived();
  for (std::uint64_t position = 1; position <= 60; ++position) {
    CAPTURE(position);
    const auto times = std::ranges::count(arrived, position);
    if (stage.cancelled.contains(position)) {
      CHECK(times == 0);
    } else {
      CHECK((times == 1 || (times == 0 && undecided.contains(position))));
    }
  }
}

TEST_CASE("a delayed message is either reported as cancelled or delivered, under chance") {
  for (std::uint64_t seed = sim::first_seed(); seed < sim::first_seed() + sim::seeds(40); ++seed) {
    CAPTURE(seed);
    cancel_at_random(seed);
  }
}

}  // namespace
}  // namespace ringtail::queue::test
