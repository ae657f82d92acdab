// Which nodes have held each queue, and when their processes started.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/product/fibers.h"

namespace ringtail::sim::product {

class ReplicaHistory {
 public:
  explicit ReplicaHistory(const Fibers& clock) : clock_(clock) {}

  void node_started(std::uint32_t node) { started_[node] = clock_.now(); }
  // `slack`: how many of the in-sync replicas may lack a confirmed message.
  void placed(const std::string& queue, std::set<std::uint32_t> in_sync, std::size_t slack);
  // By the latest placement, if there is one.
  bool is_out_of_sync(const std::string& queue, std::uint32_t node) const;
  // Whether all processes that had to hold a message of that time may have ended since.
  bool may_have_lost_memory(const std::string& queue, Ms since,
                            const std::set<std::uint32_t>& running) const;

 private:
  struct Placement {
    std::set<std::uint32_t> in_sync;
    std::size_t slack = 0;
    Ms until = kNever;
  };

  const Fibers& clock_;
  std::map<std::uint32_t, Ms> started_;
  std::map<std::string, std::vector<Placement>> placements_;
};

}  // namespace ringtail::sim::product
