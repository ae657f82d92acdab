// The channels that use one queue, and the batching of what it sends them. Deliveries and Settled
// are gathered for each channel until the end of the turn, or until the next reply to that channel,
// so that a channel receives everything in order. Owned by its queue.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "broker/runtime/shard.h"
#include "queue/delivery/channel_link.h"

namespace ringtail::queue {

class ChannelLinks {
 public:
  using Detached = std::map<runtime::Address, ChannelLink>::node_type;

  // `turn` must call flush_all().
  ChannelLinks(runtime::Shard& shard, const runtime::Address& queue, runtime::TurnTask& turn)
      : shard_(shard), queue_(queue), turn_(turn) {}

  // Null if the channel has not used the queue.
  ChannelLink* find(const runtime::Address& channel) {
    return last_ != nullptr && last_->address == channel ? last_ : look_up(channel);
  }
  ChannelLink& find_or_add(const runtime::Address& channel);
  std::vector<ChannelLink*> of_node(runtime::NodeId node);
  // Removes the link, which keeps its place in memory for as long as the result lives.
  Detached detach(ChannelLink& link);
  void erase(ChannelLink& link) { detach(link); }
  void clear();
  auto begin() { return links_.begin(); }
  auto end() { return links_.end(); }
  auto begin() const { return links_.begin(); }
  auto end() const { return links_.end(); }

  Delivery& add_delivery(ChannelLink& link) {
    if (link.deliver == nullptr) begin_batch(link);
    return link.deliver->deliveries.emplace_back();
  }
  // Settles the channel's publishes up to this number. A channel that has gone is ignored.
  void settle(const runtime::Address& channel, std::uint64_t up_to);
  // The same, and those from `first` on are rejected.
  void reject(const runtime::Address& channel, std::uint64_t first, std::uint64_t up_to);
  void mark_unflushed(ChannelLink& link) {
    if (link.is_linked()) return;
    unflushed_.push_back(link);
    shard_.flush_batches_at_turn_end(turn_);
  }
  // Posts a reply behind everything that was gathered for the channel.
  void reply(const runtime::Address& to, runtime::LetterPtr letter);
  void flush(ChannelLink& link);
  void flush_all() {
    while (!unflushed_.empty()) flush(unflushed_.front());
  }

 private:
  ChannelLink* look_up(const runtime::Address& channel);
  void begin_batch(ChannelLink& link);
  Qid qid() const { return Qid{queue_.actor.value}; }

  runtime::Shard& shard_;
  const runtime::Address queue_;
  runtime::TurnTask& turn_;
  std::uint64_t last_serial_ = 0;
  std::map<runtime::Address, ChannelLink> links_;
  ChannelLink* last_ = nullptr;  // the one used last: most letters come in runs
  boost::intrusive::list<ChannelLink, boost::intrusive::constant_time_size<false>> unflushed_;
};

}  // namespace ringtail::queue
