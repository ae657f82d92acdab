// When the writes of a journal rest.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <initializer_list>

#include "queue/store/journal/journal_pace.h"

namespace store_journal_pace_test {

using ringtail::queue::store::JournalPace;

namespace {

// Writes of `usual_us`, one a millisecond, from 1 ms on; those at `stalls` take 40 times as long.
JournalPace after(std::uint64_t usual_us, std::initializer_list<std::uint64_t> stalls) {
  JournalPace pace;
  for (std::uint64_t now_ms = 1; now_ms <= 5000; ++now_ms) {
    const bool stall = std::find(stalls.begin(), stalls.end(), now_ms) != stalls.end();
    pace.wrote(now_ms, stall ? usual_us * 40 : usual_us);
  }
  return pace;
}

}  // namespace

TEST_CASE("journal pace: rests after two stalls within a second, for a while") {
  CHECK(after(300, {}).interval_ms(5000) == 0);
  CHECK(after(300, {3000}).interval_ms(5000) == 0);
  CHECK(after(300, {3000, 4500}).interval_ms(5000) == 0);
  const JournalPace pace = after(300, {3000, 3900});
  CHECK(pace.interval_ms(5000) == JournalPace::kRestMs);
  CHECK(pace.interval_ms(3900 + JournalPace::kRestingMs - 1) == JournalPace::kRestMs);
  CHECK(pace.interval_ms(3900 + JournalPace::kRestingMs) == 0);
}

TEST_CASE("journal pace: a slow disk does not stall, nor does a quick one that takes a moment") {
  CHECK(after(12000, {}).interval_ms(5000) == 0);
  CHECK(after(100, {3000, 3100, 3200}).interval_ms(5000) == 0);  // 4 ms
}

TEST_CASE("journal pace: rests that bring nothing end") {
  JournalPace pace = after(300, {3000, 3900});
  SUBCASE("all of them") {
    for (int i = 0; i < 32; ++i) {
      CHECK(pace.interval_ms(5000) == JournalPace::kRestMs);
      pace.rested(5000, 100'000);
    }
    CHECK(pace.interval_ms(5000) == 0);
    for (std::uint64_t now_ms : {5100, 5200}) pace.wrote(now_ms, 50000);
    CHECK(pace.interval_ms(5300) == 0);
    const std::uint64_t later_ms = 5000 + JournalPace::kInVainMs;
    for (std::uint64_t i = 0; i < 2; ++i) pace.wrote(later_ms + i, 50000);
    CHECK(pace.interval_ms(later_ms + 2) == JournalPace::kRestMs);
  }
  SUBCASE("not if a third brings something") {
    for (int i = 0; i < 300; ++i) pace.rested(5000, i % 3 == 0 ? 900'000 : 0);
    CHECK(pace.interval_ms(5000) == JournalPace::kRestMs);
  }
}

}  // namespace store_journal_pace_test
