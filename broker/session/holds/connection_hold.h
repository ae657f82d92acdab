// What the sessions of one connection keep for held queues, and its share of the shard's budget for
// that. Owned by its ClientConnection, whose alarm_changed() it calls at the end of each turn in
// which a session has begun or ceased to wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "broker/runtime/shard.h"
#include "broker/session/held_bytes.h"

namespace ringtail::broker {

class ClientConnection;

class ConnectionHold final : private runtime::TurnTask {
 public:
  // `shard_bytes` is the total of all connections of the shard.
  ConnectionHold(ClientConnection& connection, std::size_t& shard_bytes)
      : connection_(connection), share_(shard_bytes) {}

  // A session waits. The protocol must handle no input that could depend on its messages.
  bool active() const { return sessions_ != 0; }
  // Names the queue. Only while it is active.
  const std::string& reason() const { return reason_; }
  // Less than half of the budget is used, so a protocol may take more input than it has to.
  bool has_room() const { return share_.total() < shard_limit() / 2; }

  void begin(std::string reason);
  void end();
  // If these two exceed the budget, the connection is closed at the end of the turn.
  void count_messages(std::ptrdiff_t bytes);
  // The input that waits behind the messages.
  void count_input(std::size_t bytes) {
    if (active()) [[unlikely]]
      charge(bytes);
  }

 private:
  std::uint64_t shard_limit() const;
  void charge(std::size_t input_bytes);
  void turn_end() noexcept override;

  ClientConnection& connection_;
  BytesShare share_;
  std::size_t message_bytes_ = 0;
  std::string reason_;
  std::uint32_t sessions_ = 0;
  bool changed_ = false;
  bool grown_ = false;
};

}  // namespace ringtail::broker
