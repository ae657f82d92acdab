// Tracks how far a queue has delivered, and to whom. A message that returns without having reached
// its client is marked redelivered only if another receiver has meanwhile been sent a later one.
#pragma once

#include <algorithm>
#include <cstdint>

#include "queue/common/entry.h"
#include "queue/delivery/channel_link.h"

namespace ringtail::queue {

class DeliveryOrder {
 public:
  void sent_to(const Consumer& consumer, Position position) {
    note(consumer.link().serial << 1 | (consumer.no_ack() ? 1U : 0U), position);
  }
  void sent_to_get(Position position) { note(kGetter, position); }

  Position furthest() const { return furthest_; }
  // Whether a receiver other than the link's acknowledging consumers got a later message.
  bool overtaken(const ChannelLink& link, Position position) const {
    return position < (furthest_receiver_ == link.serial << 1 ? furthest_of_others_ : furthest_);
  }

 private:
  // Sees deliveries in one order: the consumers of a channel that acknowledge, those that do not,
  // or all callers of basic.get.
  using Receiver = std::uint64_t;
  static constexpr Receiver kGetter = 0;

  void note(Receiver receiver, Position position) {
    if (position <= furthest_) {
      if (receiver != furthest_receiver_) {
        furthest_of_others_ = std::max(furthest_of_others_, position);
      }
      return;
    }
    if (receiver != furthest_receiver_) {
      furthest_of_others_ = furthest_;
      furthest_receiver_ = receiver;
    }
    furthest_ = position;
  }

  Position furthest_ = 0;
  Receiver furthest_receiver_ = kGetter;
  Position furthest_of_others_ = 0;
};

}  // namespace ringtail::queue
