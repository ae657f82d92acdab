// MR17: a master that was elected on the evidence of its own disk is compared with former replicas.
#include "broker/runtime/log/log.h"
#include "tests/sim/disk_world.h"
#include "tests/unit/runtime/captured_stderr.h"

namespace ringtail::sim::mr17_stale {

namespace {

// Node 1 leads alone with 20 of 40 messages. Node 2 is complete, node 3 is outdated with 35 of
// them, and both are down.
struct StaleMaster : DiskWorld {
  explicit StaleMaster(bool all_consumed = false) : DiskWorld(1) {
    amqp::FieldTable arguments;
    arguments.set("x-ha-policy", "all");
    arguments.set("x-message-deduplication", true).set("x-cache-size", 1000);
    declare("q", 1, arguments);
    REQUIRE(publish("q", 20) == 20);
    pass(1000);
    const Files before = files(1);
    REQUIRE(publish("q", 15) == 15);
    stop(3);
    REQUIRE(publish("q", 5) == 5);
    if (all_consumed) consume("q");
    for (const std::uint32_t node : {2U, 1U}) stop(node);
    for (const char* part : {"/journal", "/queues/"}) damage(1, part, Damage::kStale, true, before);
    brokers.start(1);
    REQUIRE(await([this] { return brokers.knows_all(1) && view("q").led(); }));
    through = 1;
  }
  void await_loss_report() {
    REQUIRE(await([this] { return view("q").loss.epoch() != 0; }));
  }
  void check_nothing_lost() {
    converge();
    CHECK(view("q").loss.epoch() == 0);
    CHECK(lost("q") == 0);
    CHECK(resend_confirmed("q") == 0);
  }
};

// Node 1 is the only in-sync replica. Node 3 resumes, but its disk hangs so that it cannot finish.
struct ResumingMirror : DiskWorld {
  explicit ResumingMirror(std::uint64_t seed = 1) : DiskWorld(seed) {
    declare("q");
    through = 1;
    REQUIRE(publish("q", 5) == 5);
    for (const std::uint32_t node : {2U, 3U}) stop(node);
    REQUIRE(publish("q", 5) == 5);
    runtime::SimDiskOptions& slow = brokers.host(3).drive().options();
    slow.sync_min_ns = slow.sync_max_ns = 50 * runtime::kMillisecondNs;
    brokers.start(3);
    through = 3;
    REQUIRE(await([this] { return view("q").former_on(id(3))->reported; }));
    brokers.host(3).drive().set_hanging(true);
    through = 1;
  }
};

}  // namespace

TEST_CASE_IN(
    kFromLevel5All,
    "MR17: a stale master is replaced, or the loss is reported if it has confirmed since") {
  for (const bool confirms_alone : {false, true}) {
    DiskWorld world(1);
    world.declare("q");
    REQUIRE(world.publish("q", 100) == 100);
    world.pass(1000);
    const DiskWorld::Files before = world.files(1);
    REQUIRE(world.publish("q", 50) == 50);
    for (const std::uint32_t node : {3U, 2U, 1U}) world.stop(node);
    for (const char* part : {"/journal", "/queues/"})
      world.damage(1, part, Damage::kStale, true, before);
    world.brokers.start(1);
    world.pass(10'000);
    REQUIRE(world.view("q").led());
    if (confirms_alone) REQUIRE(world.publish("q", 1) == 1);
    world.converge();
    CHECK(world.lost("q") == (confirms_alone ? 50 : 0));
    CHECK((world.view("q").loss.epoch() != 0) == confirms_alone);
  }
}

TEST_CASE_IN(kDirect,
             "MR17: no loss is reported while a complete replica can replace the stale master") {
  for (const bool all_consumed : {false, true}) {
    for (const std::uint32_t first : {2U, 3U}) {
      CAPTURE(all_consumed);
      CAPTURE(first);
      StaleMaster world(all_consumed);
      world.brokers.start(first);
      REQUIRE(world.await([&] { return world.brokers.knows_all(first); }));
      world.pass(500);
      world.check_nothing_lost();
      CHECK_FALSE(world.has_files(3, "/data/set_aside/"));
    }
  }
}

TEST_CASE_IN(kDirect, "MR17: a loss report is withdrawn if a complete replica returns late") {
  StaleMaster world;
  world.brokers.start(3);
  world.await_loss_report();
  SUBCASE("and the stale master has confirmed nothing") {
    runtime::set_log_level(runtime::LogLevel::kWarning);
    test::Captured log;
    world.converge();
    runtime::set_log_level(runtime::LogLevel::kNone);
    CHECK(log.text().find("'q' in vhost '/' lost no confirmed messages") != std::string::npos);
    world.check_nothing_lost();
  }
  SUBCASE("but not if it has") {
    REQUIRE(world.publish("q", 1) == 1);
    world.converge();
    CHECK(world.view("q").has_unacknowledged_loss());
    CHECK(world.lost("q") == 20);
  }
}

TEST_CASE_IN(kDirectAll,
             "MR17: what only a resuming mirror still has is a loss unless it is transient") {
  for (const bool persistent : {false, true}) {
    CAPTURE(persistent);
    ResumingMirror world;
    const DiskWorld::Files before = world.files(1);
    world.persistent = persistent;
    REQUIRE(world.publish("q", 20, 500) == 20);
    REQUIRE(world.view("q").in_sync_count() == 1);
    world.brokers.stop(1);
    REQUIRE(world.await([&] { return !world.brokers.knows_all(1); }));
    world.brokers.host(3).drive().set_hanging(false);
    world.stop(1);
    if (persistent) {
      for (const char* part : {"/journal", "/queues/"})
        world.damage(1, part, Damage::kStale, true, before);
    }
    world.converge();
    CHECK(world.lost("q") == (persistent ? 20 : 0));
    CHECK((world.view("q").loss.epoch() != 0) == persistent);
  }
}

// With a shorter report it could keep messages that the next master does not have.
TEST_CASE_IN(kDirectAll, "MR20: the report of a resuming mirror counts its transient messages") {
  ResumingMirror world;
  world.persistent = false;
  REQUIRE(world.publish("q", 20, 500) == 20);
  world.brokers.stop(1);
  REQUIRE(world.await([&] { return !world.brokers.knows_all(1); }));
  world.brokers.host(3).drive().set_hanging(false);
  world.stop(1);
  world.through = 3;
  world.brokers.start(1);
  const auto mirror = [&] { return world.view("q").former_on(world.id(3)); };
  REQUIRE(world.await([&] { return mirror() != nullptr && mirror()->comparison.pending(); }));
  REQUIRE(world.await([&] { return mirror() != nullptr && !mirror()->comparison.pending(); }));
  constexpr std::uint64_t kPublished = 30;
  CHECK(mirror()->length == kPublished + 1);
}

TEST_CASE_IN(kDirectAll,
             "MR17: messages that a crashed master had sent but not written are no loss") {
  // The seed decides whether the mirror has caught up far enough to store the messages.
  bool set_aside = false;
  for (std::uint64_t seed = 1; seed <= 8 && !set_aside; ++seed) {
    CAPTURE(seed);
    ResumingMirror world(seed);
    world.brokers.host(1).drive().set_hanging(true);
    REQUIRE(world.publish("q", 20, 500) == 0);
    world.brokers.crash(1);
    for (const std::uint32_t node : {1U, 3U}) world.brokers.host(node).drive().set_hanging(false);
    world.converge();
    CHECK(world.view("q").loss.epoch() == 0);
    CHECK(world.lost("q") == 0);
    set_aside = world.has_files(3, "/data/cut/");
  }
  CHECK(set_aside);
}

TEST_CASE_IN(kFromLevel5, "MR17: a master that may still be replaced sends no dead letters") {
  DiskWorld world(1);
  world.declare("dead");
  amqp::FieldTable arguments;
  arguments.set("x-ha-policy", "all");
  arguments.set("x-message-ttl", std::int64_t{30'000});
  arguments.set("x-dead-letter-exchange", "");
  arguments.set("x-dead-letter-routing-key", "dead");
  world.declare("q", 1, arguments);
  REQUIRE(world.publish("q", 100) == 100);
  world.pass(1000);
  const DiskWorld::Files before = world.files(1);
  REQUIRE(world.publish("q", 50) == 50);
  for (const std::uint32_t node : {3U, 2U, 1U}) world.stop(node);
  for (const char* part : {"/journal", "/queues/"})
    world.damage(1, part, Damage::kStale, true, before);
  world.pass(40'000);
  world.brokers.start(1);
  REQUIRE(world.await([&] { return world.brokers.knows_all(1) && world.view("q").led(); }));
  world.pass(500);
  CHECK(world.brokers.ready_in(*world.record("dead")) == 0);
  world.converge();
  world.pass(5000);
  CHECK(world.brokers.ready_in(*world.record("q")) == 0);
  CHECK(world.brokers.ready_in(*world.record("dead")) == 150);
}

TEST_CASE_IN(kFromLevel5, "MR17: messages that a stale master brings back are marked redelivered") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    DiskWorld world(seed);
    world.declare("q");
    REQUIRE(world.publish("q", 6) == 6);
    world.pass(1000);
    const DiskWorld::Files before = world.files(1);
    world.consume("q", seed % 2 == 0 ? 6 : 3);
    for (const std::uint32_t node : {3U, 2U, 1U}) world.stop(node);
    world.damage(1, "/journal", Damage::kStale, true, before);
    world.converge();
    CHECK(world.lost("q") == 0);  // it checks the marks
  }
}

}  // namespace ringtail::sim::mr17_stale
