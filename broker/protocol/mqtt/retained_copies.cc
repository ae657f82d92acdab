#include "broker/protocol/mqtt/retained_copies.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/auth/auth.h"
#include "broker/message/mqtt_message.h"
#include "broker/protocol/mqtt/stored_session.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kCopiesFirstPauseMs = 20;
constexpr std::uint64_t kCopiesLastPauseMs = 2000;

cluster::metadata::QueueOptions limits_of(const cluster::metadata::QueueRecord& queue) {
  return cluster::metadata::merged(queue.options, queue.policy.get());
}

bool is_same_copy(const queue::Message& sent, const queue::Message& arrived) {
  return arrived.format() == queue::Format::kMqtt &&
         std::ranges::equal(sent.properties(), arrived.properties()) &&
         Annotations::of(sent).fetch == Annotations::of(arrived).fetch;
}

}  // namespace

MqttRetainedCopies::MqttRetainedCopies(MqttClient& client)
    : client_(client), timer_(client.services().shard.env().timers().make([this] { count(); })) {}

bool MqttRetainedCopies::may_drop(const cluster::metadata::QueueRecord& queue) {
  const cluster::metadata::QueueOptions limits = limits_of(queue);
  return limits.max_length || limits.max_length_bytes || limits.message_ttl_ms;
}

void MqttRetainedCopies::start(MqttOwnQueue queue, bool acknowledged,
                               std::span<const queue::MessageRef> copies) {
  queue_ = std::move(queue);
  tag_ = kMqttQueueTags.at(acknowledged);
  waiting_.assign(copies.begin(), copies.end());
  pause_ms_ = kCopiesFirstPauseMs;
  count();
}

void MqttRetainedCopies::count() {
  if (counting_ || idle() || client_.ending()) return;
  counting_ = true;
  client_.session().subscriptions().count_ready(queue_,
                                                [this](std::uint64_t ready) { on_count(ready); });
}

// The count includes all copies sent before it, and follows the deliveries made until then.
void MqttRetainedCopies::on_count(std::uint64_t ready) {
  counting_ = false;
  if (client_.ending()) return;
  ahead_ = std::min(ahead_, ready);
  if (sent_.empty() || ahead_ == 0) {
    waiting_.insert(waiting_.begin(), sent_.begin(), sent_.end());
    sent_.clear();
    send(ready);
  }
  if (idle()) return client_.resume();
  timer_->start(pause_ms_);
  pause_ms_ = std::min(2 * pause_ms_, kCopiesLastPauseMs);
}

// Half of the room is left for other messages. Their size is unknown, so under a byte limit only
// one copy is added behind them.
void MqttRetainedCopies::send(std::uint64_t ready) {
  const QueueRecordPtr current = client_.find_queue(queue_.record()->name);
  const cluster::metadata::QueueOptions limits =
      limits_of(current == nullptr ? *queue_.record() : *current);
  const std::uint64_t max_length = limits.max_length.value_or(UINT64_MAX);
  const std::uint64_t max_bytes = limits.max_length_bytes.value_or(UINT64_MAX);
  if (ready != 0 && ready >= max_length) return;
  const std::uint64_t room = ready != 0 && limits.max_length_bytes ? 1 : (max_length - ready) / 2;
  const std::uint64_t now_ms = client_.wall_ms();
  client_.session().publisher().set_confirming(false);
  ahead_ = UINT64_MAX;
  for (std::uint64_t bytes = 0; !waiting_.empty(); waiting_.pop_front()) {
    const queue::MessageRef& copy = waiting_.front();
    const Annotations annotations = Annotations::of(*copy);
    if (annotations.expires_at_ms != 0 && annotations.expires_at_ms <= now_ms) continue;
    bytes += copy->body_size();
    if (!sent_.empty() && (sent_.size() >= room || bytes > max_bytes / 2)) break;
    client_.queues().enqueue_copy(with_remaining_expiry(*copy, annotations, now_ms), queue_);
    if (max_length != 0 && copy->body_size() <= max_bytes) {
      sent_.push_back(copy);
    } else {
      client_.log(runtime::LogLevel::kWarning,
                  fmt::format("the retained message of '{}' exceeds the length limit of queue '{}' "
                              "and may be dropped",
                              for_log(read_mqtt(*copy).topic), for_log(queue_.record()->name)));
    }
  }
}

void MqttRetainedCopies::on_deliveries(std::string_view tag,
                                       std::span<const queue::Delivery> deliveries) {
  if (sent_.empty() || tag != tag_) return;
  for (const queue::Delivery& delivery : deliveries) {
    // After a failover, messages that had arrived before come again.
    if (ahead_ != 0 && !delivery.redelivered) --ahead_;
    const auto found = std::ranges::find_if(sent_, [&delivery](const queue::MessageRef& copy) {
      return is_same_copy(*copy, *delivery.message);
    });
    if (found == sent_.end()) continue;
    sent_.erase(found);
    pause_ms_ = kCopiesFirstPauseMs;
  }
  if (idle()) return client_.resume();
  if (sent_.empty()) timer_->start(0);
}

}  // namespace ringtail::broker
