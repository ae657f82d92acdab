#include "broker/bridge/relay.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace ringtail::broker {

namespace {

// Above this the source is not read, whatever the prefetch.
constexpr std::size_t kRelayBytesMax = 8 * 1024 * 1024;
// Each publish since the oldest unconfirmed one keeps an entry, also when it has been confirmed.
constexpr std::size_t kPublishedEntriesMax = 256 * 1024;
constexpr std::uint64_t kFirstRetryMs = 10;
constexpr std::uint64_t kSlowestRetryMs = 1000;
// After a rejection, publishes go one at a time for this long, so that a full queue that frees a
// place cannot take a later message before an earlier one.
constexpr std::size_t kConfirmsAfterRejection = 1000;

bool same_bytes(std::span<const std::uint8_t> a, std::span<const std::uint8_t> b) {
  return runtime::as_text(a) == runtime::as_text(b);
}

bool same_route_and_body(const queue::Message& a, const queue::Message& b) {
  if (a.body_size() != b.body_size() || !same_bytes(a.route(), b.route())) return false;
  return a.body_is_inline() ? same_bytes(a.inline_body(), b.inline_body())
                            : a.copy_body() == b.copy_body();
}

}  // namespace

Relay::Relay(const BridgeServices& services, RelayOwner& owner, RelayOptions options,
             RelayCounts& counts)
    : services_(services),
      owner_(owner),
      options_(std::move(options)),
      counts_(counts),
      retry_delay_ms_(kFirstRetryMs),
      retry_timer_(services.sessions.shard.env().timers().make([this] { retry(); })) {}

void Relay::start(Endpoint& source, Endpoint& destination) {
  source_ = &source;
  destination_ = &destination;
}

void Relay::halt() {
  if (source_ != nullptr && !halted_) send_acks();
  halted_ = true;
  retry_timer_->stop();
}

void Relay::take_back_publishes() {
  window_ = 1;
  usual_body_bytes_ = kSmallBodyBytes;
  confirms_before_growth_ = std::max(confirms_before_growth_, std::exchange(in_flight_, 0));
  first_published_ = 1;
  for (auto& [route, held] : std::exchange(held_, {})) {
    for (Item& item : held.items) insert_in_order(waiting_, std::move(item));
  }
  for (; !published_.empty(); published_.pop_back()) {
    Item& item = published_.back();
    item.returned = item.probe = false;
    if (item.message) insert_in_order(waiting_, std::move(item));
  }
}

void Relay::resume(Endpoint& destination) {
  destination_ = &destination;
  schedule();
}

std::size_t Relay::give_up_confirms() {
  const std::size_t count = in_flight_;
  on_confirm(first_published_ + published_.size() - 1, true, true);
  return count;
}

std::uint64_t Relay::confirm_wait_ms() const {
  return published_.empty() ? 0 : now_ms() - oldest_since_ms_;
}

bool Relay::is_full() const { return pending_bytes_ > kRelayBytesMax; }

bool Relay::has_stopped() const {
  if (stop_at_ == kNoStop || in_flight_ > 0 || has_next(waiting_)) return false;
  return std::none_of(held_.begin(), held_.end(),
                      [this](const auto& held) { return has_next(held.second.items); });
}

bool Relay::is_settled() const {
  if (destination_ == nullptr) return true;
  return in_flight_ == 0 && (!has_next(waiting_) || backing_off_ || destination_->is_blocked());
}

// --- events -------------------------------------------------------------------------------------

// False: the delivery stays unacknowledged until the source closes.
bool Relay::take_delivery() {
  if (halted_ || source_ == nullptr || stop_at_ != kNoStop) return false;
  if (limit_ > 0) {
    --limit_;
  } else if (options_.ack_mode != AckMode::kNoAck) {
    return false;
  }
  ++pending_;
  schedule();
  return true;
}

void Relay::on_delivery(const queue::MessageRef& message, DeliveryId id, bool redelivered) {
  if (!take_delivery()) return;
  waiting_.push_back(Item{id, message, redelivered});
  pending_bytes_ += message->footprint();
  pending_redelivered_ += redelivered ? 1 : 0;
}

void Relay::on_unreadable(DeliveryId id, const MessageFault& fault) {
  if (take_delivery()) handle_fault(Item{id, {}}, fault);
}

void Relay::on_publishes_failed(const MessageFault& fault) {
  if (halted_) return;
  schedule();
  if (in_flight_ != 1) return take_back_publishes();
  Item refused = std::exchange(published_.front(), {});
  refused.returned = refused.probe = false;
  take_back_publishes();
  handle_fault(std::move(refused), fault);
}

