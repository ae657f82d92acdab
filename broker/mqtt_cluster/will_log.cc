#include "broker/mqtt_cluster/will_log.h"

#include <algorithm>
#include <utility>

#include "broker/message/mqtt_message.h"
#include "broker/mqtt_cluster/state_queues.h"
#include "broker/mqtt_cluster/will_table.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kWillLogRetryMs = 100;
constexpr std::uint64_t kOutboxCheckMs = 5;
// A subscriber's queue that is down holds up the next round, and reconnecting clients, this long.
constexpr std::uint64_t kWillRoundMs = 3000;

}  // namespace

WillLog::WillLog(const SessionServices& services, queue::QueueRegistry& queues,
                 const cluster::metadata::QueueRecord& queue, Reader& reader)
    : services_(services),
      queues_(queues),
      reader_(reader),
      vhost_(queue.vhost),
      address_(services.shard.add(*this)),
      queue_(queue.address()),
      epoch_(queue.epoch()),
      timer_(services.shard.env().timers().make([this] { on_timer(); })) {
  timer_->start(0);
}

WillLog::~WillLog() { services_.shard.remove(address_.actor); }

void WillLog::leave() { post(letter<queue::ChannelGone>()); }

void WillLog::on_timer() {
  if (stage_ == Stage::kSubscribing) {
    auto request = letter<queue::Consume>();
    request->consumer = 1;
    request->tag = "wills";
    return post(std::move(request));
  }
  if (round_ends_ms_ != 0) {
    if (outbox_count() > round_ends_at_count_ &&
        services_.shard.env().clock().monotonic_ms() < round_ends_ms_) {
      return timer_->start(kOutboxCheckMs);
    }
    for (const Due& one : std::exchange(round_, {}))
      publishing_.erase(publishing_.find(one.client_id));
    round_ends_ms_ = 0;
    inherited_ = false;
  }
  publish_due();
  reader_.on_log_changed();
}

void WillLog::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind == queue::kConsumeOk) {
    subscribed(runtime::letter_cast<queue::ConsumeOk>(*letter));
  } else if (letter->kind == queue::kSettled) {
    settled(runtime::letter_cast<queue::Settled>(*letter));
  } else if (letter->kind == queue::kDeliver) {
    take(runtime::letter_cast<queue::Deliver>(*letter));
  } else if (letter->kind == queue::kCancelled) {
    stage_ = Stage::kFailed;
  } else if (letter->kind == cluster::metadata::kProposed) {
    creating_retained_ = false;
  }
  publish_due();
  reader_.on_log_changed();
}

// No client id contains a NUL, so the marker removes nobody's will. It is transient, because a
// persistent message that a master takes alone makes the former replicas outdated.
void WillLog::subscribed(const queue::ConsumeOk& reply) {
  if (reply.answer == queue::Answer::kDamaged) stage_ = Stage::kFailed;
  if (reply.answer != queue::Answer::kOk) return timer_->start(kWillLogRetryMs);
  stage_ = Stage::kLoading;
  marker_ = '\0' + std::to_string(services_.shard.env().rng().next());
  const WillRecord marker{.client_id = marker_};
  const queue::MessageRef entry = marker.encode({});
  write(marker, queue::MessageRef(queue::Message::create_around(
                    *entry, entry->route(), entry->properties(), {.format = queue::Format::kMqtt},
                    entry->blind_keys())));
}

// --- writing ------------------------------------------------------------------------------------

void WillLog::write(const WillRecord& record, const queue::MessageRef& entry) {
  if (batch_ == nullptr) {
    batch_ = letter<queue::Publish>();
    batch_->first_number = confirmed_ + unconfirmed_.size() + 1;
    services_.shard.flush_batches_at_turn_end(*this);
  }
  batch_->messages.push_back(entry);
  unconfirmed_.push_back(record.client_id);
  writing_.insert(record.client_id);
  if (record.state == WillRecord::State::kDue) publishing_.insert(record.client_id);
}

void WillLog::turn_end() noexcept {
  if (batch_ != nullptr) post(std::move(batch_));
}

