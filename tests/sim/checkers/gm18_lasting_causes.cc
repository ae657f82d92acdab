// GM18: slowness and silence are judged for a node, and a master moves only for a lasting cause.
#include <doctest/doctest.h>

#include <cstdint>

#include "gm/node_judge.h"
#include "tests/sim/direct_ring.h"

namespace gm18_lasting_causes {

using ringtail::sim::DirectRing;
using Kind = DirectRing::Kind;

// The mirrors write one entry at once, and the master after `ms`.
void write_on_master(DirectRing& ring, std::uint64_t ms) {
  ring.append(1);
  ring.run(ring.all);
  ring.store(2);
  ring.store(3);
  ring.run(ring.all);
  ring.pass(1, ms);
  ring.settle(ring.all);
}

void keep_writing(DirectRing& ring, std::uint64_t each_ms, std::uint64_t total_ms) {
  for (std::uint64_t ms = 0; ms < total_ms; ms += each_ms) write_on_master(ring, each_ms);
}

TEST_CASE("GM18: repeated stalls of the master's disk do not add up") {
  for (const std::uint64_t stall_ms : {500U, 2500U}) {
    DirectRing ring(3, 0);
    for (int round = 0; round < 20; ++round) {
      keep_writing(ring, round % 2 == 0 ? 100 : stall_ms, stall_ms);
      keep_writing(ring, 5, stall_ms);
    }
    CHECK(ring.proposals.empty());
  }
}

TEST_CASE("GM18: a master hands over after about 3 s") {
  DirectRing ring(3, 0);
  SUBCASE("of a hung disk") { write_on_master(ring, 3200); }
  SUBCASE("of a slow disk with short recoveries") {
    for (int round = 0; round < 4; ++round) {
      keep_writing(ring, 50, 1000);
      keep_writing(ring, 5, 150);
    }
  }
  CHECK(ring.proposed(Kind::kHandOver, 2));
}

TEST_CASE("GM18: idle time after a slow write is not slowness") {
  DirectRing ring(3, 0);
  for (int write = 0; write < 13; ++write) {
    CHECK(ring.proposals.empty());
    write_on_master(ring, 50);
    ring.now_ms += 5000;
  }
  CHECK(ring.proposed(Kind::kHandOver, 2));
}

TEST_CASE("GM18: a quiet ring leaves a slow node with its first late write") {
  DirectRing busy(3, 1);
  DirectRing quiet(3, 0, busy.judges);
  keep_writing(busy, 50, 3200);
  CHECK(busy.proposals.empty());
  bool leaves = true;
  SUBCASE("at once") {}
  SUBCASE("after a short recovery") { keep_writing(busy, 5, 500); }
  SUBCASE("but not after a full recovery") {
    keep_writing(busy, 5, 1700);
    leaves = false;
  }
  SUBCASE("but not by an old verdict") {
    busy.now_ms += 60'000;
    leaves = false;
  }
  quiet.now_ms = busy.now_ms;
  write_on_master(quiet, 5);
  CHECK(quiet.proposals.empty());
  write_on_master(quiet, 50);
  CHECK(quiet.proposed(Kind::kHandOver, 2) == leaves);
}

TEST_CASE("GM18: one late ring does not count while other rings wait longer on every node") {
  DirectRing ring(3, 0);
  std::uint32_t late = 1;
  SUBCASE("the master") {}
  SUBCASE("a mirror") { late = 3; }
  for (int write = 0; write < 100; ++write) {
    ring.append(1);
    ring.run(ring.all);
    for (const std::uint32_t node : ring.all) {
      if (node != late) ring.store(node);
    }
    ring.run(ring.all);
    ring.now_ms += 50;
    ring.place(1).judge().note_wait(DirectRing::id(late).node, 800, false, ring.now_ms);
    ring.settle(ring.all);
  }
  CHECK(ring.proposals.empty());
}

// The master of `waiting` hears nothing, while `busy` advances on the same nodes.
struct TwoRings {
  // `writes`: the entries of `busy` wait for the mirrors' disks.
  void pass(std::uint64_t ms, bool writes) {
    for (std::uint64_t passed = 0; passed < ms; passed += 100) {
      busy.now_ms = waiting.now_ms;
      busy.append(1);
      busy.turn(1);
      for (const std::uint32_t mirror : {2U, 3U}) {
        while (busy.deliver(1, mirror)) {
        }
        if (!writes) busy.store(mirror);
      }
      busy.settle(busy.all);
      waiting.pass(1, 100);
    }
  }

  DirectRing busy{3, 1};
  DirectRing waiting{3, 1, busy.judges};
};

TEST_CASE_FIXTURE(TwoRings, "GM18: mirrors that work for other rings are not silent") {
  waiting.append(1);
  pass(20'000, false);
  SUBCASE("until they stop") { waiting.pass(1, 4800); }
  SUBCASE("for a minute") { pass(39'900, false); }
  CHECK(waiting.proposals.empty());
  waiting.pass(1, 200);
  CHECK(waiting.proposed(Kind::kHandOver, 3));
}

TEST_CASE_FIXTURE(TwoRings, "GM18: only writes excuse a mirror that owes a write") {
  waiting.append(1);
  waiting.run(waiting.all);
  waiting.settle({1, 2});
  pass(20'000, true);
  CHECK(waiting.proposals.empty());
  pass(5000, false);
  CHECK(waiting.proposed(Kind::kDemote, 3));
}

TEST_CASE("GM18: silence does not count") {
  DirectRing ring(3, 1);
  ring.append(1);
  ring.turn(1);
  SUBCASE("while the master is paused") { ring.now_ms += 8000; }
  SUBCASE("while every disk is congested") {
    for (const std::uint32_t node : ring.all) ring.member(node).hold(true);
    ring.run(ring.all);
    ring.pass(1, 8000);
    ring.member(1).hold(false);
  }
  ring.pass(1, 4900);
  CHECK(ring.proposals.empty());
  ring.pass(1, 200);
  CHECK(ring.proposed(Kind::kHandOver, 3));
}

TEST_CASE("GM18: a takeover waits for a node that is answering other takeovers") {
  for (const std::uint32_t slack : {0U, 1U}) {
    DirectRing last(3, slack);
    last.change(true, {2, 3}, 2);
    last.show();
    for (int count = 0; count < 20; ++count) {
      last.pass(2, 1000);
      DirectRing other(3, slack, last.judges);
      other.now_ms = last.now_ms;
      other.change(true, {2, 3}, 2);
      other.show();
      other.settle({2, 3});
    }
    CHECK(last.proposals.empty());
    last.pass(2, slack == 0 ? 2000 : 5000);
    CHECK(last.proposals.size() == 1);
  }
}

TEST_CASE_FIXTURE(TwoRings, "GM18: ordinary traffic does not delay a takeover") {
  waiting.change(true, waiting.all, 3);
  waiting.show();
  waiting.run({1, 2});
  pass(2000, true);
  CHECK(waiting.proposed(Kind::kDemote, 3));
}

}  // namespace gm18_lasting_causes
