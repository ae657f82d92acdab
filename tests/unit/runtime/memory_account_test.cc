#include "broker/runtime/memory_account.h"

#include <doctest/doctest.h>

#include <deque>

namespace memory_account_test {

using namespace ringtail::runtime;

constexpr std::uint64_t kLimit = std::uint64_t{16} * 1024 * 1024;

void fill(MemoryAccount& account) { account.set(account.bytes() + account.room()); }

TEST_CASE("an account counts for its owner, the node and the gauge until it is destroyed") {
  ShardTally tally(2);
  MemoryPool first(&tally, ShardId{0});
  MemoryPool second(&tally, ShardId{1});
  const std::int64_t before = MemoryGauge::total();
  MemoryAccount stream(first, "/");
  stream.set(5);
  {
    MemoryAccount consumer(&stream);
    consumer.set(100);
    consumer.set(70);
    CHECK(stream.bytes() == 75);
    CHECK(second.used() == 75);
    CHECK(MemoryGauge::total() == before + 75);
  }
  CHECK(stream.bytes() == 5);
  CHECK(MemoryGauge::total() == before + 5);
}

TEST_CASE("greedy owners leave room for small ones and for other virtual hosts") {
  MemoryPool pool(nullptr, ShardId{0});
  pool.set_limit(kLimit);
  std::deque<MemoryAccount> greedy;
  for (int count = 0; count < 100; ++count) fill(greedy.emplace_back(pool, "greedy"));
  CHECK(greedy.front().bytes() == kLimit / 4);
  CHECK(greedy.front().room() == 0);
  CHECK(MemoryAccount(pool, "greedy").room() == MemoryAccount::kFloorBytes);
  CHECK(MemoryAccount(pool, "other").room() > kLimit / 10);
}

TEST_CASE("any number of owners stay within the limit") {
  MemoryPool pool(nullptr, ShardId{0});
  pool.set_limit(kLimit);
  std::deque<MemoryAccount> all;
  for (int count = 0; count < 5000; ++count) fill(all.emplace_back(pool, std::to_string(count)));
  CHECK(pool.used() == kLimit);
  all.pop_front();
  CHECK(all.back().room() == MemoryAccount::kFloorBytes);
}

TEST_CASE("stored state beyond the limit is kept, and cannot raise the memory alarm") {
  MemoryPool pool(nullptr, ShardId{0});
  const std::int64_t before = MemoryGauge::total();
  MemoryAccount restored(pool, "/");
  restored.set(10 * kLimit);
  pool.set_limit(kLimit);
  CHECK(pool.used() == 10 * kLimit);
  CHECK(restored.room() == 0);
  CHECK(MemoryGauge::total() - before == std::int64_t{kLimit});
}

}  // namespace memory_account_test
