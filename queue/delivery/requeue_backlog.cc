#include "queue/delivery/requeue_backlog.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue {

bool RequeueBacklog::has(const ChannelLink& link) const {
  return std::ranges::any_of(batches_, [&link](const Batch& one) { return one.link == &link; });
}

void RequeueBacklog::add(ChannelLink& link, std::span<const DeliveryToken> tokens,
                         RequeueCause cause) {
  batches_.push_back({.link = &link, .cause = cause, .tokens = {tokens.rbegin(), tokens.rend()}});
}

void RequeueBacklog::add_channel(ChannelLinks::Detached link) {
  ChannelLink* const channel = &link.mapped();
  batches_.push_back({.link = channel, .cause = {.channel_gone = true}, .gone = std::move(link)});
}

std::size_t RequeueBacklog::take(Unacked& unacked, std::size_t limit, const Requeuer& requeue) {
  std::size_t taken = 0;
  for (; !batches_.empty(); batches_.pop_front()) {
    Batch& batch = batches_.front();
    for (; !batch.is_done(); ++taken) {
      if (taken == limit) return taken;
      Unacked::Held held = batch.cause.channel_gone
                               ? unacked.release_first(*batch.link)
                               : unacked.release(batch.tokens.back(), *batch.link);
      if (!batch.cause.channel_gone) batch.tokens.pop_back();
      if (held.entry) requeue(held, *batch.link, batch.cause);
    }
  }
  return taken;
}

}  // namespace ringtail::queue
