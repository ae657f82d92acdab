// The deliveries of one queue that wait to be requeued, because too many came back at once for one
// turn. Until then they stay in the queue's Unacked. Owned by the queue, on the queue's shard.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <span>
#include <vector>

#include "queue/delivery/channel_links.h"
#include "queue/delivery/unacked.h"

namespace ringtail::queue {

// About 2 ms of work in a quorum queue, where each requeue writes a row.
inline constexpr std::size_t kRequeuesPerSlice = 2048;

// The flags of a Requeue, or those that apply when a channel ends.
struct RequeueCause {
  bool redelivered = true;
  bool released = false;
  bool returned = false;
  bool channel_gone = false;
};

class RequeueBacklog {
 public:
  using Requeuer = std::function<void(Unacked::Held&, const ChannelLink&, RequeueCause)>;

  bool empty() const { return batches_.empty(); }
  bool has(const ChannelLink& link) const;
  // `link` must stay in its ChannelLinks until it is passed to add_channel().
  void add(ChannelLink& link, std::span<const DeliveryToken> tokens, RequeueCause cause);
  // Adds all deliveries of a channel that has ended.
  void add_channel(ChannelLinks::Detached link);
  // Ends up to `limit` deliveries in the order in which they were added. Returns how many.
  std::size_t take(Unacked& unacked, std::size_t limit, const Requeuer& requeue);

 private:
  struct Batch {
    ChannelLink* link = nullptr;
    RequeueCause cause;
    std::vector<DeliveryToken> tokens = {};  // the next one is last
    ChannelLinks::Detached gone = {};        // owns `link` if its channel has ended

    bool is_done() const { return cause.channel_gone ? link->held.empty() : tokens.empty(); }
  };

  std::list<Batch> batches_;
};

}  // namespace ringtail::queue
