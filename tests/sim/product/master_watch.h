// Follows the master of one queue, for rules that depend on its changes.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <tuple>

#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product {

// Lives as long as the scenario's fibers.
class MasterWatch {
 public:
  MasterWatch(Scenario& scenario, std::string queue);

  // Whether one process has answered everything that clients have asked of the queue since then.
  bool is_same_since(Ms time);
  // Also, nothing has disturbed the master's node or these nodes.
  bool is_healthy_since(Ms time, std::initializer_list<std::uint32_t> nodes);
  // Since then, the queue has been replicated, it has never been down, and this node has
  // been able to follow every change of master.
  bool was_followed_since(Ms time, std::uint32_t node);
  // Whether a client of this node must still have the deliveries and the role that it has been
  // given since then.
  bool is_attached_since(Ms time, std::uint32_t node);
  // By `x-ha-policy`.
  bool cancels_consumers() const { return cancels_consumers_; }
  // No other process has had the queue, and its node has never restarted.
  bool is_first() const { return std::get<1>(term_) <= 1 && std::get<3>(term_) == 1; }

 private:
  // The queue's id, its epoch, the master's node, and how often that node has started.
  using Term = std::tuple<std::uint64_t, std::uint64_t, std::uint32_t, std::uint64_t>;

  void update();

  Scenario& s_;
  const std::string queue_;
  Term term_;
  Ms since_ = kNever;  // when no node with a lease knew of an earlier term any more
  Ms replicated_since_ = kNever;
  bool cancels_consumers_ = false;
};

}  // namespace ringtail::sim::product
