// The data structures of retries, groups and deduplication, each against a plain container.
#include <doctest/doctest.h>

#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "broker/runtime/memory_gauge.h"
#include "queue/classic/features/key_window.h"
#include "queue/classic/features/number_map.h"
#include "queue/classic/features/retry_delay.h"
#include "queue/classic/features/row_times.h"
#include "queue/classic/features/sorted_list.h"
#include "queue/common/return_counts.h"
#include "tests/unit/queue/store_fixture.h"

namespace feature_parts_test {

using namespace ringtail;
using namespace ringtail::queue;

namespace {

struct Item {
  std::uint64_t value = 0;
  std::uint64_t key() const { return value; }
};

SideRow window_row(std::uint64_t number, std::uint64_t below) {
  SideRow row{.table = SideTable::kWindowKeys, .position = number, .revision = below};
  if (number != 0) append_to_window_row(row.value, KeyDigest::of(std::to_string(number)), 0);
  return row;
}

std::vector<Position> positions_in(const SideTables& tables) {
  std::vector<Position> found;
  tables.snapshot([&found](const SideRow& row) { found.push_back(row.position); });
  return found;
}

}  // namespace

TEST_CASE("a sorted list keeps the order of a set, and gives its memory back") {
  for (unsigned seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    std::minstd_rand random(seed);
    const std::int64_t before = runtime::MemoryGauge::total();
    SortedList<Item> list;
    std::set<std::uint64_t> expected;
    for (std::uint64_t step = 0; step < 6000; ++step) {
      const std::uint64_t drift = seed % 2 == 0 ? step : 6000 - step;
      const std::uint64_t value = drift + random() % (seed * seed * 10);
      if (expected.insert(value).second) {
        list.insert({value});
      } else {
        REQUIRE(list.take(value).value == value);
        expected.erase(value);
      }
      const std::uint64_t from = random() % 7000;
      const Item* const found = list.lower_bound(from);
      REQUIRE((found == nullptr) == (expected.lower_bound(from) == expected.end()));
      if (found != nullptr) REQUIRE(found->value == *expected.lower_bound(from));
    }
    REQUIRE(list.size() == expected.size());
    CHECK(runtime::MemoryGauge::total() > before);
    for (const std::uint64_t value : expected)
      REQUIRE(list.take(list.front().key()).value == value);
    CHECK(runtime::MemoryGauge::total() == before);
  }
}

TEST_CASE("a number map finds what a map finds while it grows and shrinks") {
  std::minstd_rand random(1);
  NumberMap map(7);
  std::map<std::uint64_t, std::uint64_t> expected;
  for (std::uint64_t step = 1; step <= 60'000; ++step) {
    const std::uint64_t key = random() % 8000;
    if (step < 20'000 && random() % 3 != 0) {
      map.set(key, expected[key] = step);
    } else {
      REQUIRE(map.erase(key) == expected[key]);
      expected.erase(key);
    }
    REQUIRE(map.size() == expected.size());
    if (step == 10'000) {
      map.keep_if([](std::uint64_t one, std::uint64_t) { return one % 5 != 0; });
      std::erase_if(expected, [](const auto& one) { return one.first % 5 == 0; });
    }
  }
  for (const auto& [key, value] : expected) CHECK(map.find(key) == value);
}

TEST_CASE("a retry's delay grows with the count, up to the maximum, less the jitter") {
  RetrySettings retry{.min_ms = 100, .max_ms = 1000};
  CHECK(retry_delay_ms(retry, 0, UINT64_MAX) == 100);
  CHECK(retry_delay_ms(retry, 3, UINT64_MAX) == 300);
  CHECK(retry_delay_ms(retry, 11, 0) == 1000);
  retry.multiplier = 2;
  CHECK(retry_delay_ms(retry, 1, 0) == 100);
  CHECK(retry_delay_ms(retry, 4, 0) == 800);
  CHECK(retry_delay_ms(retry, 65'535, 0) == 1000);
  retry.jitter = 0.5;
  CHECK(retry_delay_ms(retry, 9, 0) == 1000);
  CHECK(retry_delay_ms(retry, 9, UINT64_MAX / 2 + 1) == 750);
  retry.min_ms = 0;
  CHECK(retry_delay_ms(retry, 65'535, 0) == 0);
}

// Stored keys must match after an upgrade.
TEST_CASE("a key's digest is the start of its SHA-256") {
  for (int use = 0; use < 2; ++use) {
    CHECK(store::test::hex(runtime::as_bytes(KeyDigest::of("abc").text())) ==
          "ba7816bf8f01cfea414140de5dae22");
  }
}

TEST_CASE("a key that returns to a window outlives its expired predecessor") {
  KeyWindow window(1);
  const KeyDigest first = KeyDigest::of("first");
  const KeyDigest again = KeyDigest::of("again");
  window.add({first, true, 500, 1});
  window.add({again, true, 100, 2});
  CHECK(window.find(again, 99) != nullptr);
  CHECK(window.find(again, 100) == nullptr);
  window.add({again, true, 900, 3});
  CHECK(window.trim(2, 200) == 1);
  CHECK(window.size() == 1);
  CHECK(window.find(again, 200) != nullptr);
  CHECK(window.find(first, 200) == nullptr);
}

TEST_CASE("a window frees expired keys in any order, and never needs a row that it has released") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    KeyWindow window(seed);
    struct Known {
      std::uint64_t expires_at_ms;
      std::uint64_t row;
    };
    std::map<std::string, Known> known;  // by digest
    for (std::uint64_t now = 1; now <= 3000; ++now) {
      const KeyDigest digest = KeyDigest::of(std::to_string(random() % 2000));
      const auto old = known.find(std::string(digest.text()));
      const bool is_known = old != known.end() && old->second.expires_at_ms > now;
      REQUIRE((window.find(digest, now) != nullptr) == is_known);
      if (is_known) continue;
      const bool persistent = random() % 2 == 0;
      const std::uint64_t expires = now + (random() % 50 == 0 ? 1500 : 1 + random() % 30);
      window.add({digest, persistent, expires, now});
      known[std::string(digest.text())] = {expires, now};
      window.take_moved_keys(persistent, 2, now, [&](const KeyWindow::Key& key) {
        CHECK(key.persistent == persistent);
        known.at(std::string(key.digest.text())).row = now;
      });
      window.trim(UINT64_MAX, now);
      window.free_expired(20, now);
      std::erase_if(known, [now](const auto& one) { return one.second.expires_at_ms <= now; });
      for (const auto& [text, key] : known) REQUIRE(key.row >= window.first_number());
      REQUIRE(window.size() <= 3 * known.size() + 30);
      REQUIRE(now - window.first_number() < 400);
    }
  }
}

TEST_CASE("rows of a window outlive their messages, but not a trim or a truncation") {
  SideTables tables;
  for (const std::uint64_t number : {3U, 5U, 8U, 9U}) tables.apply(window_row(number, 0));
  tables.messages_removed(1, 100);
  tables.messages_removed([](Position) { return true; });
  CHECK(positions_in(tables) == std::vector<Position>{3, 5, 8, 9});
  CHECK_FALSE(tables.has_message_rows());
  tables.restore(window_row(12, 5));
  tables.truncate(9);
  CHECK(positions_in(tables) == std::vector<Position>{5, 8});
  tables.apply(window_row(0, 9));
  CHECK(positions_in(tables).empty());
  CHECK(tables.empty());
  tables.apply(window_row(2, 1));  // numbers are used again after the loss of transient messages
  CHECK(positions_in(tables) == std::vector<Position>{2});
}

TEST_CASE("the times of rows are translated, and nothing else") {
  const auto later = [](std::uint64_t time_ms) { return time_ms + 1000; };
  SideRow counts = count_row(4, {3, 1});
  const SideRow plain = counts;
  translate_times(counts, later);
  CHECK(counts == plain);
  set_retry_time(counts, {7000, true});
  translate_times(counts, later);
  CHECK(retry_time_in(counts).wall_ms == 8000);
  CHECK(retry_time_in(counts).requested);
  CHECK(count_in(counts).encoded() == count_in(plain).encoded());

  SideRow keys = window_row(1, 0);
  SideRow expected = keys;
  append_to_window_row(keys.value, KeyDigest::of("k"), 100);
  append_to_window_row(expected.value, KeyDigest::of("k"), 1100);
  translate_times(keys, later);
  CHECK(keys == expected);
}

}  // namespace feature_parts_test
