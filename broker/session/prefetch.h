// A channel's basic.qos limits, and the deliveries that count against the channel-wide one.
//
// As in RabbitMQ, global = false limits each consumer started afterwards, and global = true the
// channel. Some clients expect the specification's meaning from other brokers: global = false
// limits the channel, at once. They get it when they change the limit under running consumers
// (docs/decisions/0024-prefetch-semantics.md).
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace ringtail::broker {

class Prefetch {
 public:
  void set_global(std::uint16_t count) { global_ = count; }
  // `for_channel`: the specification's meaning.
  void set_local(std::uint16_t count, bool for_channel) {
    local_ = count;
    local_is_shared_ = may_be_for_next_consumer_ = for_channel;
    overrides_consumers_ = overrides_consumers_ || for_channel;
  }
  // A basic.consume that follows the basic.qos, with no declaration between them, shows that the
  // limit was meant for that consumer. True: the other consumers get their own limits back.
  bool consumer_starts() {
    if (!may_be_for_next_consumer_) return false;
    local_is_shared_ = may_be_for_next_consumer_ = false;
    return true;
  }
  void declaration_seen() { may_be_for_next_consumer_ = false; }

  std::uint32_t local() const { return local_; }
  std::uint32_t global() const { return global_; }
  // What replaces the limit that a consumer started with. None: it has never changed.
  std::optional<std::uint32_t> override_of(std::uint32_t at_start) const {
    if (!overrides_consumers_) return std::nullopt;
    return local_is_shared_ ? local_ : at_start;
  }

  // Unacknowledged deliveries to consumers. Those of basic.get do not count.
  void delivered() { ++held_; }
  void released(std::uint32_t count) { held_ -= count; }

  bool limits_channel() const { return limit() != 0; }
  bool is_full() const { return limit() != 0 && held_ >= limit(); }
  // While queues wait for room they get it in turn; otherwise all compete for it.
  void set_taking_turns(bool turns) { taking_turns_ = turns; }
  std::uint32_t room(bool has_turn) const {
    return is_full() || (taking_turns_ && !has_turn) ? 0 : limit() - held_;
  }

 private:
  std::uint16_t limit() const {
    if (!local_is_shared_ || local_ == 0) return global_;
    return global_ == 0 ? local_ : std::min(local_, global_);
  }

  std::uint32_t held_ = 0;
  std::uint16_t local_ = 0;
  std::uint16_t global_ = 0;
  bool taking_turns_ = false;
  bool local_is_shared_ = false;
  bool may_be_for_next_consumer_ = false;
  bool overrides_consumers_ = false;
};

}  // namespace ringtail::broker
