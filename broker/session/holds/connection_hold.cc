#include "broker/session/holds/connection_hold.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/session/client_limits.h"
#include "broker/session/connection/client_connection.h"

namespace ringtail::broker {

// Kept messages can be neither delivered nor paged out, so they must stay far below the watermark.
std::uint64_t ConnectionHold::shard_limit() const {
  const SessionServices& services = connection_.services();
  return highest_watermark(services) / 4 / std::max(services.config.shards, 1U);
}

void ConnectionHold::begin(std::string reason) {
  ++sessions_;
  reason_ = std::move(reason);
  changed_ = true;
  connection_.services().shard.flush_batches_at_turn_end(*this);
}

void ConnectionHold::end() {
  if (--sessions_ == 0) {
    std::string().swap(reason_);
    charge(0);
  }
  changed_ = true;
  connection_.services().shard.flush_batches_at_turn_end(*this);
}

void ConnectionHold::count_messages(std::ptrdiff_t bytes) {
  const std::size_t input_bytes = share_.size() - message_bytes_;
  message_bytes_ += static_cast<std::size_t>(bytes);
  charge(input_bytes);
}

void ConnectionHold::charge(std::size_t input_bytes) {
  const std::size_t before = share_.size();
  share_.set(message_bytes_ + input_bytes);
  if (share_.size() <= before) return;
  grown_ = true;
  connection_.services().shard.flush_batches_at_turn_end(*this);
}

// A single connection may exceed the budget, because a message or a transaction may be larger.
// Shovels and federation links bound their own memory, and would only connect again.
void ConnectionHold::turn_end() noexcept {
  if (std::exchange(changed_, false) && connection_.is_open()) connection_.alarm_changed();
  if (!std::exchange(grown_, false) || !active() || !connection_.has_socket()) return;
  if (share_.total() <= shard_limit() || share_.total() == share_.size()) return;
  connection_.close_forced(
      fmt::format("too many blocked publishers, try again later: {}", reason_));
}

}  // namespace ringtail::broker