void Relay::on_confirm(PublishId id, bool multiple, bool accepted) {
  const PublishId end = first_published_ + published_.size();
  if (halted_ || id < first_published_ || id >= end) return;
  for (PublishId at = multiple ? first_published_ : id; at <= id; ++at) {
    Item& item = published_[at - first_published_];
    if (item.message) settle(std::exchange(item, {}), accepted);
  }
  if (!published_.front().message) oldest_since_ms_ = now_ms();
  for (; !published_.empty() && !published_.front().message; ++first_published_) {
    published_.pop_front();
  }
  schedule();
}

// basic.return does not say which publish it is for. Every unconfirmed one that looks the same
// counts as returned: that can cause a duplicate, but never a loss.
void Relay::on_returned(const queue::Message& message) {
  if (published_.empty()) return;
  if (publishing_) {
    published_.back().returned = true;
    return;
  }
  const auto mark = [this](const auto& matches) {
    bool any = false;
    for (Item& item : published_) {
      if (!item.message || !matches(*item.message)) continue;
      item.returned = any = true;
    }
    return any;
  };
  const auto identical = [&](const queue::Message& sent) {
    return same_bytes(sent.properties(), message.properties()) &&
           same_route_and_body(sent, message);
  };
  // The destination may have added headers.
  const auto similar = [&](const queue::Message& sent) {
    return same_route_and_body(sent, message);
  };
  if (!mark(identical) && !mark(similar)) mark([](const queue::Message&) { return true; });
}

// --- outcomes -----------------------------------------------------------------------------------

void Relay::insert_in_order(std::deque<Item>& items, Item item) {
  const auto before = [](DeliveryId id, const Item& other) { return id < other.id; };
  const auto place = std::upper_bound(items.begin(), items.end(), item.id, before);
  items.insert(place, std::move(item));
}

std::string Relay::route_of(const Item& item) const {
  return options_.forward_to.empty() ? std::string(runtime::as_text(item.message->route())) : "";
}

void Relay::end_probe(Item& item, bool returned) {
  if (!std::exchange(item.probe, false)) return;
  const auto held = held_.find(route_of(item));
  held->second.probing = false;
  if (returned) return;
  for (Item& next : held->second.items) insert_in_order(waiting_, std::move(next));
  held_.erase(held);
}

void Relay::settle(Item item, bool accepted) {
  --in_flight_;
  const bool returned = std::exchange(item.returned, false);
  end_probe(item, returned);
  if (!returned && (accepted || !owner_.retries_rejected(*item.message))) return forwarded(item);
  retry_later();
  if (returned) {
    owner_.on_refused(fmt::format("a message for exchange '{}' with routing key '{}' is unroutable",
                                  item.message->exchange(), item.message->routing_key()),
                      true);
    std::deque<Item>& held = held_[route_of(item)].items;
    return insert_in_order(held, std::move(item));
  }
  owner_.on_refused("the destination rejects messages: a queue is full or unavailable", false);
  window_ = 1;
  confirms_before_growth_ = kConfirmsAfterRejection;
  retrying_rejected_ = backing_off_ = true;
  insert_in_order(waiting_, std::move(item));
}

// A message at which the relay stops remains pending.
void Relay::handle_fault(Item item, const MessageFault& fault) {
  if (item.id > stop_at_) return;
  switch (owner_.on_fault(fault, item.message ? &*item.message : nullptr)) {
    case RelayOwner::FaultAction::kSkip:
      return release(item);
    case RelayOwner::FaultAction::kStop:
      stop_at_ = item.id;
      return;
    case RelayOwner::FaultAction::kRetry:
      return insert_in_order(waiting_, std::move(item));
  }
}

void Relay::release(const Item& item) {
  if (options_.ack_mode != AckMode::kNoAck) acks_.push_back(item.id);
  --pending_;
  pending_redelivered_ -= item.redelivered ? 1 : 0;
  if (item.message) pending_bytes_ -= item.message->footprint();
}

void Relay::forwarded(const Item& item) {
  release(item);
  ++counts_.forwarded;
  counts_.redelivered += item.redelivered ? 1 : 0;
  if (backing_off_) return;
  retrying_rejected_ = false;
  if (held_.empty()) retry_delay_ms_ = kFirstRetryMs;
  confirms_before_growth_ > 0 ? --confirms_before_growth_ : ++window_;
}

