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

bool Relay::is_settled() const {
  return in_flight_ == 0 && (waiting_.empty() || backing_off_ || destination_->is_blocked());
}

// --- events -------------------------------------------------------------------------------------

void Relay::on_delivery(const queue::MessageRef& message, DeliveryId id, bool redelivered) {
  if (halted_ || source_ == nullptr) return;
  if (limit_ > 0) {
    --limit_;
  } else if (options_.ack_mode != AckMode::kNoAck) {
    return;
  }
  const Item& item =
      waiting_.emplace_back(Item{id, owner_.transform(message, redelivered), redelivered});
  ++pending_;
  pending_bytes_ += item.message->footprint();
  schedule();
}

void Relay::on_confirm(PublishId id, bool multiple, bool accepted) {
  const PublishId end = first_published_ + published_.size();
  if (halted_ || id < first_published_ || id >= end) return;
  for (PublishId at = multiple ? first_published_ : id; at <= id; ++at) {
    Item& item = published_[at - first_published_];
    if (item.message) settle(std::exchange(item, {}), accepted);
  }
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

void Relay::settle(Item item, bool accepted) {
  --in_flight_;
  const bool returned = std::exchange(item.returned, false);
  if (std::exchange(item.probe, false)) {
    const auto held = held_.find(route_of(item));
    held->second.probing = false;
    if (!returned) {
      for (Item& next : held->second.items) insert_in_order(waiting_, std::move(next));
      held_.erase(held);
    }
  }
  if (accepted && !returned) return forwarded(item);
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

void Relay::forwarded(const Item& item) {
  if (options_.ack_mode != AckMode::kNoAck) acks_.push_back(item.id);
  --pending_;
  pending_bytes_ -= item.message->footprint();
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
  for (auto& [route, held] : held_) {
    if (halted_ || held.probing || held.items.empty()) continue;
    if (!can_publish() || !services_.holds_lease()) return retry_later();
    Item item = std::move(held.items.front());
    held.items.pop_front();
    item.probe = held.probing = true;
    publish(item);
  }
}

// --- work at the end of a turn ------------------------------------------------------------------

void Relay::schedule() { services_.sessions.shard.flush_batches_at_turn_end(*this); }

void Relay::turn_end() noexcept {
  if (halted_ || source_ == nullptr) return;
  services_.holds_lease() ? publish_waiting() : retry_later();
  if (halted_) return;
  send_acks();
  source_->hold_deliveries(pending_bytes_ > kRelayBytesMax);
  owner_.on_relay_progress();
}

void Relay::send_acks() {
  for (const DeliveryId id : acks_) source_->ack(id);
  acks_.clear();
}

bool Relay::can_publish() const {
  return published_.size() < kPublishedEntriesMax && !destination_->is_congested();
}

void Relay::publish_waiting() {
  while (!waiting_.empty() && !halted_ && !backing_off_ && in_flight_ < window_ && can_publish()) {
    Item item = std::move(waiting_.front());
    waiting_.pop_front();
    const auto held = held_.empty() ? held_.end() : held_.find(route_of(item));
    held == held_.end() ? publish(item) : insert_in_order(held->second.items, std::move(item));
  }
}

void Relay::publish(const Item& item) {
  const bool confirmed = options_.ack_mode == AckMode::kOnConfirm;
  if (confirmed) {
    ++in_flight_;
    published_.push_back(item);
  }
  publishing_ = true;
  options_.forward_to.empty() ? destination_->publish(item.message, confirmed && options_.mandatory)
                              : destination_->forward(item.message, options_.forward_to);
  publishing_ = false;
  if (!confirmed) forwarded(item);
}

}  // namespace ringtail::broker
