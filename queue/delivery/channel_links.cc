#include "queue/delivery/channel_links.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue {

ChannelLink* ChannelLinks::look_up(const runtime::Address& channel) {
  const auto found = links_.find(channel);
  if (found == links_.end()) return nullptr;
  return last_ = &found->second;
}

ChannelLink& ChannelLinks::find_or_add(const runtime::Address& channel) {
  if (ChannelLink* link = find(channel)) return *link;
  last_ = &links_.try_emplace(channel, channel, ++last_serial_).first->second;
  return *last_;
}

std::vector<ChannelLink*> ChannelLinks::of_node(runtime::NodeId node) {
  std::vector<ChannelLink*> found;
  for (auto at = links_.lower_bound({node, {}, {}}); at != links_.end(); ++at) {
    if (at->first.node != node) break;
    found.push_back(&at->second);
  }
  return found;
}

ChannelLinks::Detached ChannelLinks::detach(ChannelLink& link) {
  if (link.is_linked()) unflushed_.erase(unflushed_.iterator_to(link));
  if (last_ == &link) last_ = nullptr;
  return links_.extract(links_.find(link.address));
}

void ChannelLinks::clear() {
  unflushed_.clear();
  last_ = nullptr;
  links_.clear();
}

void ChannelLinks::begin_batch(ChannelLink& link) {
  // A channel that got many deliveries in the last turn may get few in this one.
  constexpr std::size_t kReserveMax = 1024;
  link.sent_ms = shard_.env().clock().monotonic_ms();
  link.deliver = std::make_unique<Deliver>(qid());
  link.deliver->deliveries.reserve(std::min(link.last_batch, kReserveMax));
  mark_unflushed(link);
}

void ChannelLinks::settle(const runtime::Address& channel, std::uint64_t up_to) {
  ChannelLink* const link = find(channel);
  if (link == nullptr) return;
  link->settled = std::max(link->settled, up_to);  // it may have sent older publishes again
  link->settled_due = true;
  mark_unflushed(*link);
}

void ChannelLinks::reject(const runtime::Address& channel, std::uint64_t first,
                          std::uint64_t up_to) {
  ChannelLink* const link = find(channel);
  if (link == nullptr) return;
  std::vector<std::uint64_t>& rejected = link->rejected;
  for (std::uint64_t number = std::max(link->settled + 1, first); number <= up_to; ++number) {
    rejected.push_back(number);
  }
  std::sort(rejected.begin(), rejected.end());
  rejected.erase(std::unique(rejected.begin(), rejected.end()), rejected.end());
  settle(channel, up_to);
}

void ChannelLinks::reply(const runtime::Address& to, runtime::LetterPtr letter) {
  if (ChannelLink* link = find(to)) flush(*link);
  shard_.post(queue_, to, std::move(letter));
}

void ChannelLinks::flush(ChannelLink& link) {
  if (link.is_linked()) unflushed_.erase(unflushed_.iterator_to(link));
  if (std::exchange(link.settled_due, false)) {
    auto settled = std::make_unique<Settled>(qid());
    settled->up_to = link.settled;
    // Some may have been rejected while earlier ones are not on disk yet.
    const auto later = std::upper_bound(link.rejected.begin(), link.rejected.end(), link.settled);
    if (later == link.rejected.end()) {
      settled->rejected = std::exchange(link.rejected, {});
    } else {
      settled->rejected.assign(link.rejected.begin(), later);
      link.rejected.erase(link.rejected.begin(), later);
    }
    shard_.post(queue_, link.address, std::move(settled));
  }
  if (link.deliver != nullptr) {
    link.last_batch = link.deliver->deliveries.size();
    shard_.post(queue_, link.address, std::move(link.deliver));
  }
}

}  // namespace ringtail::queue