void Relay::retry_later() {
  if (std::exchange(retry_due_, true)) return;
  retry_timer_->start(retry_delay_ms_);
  retry_delay_ms_ = std::min(retry_delay_ms_ * 2, kSlowestRetryMs);
}

void Relay::retry() {
  retry_due_ = backing_off_ = false;
  schedule();
  for (auto next = held_.begin(); next != held_.end();) {
    HeldRoute& held = (next++)->second;  // publish() may erase it
    if (halted_ || held.probing || !has_next(held.items)) continue;
    if (!can_publish() || !services_.holds_lease()) return retry_later();
    Item item = std::move(held.items.front());
    held.items.pop_front();
    item.probe = held.probing = true;
    publish(std::move(item));
  }
}

// --- work at the end of a turn ------------------------------------------------------------------

void Relay::schedule() { services_.sessions.shard.flush_batches_at_turn_end(*this); }

void Relay::turn_end() noexcept {
  if (halted_ || source_ == nullptr) return;
  services_.holds_lease() ? publish_waiting() : retry_later();
  if (halted_) return;
  if (!gathering_acks_ || is_settled() || !destination_accepts()) send_acks();
  source_->hold_deliveries(is_full());
  owner_.on_relay_progress();
}

// Delivery ids count from 1. If as many are acknowledged as the highest of them, there is no gap.
void Relay::send_acks() {
  if (acks_.empty()) return;
  const DeliveryId last = *std::max_element(acks_.begin(), acks_.end());
  highest_acked_ = std::max(highest_acked_, last);
  acks_sent_ += acks_.size();
  if (acks_sent_ == highest_acked_) {
    source_->ack(last, acks_.size() > 1);
  } else {
    for (const DeliveryId id : acks_) source_->ack(id, false);
  }
  acks_.clear();
}

bool Relay::can_publish() const {
  return destination_ != nullptr && published_.size() < kPublishedEntriesMax &&
         !destination_->is_congested();
}

void Relay::publish_waiting() {
  while (has_next(waiting_) && !halted_ && !backing_off_ && in_flight_ < window_ && can_publish()) {
    if (!waiting_.front().transformed) {
      transform_next();
      continue;
    }
    if (const std::string reason = owner_.reason_to_wait(*waiting_.front().message);
        !reason.empty()) {
      retrying_rejected_ = backing_off_ = true;
      retry_later();
      return owner_.on_refused(reason, false);
    }
    const std::uint64_t body_bytes = waiting_.front().message->body_size();
    if (body_bytes > usual_body_bytes_) {
      if (in_flight_ > 0) return;
      usual_body_bytes_ = body_bytes + body_bytes / 8;
    }
    Item item = std::move(waiting_.front());
    waiting_.pop_front();
    const auto held = held_.empty() ? held_.end() : held_.find(route_of(item));
    held == held_.end() ? publish(std::move(item))
                        : insert_in_order(held->second.items, std::move(item));
  }
}

void Relay::transform_next() {
  Item& item = waiting_.front();
  queue::MessageRef result = owner_.transform(item.message, item.redelivered);
  if (!result) {
    release(item);
    return waiting_.pop_front();
  }
  pending_bytes_ = pending_bytes_ - item.message->footprint() + result->footprint();
  item.message = std::move(result);
  item.transformed = true;
}

std::optional<MessageFault> Relay::send(const queue::MessageRef& message, bool confirmed) {
  if (options_.only_to) return destination_->distribute(message, options_.only_to);
  if (!options_.forward_to.empty()) return destination_->forward(message, options_.forward_to);
  return destination_->publish(message, confirmed && options_.mandatory);
}

void Relay::publish(Item item) {
  owner_.before_publish(*item.message);
  if (destination_ == nullptr) {
    end_probe(item, false);
    return insert_in_order(waiting_, std::move(item));
  }
  const bool confirmed = options_.ack_mode == AckMode::kOnConfirm;
  if (confirmed) {
    ++in_flight_;
    if (published_.empty()) oldest_since_ms_ = now_ms();
    published_.push_back(item);
  }
  publishing_ = true;
  const std::optional<MessageFault> fault = send(item.message, confirmed);
  publishing_ = false;
  if (!fault) {
    if (!confirmed) forwarded(item);
    return;
  }
  if (confirmed) {
    --in_flight_;
    published_.pop_back();
  }
  end_probe(item, false);
  handle_fault(std::move(item), *fault);
}

}  // namespace ringtail::broker
