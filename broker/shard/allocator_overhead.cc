#include "broker/shard/allocator_overhead.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/memory_gauge.h"

namespace ringtail::broker {

namespace {

// A small watermark stays whole: the process needs about as much whatever its clients do.
constexpr std::uint64_t kWholeWatermarkBytes = std::uint64_t{64} * 1024 * 1024;

// The journal and the segment writer each copy a large message after it has been admitted.
constexpr std::uint64_t kCopyReserveBytes = std::uint64_t{32} * 1024 * 1024;

std::uint64_t excess_over(std::uint64_t bytes, std::uint64_t bound) {
  return bytes - std::min(bytes, bound);
}

std::uint64_t overhead_max(std::uint64_t watermark) {
  return std::min(watermark / 2, excess_over(watermark, kWholeWatermarkBytes));
}

}  // namespace

bool AllocatorOverhead::matters(std::uint64_t counted, std::uint64_t watermark) {
  return overhead_max(watermark) > 0 && counted > watermark / 4;
}

// The charge grows with the counted memory, so the gauge has no step.
std::uint64_t AllocatorOverhead::charge_for(const Usage& usage) {
  if (usage.resident == 0) return 0;
  const std::uint64_t reserve = std::min(kCopyReserveBytes, usage.watermark / 5);
  return std::min({excess_over(usage.resident, usage.counted) + reserve,
                   overhead_max(usage.watermark),
                   excess_over(usage.counted, usage.watermark / 4) * 2});
}

void AllocatorOverhead::set(std::uint64_t bytes) {
  const std::uint64_t before = std::exchange(bytes_, bytes);
  runtime::MemoryGauge::add(static_cast<std::int64_t>(bytes) - static_cast<std::int64_t>(before));
}

}  // namespace ringtail::broker
