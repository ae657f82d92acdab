// The bandwidth of one direction between two simulated hosts.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include "broker/runtime/sim/sim_world.h"

namespace ringtail::runtime {

class SimConnection;

// Connections with unsent data take turns, one slice each, so they share the link as TCP
// connections do. Unsent data fills its connection's kernel buffer. Owned by SimPaths.
class SimLink {
 public:
  explicit SimLink(SimWorld& world) : world_(world) {}

  // 0 is unlimited.
  void set_bandwidth(std::uint64_t bytes_per_second) { bytes_per_second_ = bytes_per_second; }
  bool is_limited() const { return bytes_per_second_ != 0; }
  std::uint64_t bytes_carried() const { return bytes_carried_; }

  // Gives this side of the connection turns for as long as it can send.
  void request_turns(std::shared_ptr<SimConnection> connection, int side);
  // Occupies the link with these bytes. Returns how long it is until they have left.
  std::uint64_t carry(std::size_t bytes);

 private:
  using Sender = std::pair<std::shared_ptr<SimConnection>, int>;

  void give_turns();

  SimWorld& world_;
  std::uint64_t bytes_per_second_ = 0;
  std::uint64_t bytes_carried_ = 0;
  std::uint64_t busy_until_ns_ = 0;
  std::deque<Sender> senders_;  // unless it is empty, a call of give_turns() is scheduled
};

}  // namespace ringtail::runtime
