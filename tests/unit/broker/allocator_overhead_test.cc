// How much of the allocator's overhead counts towards the memory watermark.
#include "broker/shard/allocator_overhead.h"

#include <doctest/doctest.h>

#include "broker/runtime/memory_gauge.h"

namespace ringtail::broker::allocator_overhead_test {

namespace {

// All in MiB.
std::uint64_t charge(std::uint64_t resident, std::uint64_t counted, std::uint64_t watermark) {
  return AllocatorOverhead::charge_for({resident << 20, counted << 20, watermark << 20}) >> 20;
}

}  // namespace

TEST_CASE("the allocator's overhead counts near the watermark, within a bound") {
  CHECK(charge(900, 800, 1000) == 132);
  CHECK(charge(700, 800, 1000) == 32);
  CHECK(charge(0, 800, 1000) == 0);
  CHECK(charge(5000, 800, 1000) == 500);
  CHECK(charge(200, 70, 80) == 16);
  CHECK(charge(200, 60, 64) == 0);
  CHECK(charge(200, 60, 0) == 0);
}

TEST_CASE("the allocator's overhead cannot keep an alarm raised when the messages have gone") {
  CHECK(charge(5000, 300, 1000) == 100);
  CHECK(charge(5000, 250, 1000) == 0);
}

TEST_CASE("the allocator's overhead leaves the gauge as it found it") {
  const std::int64_t before = runtime::MemoryGauge::total();
  {
    AllocatorOverhead overhead;
    overhead.set(300);
    overhead.set(200);
    CHECK(runtime::MemoryGauge::total() == before + 200);
  }
  CHECK(runtime::MemoryGauge::total() == before);
}

}  // namespace ringtail::broker::allocator_overhead_test
