#include "queue/delivery/consumers.h"

#include <algorithm>

#include "broker/runtime/check.h"
#include "queue/delivery/channel_link.h"
#include "queue/delivery/channel_links.h"

namespace ringtail::queue {

Consumer::Consumer(ChannelLink& link, const Consume& letter)
    : link_(link),
      no_ack_(letter.no_ack),
      numbered_(letter.numbered),
      id_(letter.consumer),
      unacked_limit_(letter.no_ack ? 0 : letter.prefetch),
      delivery_limit_(letter.delivery_limit),
      written_bytes_(letter.window_bytes),
      tag_(letter.tag) {
  link_.delivery_limit = letter.channel_limit;
}

bool Consumer::channel_has_room() const { return link_.deliveries < link_.delivery_limit; }

void Consumers::count_for_channel(Consumer& consumer) {
  ++consumer.link_.deliveries;
  consumer.link_.last_served = consumer.id_;
}

void Consumers::add(Consumer& consumer, std::int32_t priority, bool exclusive, std::uint64_t rank) {
  RT_CHECK(admits(exclusive), "a consumer that is not admitted");
  auto [level, created] = levels_.try_emplace(priority, priority);
  consumer.level_ = &level->second;
  ++consumer.level_->consumers;
  ++count_;
  had_any_ = true;
  set_unacked_max(consumer);
  if (exclusive) exclusive_ = &consumer;
  const bool is_taken =
      waiting_.contains({priority, rank}) || (active_ != nullptr && active_->age_ == rank);
  consumer.age_ = rank == 0 || is_taken ? ++last_age_ : rank;
  last_age_ = std::max(last_age_, rank);
  if (!single_active_) {
    place(consumer);
    return;
  }
  waiting_.emplace(Successor{priority, consumer.age_}, &consumer);
  active_ == nullptr ? activate_next() : place(*active_);
}

void Consumers::set_unacked_max(Consumer& consumer) const {
  const std::uint32_t own = consumer.unacked_limit_ == 0 ? UINT32_MAX : consumer.unacked_limit_;
  consumer.unacked_max_ = ration_ == 0 ? own : std::min<std::uint32_t>(own, ration_);
}

void Consumers::set_ration(std::uint16_t ration, ChannelLinks& links) {
  ration_ = ration;
  for (auto& [address, link] : links) {
    for (auto& [id, consumer] : link.consumers) {
      set_unacked_max(*consumer);
      place(*consumer);
    }
  }
}

HolderState Consumers::state_of(const Consumer& consumer) const {
  if (consumer.cancelled()) return HolderState::kCancelled;
  if (!is_active(consumer) || is_outranked(consumer)) return HolderState::kStandby;
  if (consumer.can_take()) return HolderState::kReady;
  if (!consumer.written_messages_.open() || !consumer.written_bytes_.open()) {
    return HolderState::kNotReading;
  }
  const bool at_own_prefetch = consumer.unacked_ >= consumer.unacked_max_;
  if (at_own_prefetch || consumer.paused_ || (!consumer.no_ack_ && !consumer.channel_has_room())) {
    return HolderState::kAtPrefetch;
  }
  return HolderState::kNoCredit;
}

void Consumers::activate_next() {
  active_ = nullptr;
  if (waiting_.empty()) return;
  active_ = waiting_.begin()->second;
  waiting_.erase(waiting_.begin());
  place(*active_);
}

void Consumers::remove(Consumer& consumer) {
  RT_CHECK(!consumer.cancelled(), "a consumer that was removed before");
  if (consumer.is_linked()) unlist(consumer);
  PriorityLevel& level = *consumer.level_;
  waiting_.erase({level.priority, consumer.age_});
  consumer.level_ = nullptr;
  --count_;
  if (exclusive_ == &consumer) exclusive_ = nullptr;
  if (active_ == &consumer) {
    activate_next();
  } else if (active_ != nullptr) {
    place(*active_);  // this one may have outranked it
  }
  if (--level.consumers == 0) levels_.erase(level.priority);
}

bool Consumers::credit(Consumer& consumer, const Credit& letter) {
  const bool resumed = consumer.paused_ && !letter.paused;
  consumer.paused_ = letter.paused;
  consumer.delivery_limit_ = letter.delivery_limit;
  if (letter.prefetch && !consumer.no_ack_) consumer.unacked_limit_ = *letter.prefetch;
  set_unacked_max(consumer);
  consumer.written_bytes_.set_limit(letter.window_bytes);
  // Never beyond what was sent, whatever another node says.
  consumer.written_messages_.settled(
      std::min(letter.written_messages, consumer.written_messages_.position()));
  consumer.written_bytes_.settled(
      std::min(letter.written_bytes, consumer.written_bytes_.position()));
  if (consumer.link_.delivery_limit == letter.channel_limit) {
    place(consumer);
  } else {
    consumer.link_.delivery_limit = letter.channel_limit;
    // Round robin goes on behind the consumer that was served last.
    const auto& all = consumer.link_.consumers;
    const auto next = all.upper_bound(consumer.link_.last_served);
    for (auto at = next; at != all.end(); ++at) place(*at->second);
    for (auto at = all.begin(); at != next; ++at) place(*at->second);
  }
  return resumed;
}

bool Consumers::is_outranked(const Consumer& consumer) const {
  return active_ == &consumer && preempts_ && !waiting_.empty() &&
         waiting_.begin()->first.priority > consumer.priority();
}

void Consumers::place(Consumer& consumer) {
  if (is_outranked(consumer)) {
    if (consumer.is_linked()) unlist(consumer);
    if (consumer.unacked_ > 0) return;
    waiting_.emplace(Successor{consumer.priority(), consumer.age_}, &consumer);
    return activate_next();
  }
  if (!is_active(consumer) || consumer.can_take() == consumer.is_linked()) return;
  if (consumer.is_linked()) {
    unlist(consumer);
    return;
  }
  PriorityLevel& level = *consumer.level_;
  if (level.ready.empty()) ready_levels_.insert(level);
  level.ready.push_back(consumer);
}

void Consumers::unlist(Consumer& consumer) {
  PriorityLevel& level = *consumer.level_;
  level.ready.erase(level.ready.iterator_to(consumer));
  if (level.ready.empty()) ready_levels_.erase(ready_levels_.iterator_to(level));
}

}  // namespace ringtail::queue