void WillLog::settled(const queue::Settled& reply) {
  if (!reply.rejected.empty()) stage_ = Stage::kFailed;
  for (; confirmed_ < reply.up_to && !unconfirmed_.empty(); ++confirmed_) {
    writing_.erase(writing_.find(unconfirmed_.front()));
    unconfirmed_.pop_front();
  }
}

// --- reading ------------------------------------------------------------------------------------

void WillLog::take(const queue::Deliver& deliveries) {
  auto replaced = letter<queue::Ack>();
  for (const queue::Delivery& one : deliveries.deliveries) {
    ++received_;
    received_bytes_ += one.message->footprint();
    if (!failed()) take(one, *replaced);
  }
  if (!replaced->tokens.empty()) post(std::move(replaced));
  auto credit = letter<queue::Credit>();
  credit->consumer = 1;
  credit->written_messages = received_;
  credit->written_bytes = received_bytes_;
  post(std::move(credit));
}

void WillLog::take(const queue::Delivery& delivery, queue::Ack& replaced) {
  std::optional<WillRecord> record = WillRecord::decode(*delivery.message);
  if (!record) return replaced.tokens.push_back(delivery.token);
  if (const auto old = tokens_.extract(record->client_id)) replaced.tokens.push_back(old.mapped());
  if (record->state == WillRecord::State::kRemoved) {
    replaced.tokens.push_back(delivery.token);
  } else if (record->state == WillRecord::State::kDue) {
    due_.push_back({record->client_id, delivery.token, read_mqtt(*delivery.message).retain});
    if (!ready()) publishing_.insert(record->client_id);
  } else {
    tokens_.emplace(record->client_id, delivery.token);
  }
  if (ready()) return;
  if (record->client_id != marker_) return reader_.on_entry(std::move(*record), delivery.message);
  stage_ = Stage::kReady;
  watch_outbox(0);
}

// --- publishing ---------------------------------------------------------------------------------

// If that queue cannot be created, the wills still reach the current subscribers.
bool WillLog::awaits_retained_queue() {
  using cluster::metadata::kRetainedQueue;
  if (!tried_retained_ && services_.view.queue(vhost_, kRetainedQueue) == nullptr &&
      std::ranges::any_of(due_, &Due::retained)) {
    tried_retained_ = true;
    creating_retained_ = !propose_mqtt_state_queue(services_, address_, vhost_, kRetainedQueue);
  }
  return creating_retained_;
}

void WillLog::publish_due() {
  if (!ready() || due_.empty() || round_ends_ms_ != 0) return;
  // Without a lease this node may not know all subscriptions.
  if (!services_.holds_lease()) return timer_->start(kWillLogRetryMs);
  if (awaits_retained_queue()) return;
  tried_retained_ = false;
  watch_outbox(outbox_count());
  round_.swap(due_);
  auto rejected = letter<queue::Ack>();
  rejected->rejected = true;
  for (const Due& one : round_) rejected->tokens.push_back(one.token);
  post(std::move(rejected));
}

void WillLog::watch_outbox(std::uint64_t until_count) {
  round_ends_at_count_ = until_count;
  round_ends_ms_ = services_.shard.env().clock().monotonic_ms() + kWillRoundMs;
  timer_->start(kOutboxCheckMs);
}

// Every will is persistent, and the store keeps it until it has left the outbox.
std::uint64_t WillLog::outbox_count() const {
  queue::ServedQueue* const queue = queues_.find(runtime::Qid{queue_.actor.value});
  if (queue == nullptr || queue->store() == nullptr) return 0;
  return queue->store()->persistent().messages - queue->stats().messages_persistent;
}

std::uint64_t WillLog::stored_bytes() const {
  queue::ServedQueue* const queue = queues_.find(runtime::Qid{queue_.actor.value});
  if (queue == nullptr || queue->store() == nullptr) return 0;
  const auto stored = queue->store()->persistent();
  return stored.bytes + stored.messages * kWillOverheadBytes;
}

}  // namespace ringtail::broker
