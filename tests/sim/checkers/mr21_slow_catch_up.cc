// MR21: a catch-up takes every answer however late, and transfers only what the replica lacks.
#include <fmt/format.h>

#include "tests/sim/mirror_world.h"

namespace ringtail::queue::test::mr21 {
namespace {

// Node c is away, and returns over a link whose letters the test delivers.
struct Absence {
  explicit Absence(const QueueFeatures& features = {}) {
    world.keys.features = features;
    world.declare("q");
    channel.persistent = true;
  }
  void publish(int count) {
    for (; count > 0; --count) {
      channel.publish(fmt::format("{}:body", ++published));
      if (count % 10 == 1) world.settle();
    }
  }
  // Everything happens except deliveries from the master to c.
  void pass_with_link_held(std::uint64_t ms) {
    for (std::uint64_t passed = 0; passed < ms; passed += 100) {
      for (std::uint32_t from = 1; from <= MirrorWorld::kNodes; ++from) {
        while (world.apply(from)) {
        }
        for (std::uint32_t to = 1; to <= MirrorWorld::kNodes; ++to) {
          while ((from != 1 || to != 3) && world.deliver(from, to)) {
          }
        }
      }
      world.pass(100);
    }
  }
  // Each round trip takes `delay_ms`. `drops` says which answers are lost.
  void catch_up(std::uint64_t delay_ms, const std::function<bool(const Older&)>& drops = nullptr) {
    auto& link = world.links[{1, 3}];
    for (int round = 0; round < 200 && world.members() != "a b c"; ++round) {
      pass_with_link_held(delay_ms);
      CHECK(stalled().empty());
      std::erase_if(link, [&](const MirrorWorld::UnderWay& one) {
        if (one.letter->kind != kOlder) return false;
        const auto& answer = static_cast<const Older&>(*one.letter);
        rows_sent += answer.side_rows.size();
        most_rows_at_once = std::max(most_rows_at_once, answer.side_rows.size());
        return drops && drops(answer);
      });
      while (world.deliver(1, 3)) {
      }
    }
    REQUIRE(world.members() == "a b c");
  }
  std::vector<Qid> stalled() { return world.node(3).registry->stalled_syncs(); }

  MirrorWorld world{MirrorWorld::Disks::kKept, 1, MirrorWorld::small_memory()};
  MirrorChannel channel{world, "q"};
  int published = 0;
  std::size_t rows_sent = 0;
  std::size_t most_rows_at_once = 0;
};

struct MissedForty : Absence {
  MissedForty() {
    publish(20);
    world.lose(3);
    world.settle();
    publish(40);
    world.come_back(3, 2);
  }
};

TEST_CASE_IN(kEveryMode, "MR21: answers that take 20 s are used, and each is sent once") {
  MissedForty queue;
  queue.catch_up(20'000);
  CHECK(queue.world.sent.size() == 40);
}

// Tells the master that nothing has arrived while letters for c are still queued.
struct MeteredLink final : runtime::RemotePost {
  explicit MeteredLink(MirrorWorld& of) : world(of) { world.node(1).shard.set_remote(this); }
  ~MeteredLink() override { world.node(1).shard.set_remote(&world.node(1)); }
  void post(const runtime::Address& to, runtime::LetterPtr letter) noexcept override {
    ++posted;
    world.node(1).post(to, std::move(letter));
  }
  runtime::LinkProgress progress(NodeId /*node*/, runtime::ShardId /*shard*/) const override {
    return {posted, world.links[{1, 3}].empty() ? posted : 0, 0};
  }
  MirrorWorld& world;
  std::uint64_t posted = 0;
};

TEST_CASE_IN(kEveryMode, "MR21: the catch-ups of many queues share one window") {
  Absence stage;
  MirrorWorld& world = stage.world;
  const MeteredLink link(world);
  constexpr std::size_t kQueues = 6;
  for (std::size_t at = 0; at < kQueues; ++at) world.declare(std::to_string(at));
  world.lose(3);
  world.settle();
  for (std::size_t at = 0; at < kQueues; ++at) {
    MirrorChannel channel(world, std::to_string(at));
    channel.publish(std::string(world.store.sync_bytes / 2, 'x'));
    world.settle();
  }
  world.come_back(3, 2);
  for (int round = 0; round < 30; ++round) {
    const std::size_t before = world.sent.size();
    stage.pass_with_link_held(5000);
    for (std::size_t queued = world.links[{1, 3}].size(); queued > 0; --queued) world.deliver(1, 3);
    CHECK(world.sent.size() - before <= 2);
    world.pass(300);
  }
  CHECK(world.sent.size() == kQueues);
}

TEST_CASE_IN(kEveryMode, "MR21: a lost answer is asked for again") {
  MissedForty queue;
  bool lost = false;
  queue.catch_up(500,
                 [&lost](const Older& answer) { return !answer.already_sent && (lost = !lost); });
  CHECK(queue.world.sent.size() == 40);
}

TEST_CASE_IN(kEveryMode, "MR21: a catch-up without progress is reported until it continues") {
  MissedForty queue;
  queue.pass_with_link_held(29'000);
  CHECK(queue.stalled().empty());
  queue.pass_with_link_held(2000);
  CHECK(queue.stalled() == std::vector{queue.world.record()->qid});
  queue.world.settle_for(1000);
  CHECK(queue.stalled().empty());
}

TEST_CASE_IN(kDirect, "MR21: a master reports a demoted mirror that receives nothing") {
  Absence queue;
  queue.publish(1);
  queue.channel.publish("missed");
  queue.pass_with_link_held(40'000);
  CHECK(queue.world.node(1).registry->stalled_syncs().size() == 1);
  queue.world.settle_for(1000);
  CHECK(queue.world.node(1).registry->stalled_syncs().empty());
}

TEST_CASE_IN(
    kTop,
    "MR21: a returning mirror is sent only the deduplication keys that it missed, in batches") {
  for (const bool window : {false, true}) {
    for (const bool in_place : {false, true}) {
      CAPTURE(window);
      CAPTURE(in_place);
      QueueFeatures features;
      features.deduplication = {.window = window};
      Absence queue(features);
      queue.channel.persistent = in_place;  // a lost transient message forces new files
      queue.channel.publish("without a key");
      queue.channel.persistent = true;
      queue.publish(500);
      queue.world.lose(3);
      queue.world.settle();
      queue.publish(300);
      queue.world.come_back(3, 2);
      queue.catch_up(100);
      CHECK(queue.rows_sent == 300);
      CHECK(queue.most_rows_at_once < 150);

      queue.world.log.push_back(
          metadata::TransferQueue{"/", "q", queue.world.record()->qid, NodeId{3}});
      queue.world.settle_for(600);
      REQUIRE(queue.world.master() == 3);
      queue.published = 0;
      queue.publish(801);
      CHECK(queue.world.process().stats().messages_ready == 802);
    }
  }
}

}  // namespace
}  // namespace ringtail::queue::test::mr21
