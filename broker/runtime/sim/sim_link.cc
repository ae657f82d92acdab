#include "broker/runtime/sim/sim_link.h"

#include <algorithm>

#include "broker/runtime/sim/sim_connection.h"

namespace ringtail::runtime {

namespace {

// A fast link sends several TCP segments in one turn, which saves events.
constexpr std::uint64_t kTcpSegmentBytes = 1460;
constexpr std::uint64_t kLinkTurnsPerSecond = 500;

}  // namespace

void SimLink::request_turns(std::shared_ptr<SimConnection> connection, int side) {
  Sender sender{std::move(connection), side};
  if (std::ranges::find(senders_, sender) != senders_.end()) return;
  senders_.push_back(std::move(sender));
  if (senders_.size() == 1) give_turns();
}

std::uint64_t SimLink::carry(std::size_t bytes) {
  bytes_carried_ += bytes;
  if (!is_limited()) return 0;
  busy_until_ns_ =
      std::max(busy_until_ns_, world_.now_ns()) + bytes * kSecondNs / bytes_per_second_;
  return busy_until_ns_ - world_.now_ns();
}

void SimLink::give_turns() {
  const std::size_t slice =
      is_limited() ? std::max(kTcpSegmentBytes, bytes_per_second_ / kLinkTurnsPerSecond) : SIZE_MAX;
  while (!senders_.empty() && busy_until_ns_ <= world_.now_ns()) {
    Sender sender = std::move(senders_.front());
    senders_.pop_front();
    if (sender.first->send_slice(sender.second, slice)) senders_.push_back(std::move(sender));
  }
  if (!senders_.empty()) world_.at(busy_until_ns_, SimEventKind::kWork, [this] { give_turns(); });
}

}  // namespace ringtail::runtime
