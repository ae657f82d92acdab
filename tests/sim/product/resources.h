// The bandwidth of a scenario's links and disks, and the size of its disks.
#pragma once

#include <cstdint>

#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product {

inline constexpr std::uint64_t kDiskFreeLimit = 500'000;

// Created before the nodes start. Lives as long as the scenario's fibers.
class Resources {
 public:
  explicit Resources(Scenario& scenario);

  // Applies the limits, once the cluster has formed.
  void limit();
  // One batch of a catch-up takes longer than the product's usual time-outs.
  bool is_scarce() const { return is_scarce_; }
  // Of the links or the disks, whichever is less, in bytes per second.
  std::uint64_t bandwidth() const { return std::min(link_bandwidth_, disk_bandwidth_); }
  // The time for failure detection, back-offs, and copying every message to every node.
  Ms recovery_limit() const;

 private:
  // Reports the nodes as disturbed while `bytes` grows at nearly this rate.
  void watch_load(std::set<std::uint32_t> nodes, std::uint64_t bandwidth,
                  std::function<std::uint64_t()> bytes);
  void limit_disk_size(std::uint32_t node);

  Scenario& s_;
  const bool is_scarce_;
  std::uint64_t link_bandwidth_;
  std::uint64_t disk_bandwidth_;
};

}  // namespace ringtail::sim::product
