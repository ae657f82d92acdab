// Adds to the MemoryGauge what the process keeps resident beyond its counted memory, which is
// mostly the allocator's partly used pages. It counts only near the watermark, and only up to a
// bound, so that an alarm always ends when the messages have gone. Owned by the MemoryMonitor.
#pragma once

#include <cstdint>

namespace ringtail::broker {

class AllocatorOverhead {
 public:
  struct Usage {
    std::uint64_t resident = 0;  // without what has a budget beside the watermark
    std::uint64_t counted = 0;   // without the overhead
    std::uint64_t watermark = 0;
  };

  AllocatorOverhead() = default;
  AllocatorOverhead(const AllocatorOverhead&) = delete;
  AllocatorOverhead& operator=(const AllocatorOverhead&) = delete;
  ~AllocatorOverhead() { set(0); }

  // Whether the resident size can make a difference.
  static bool matters(std::uint64_t counted, std::uint64_t watermark);
  static std::uint64_t charge_for(const Usage& usage);

  void set(std::uint64_t bytes);
  std::uint64_t bytes() const { return bytes_; }

 private:
  std::uint64_t bytes_ = 0;
};

}  // namespace ringtail::broker
