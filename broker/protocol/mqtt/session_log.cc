#include "broker/protocol/mqtt/session_log.h"

#include <algorithm>

#include "broker/codec/mqtt/writer.h"
#include "broker/topology/generated_name.h"

namespace ringtail::broker {

namespace {

// The routing keys of the entries that are no MQTT messages.
constexpr std::string_view kRecordKey = "record";
constexpr std::string_view kMarkerKey = "marker";

bool is_entry(const queue::Message& message, std::string_view key) {
  return message.format() == queue::Format::kAmqp091 && message.routing_key() == key;
}

}  // namespace

void MqttSessionLog::open(bool resume) {
  resume_ = resume;
  client_.steps().add([this] {
    const std::uint32_t expiry_s = client_.terms().session_expiry_s;
    client_.queues().ensure_log(expiry_s, [this](const ReadableQueue& queue) {
      loading_ = true;
      Subscriptions& consumers = client_.session().subscriptions();
      const auto prefetch = static_cast<std::uint16_t>(client_.session().figures().prefetch_count);
      consumers.set_consumer_prefetch(0, false);
      consumers.subscribe(
          queue, {.tag = std::string(kMqttLogTag), .exclusive = true, .cancel_on_failover = false},
          [this] {
            marker_ = generate_name(client_.services().shard.env().rng(), "");
            write(kMarkerKey, marker_);
          });
      consumers.set_consumer_prefetch(prefetch, false);
    });
  });
}

// The queue is never deleted outright, because it may still have to publish messages.
void MqttSessionLog::close() {
  if (!is_stored() || loading_ || !client_.session().has_consumer(std::string(kMqttLogTag))) return;
  client_.queues().ensure_log(client_.terms().session_expiry_s, [](const ReadableQueue&) {});
}

void MqttSessionLog::write(std::string_view kind, std::string_view body) {
  Publisher& publisher = client_.session().publisher();
  publisher.set_confirming(true);
  client_.queues().add_to_log(kind, body);
  writing_ = publisher.last_id();
}

void MqttSessionLog::store(const AuthorisedMessage& message) {
  set_held_size(state_.last_sequence, message->footprint());
  client_.session().publisher().set_confirming(true);
  client_.queues().add_to_log(message);
}

void MqttSessionLog::set_held_size(std::uint64_t sequence, std::uint64_t size) {
  held_bytes_ += size - std::exchange(held_sizes_[sequence], size);
}

bool MqttSessionLog::has_room_for(std::uint16_t packet_id, std::size_t size) const {
  return held_bytes_ == 0 || held_bytes_ + size <= mqtt_unreleased_bytes_max(client_.services()) ||
         state_.held.contains(packet_id);
}

void MqttSessionLog::hold(std::uint16_t packet_id, Annotations& annotations) {
  state_.held[packet_id] = ++state_.last_sequence;
  if (!is_stored()) return;
  annotations.sequence = state_.last_sequence;
  annotations.packet_id = packet_id;
}

bool MqttSessionLog::release(std::uint16_t packet_id) {
  const auto held = state_.held.extract(packet_id);
  if (held.empty()) return false;
  if (const auto size = held_sizes_.extract(held.mapped())) held_bytes_ -= size.mapped();
  if (is_stored()) last_released_ = std::max(last_released_, held.mapped());
  if (const auto delivery = held_deliveries_.extract(held.mapped()))
    settle(delivery.mapped(), Settlement::kReject);
  return true;
}

void MqttSessionLog::reply_when_safe(mqtt::PacketType type, std::uint16_t packet_id,
                                     mqtt::Reason reason) {
  next_.replies.push_back({type, packet_id, reason});
  changed();
}

void MqttSessionLog::changed() {
  changed_ = true;
  client_.resume();
}

void MqttSessionLog::on_deliveries(std::span<const queue::Delivery> deliveries, DeliveryId first) {
  for (const queue::Delivery& delivery : deliveries)
    arrived_.push_back({delivery.message, first++});
  client_.out();  // the queue gets credit when it is written, and loading writes nothing
  client_.resume();
}

void MqttSessionLog::on_confirm(PublishId id, bool multiple, bool accepted) {
  if (writing_ == 0 || (multiple ? id < writing_ : id != writing_)) return;
  if (!accepted)
    return client_.disconnect(mqtt::Reason::kServerUnavailable,
                              "the session's QoS 2 state cannot be stored");
  writing_ = 0;
  client_.resume();
}

void MqttSessionLog::do_work() {
  counted_.set(kMqttEntryBytes *
               (state_.held.size() + held_sizes_.size() + state_.releasing.size()));
  if (loading_) load();
  if (loading_) return;
  for (const Arrival& arrival : std::exchange(arrived_, {})) take(arrival);
  if (writing_ != 0) return;
  discarding_ = false;
  apply(std::exchange(written_, {}));
  // A message is published by rejecting its delivery. If PUBCOMP did not wait for that, the
  // connection could end first and leave the message here until the session is resumed or ends.
  if (last_released_ > last_delivered_ || !std::exchange(changed_, false)) return;
  if (!is_stored()) return apply(std::exchange(next_, {}));
  written_ = std::exchange(next_, {});
  write(kRecordKey, state_.encode());
}

void MqttSessionLog::apply(const Effects& effects) {
  for (const Reply& reply : effects.replies) {
    mqtt::write_acknowledgement(client_.out(), client_.version(), reply.type, reply.packet_id,
                                reply.reason);
  }
  for (const DeliveryId id : effects.accepted) settle(id, Settlement::kAccept);
}

// The last record says which of the messages before it are held. Those behind it all are.
void MqttSessionLog::load() {
  const auto is_marker = [this](const Arrival& one) {
    return is_entry(*one.message, kMarkerKey) && one.message->copy_body() == marker_;
  };
  if (writing_ != 0 || std::none_of(arrived_.begin(), arrived_.end(), is_marker)) return;
  MqttExactlyOnce stored;
  for (const Arrival& arrival : arrived_) {
    if (is_entry(*arrival.message, kRecordKey)) {
      stored = MqttExactlyOnce::decode(arrival.message->copy_body()).value_or(stored);
      continue;
    }
    const Annotations annotations = Annotations::of(*arrival.message);
    if (annotations.sequence <= stored.last_sequence) continue;
    stored.last_sequence = annotations.sequence;
    stored.held[static_cast<std::uint16_t>(annotations.packet_id)] = annotations.sequence;
  }
  last_delivered_ = state_.last_sequence = stored.last_sequence;
  if (resume_) state_ = std::move(stored);
  for (const auto& [packet_id, sequence] : state_.held) set_held_size(sequence, 0);
  loading_ = false;
  marker_.clear();
  // A discarded state must not come back, so the next step waits for its replacement.
  discarding_ = !resume_;
  if (discarding_) write(kRecordKey, state_.encode());
}

// After a failover every entry arrives again, and so may one whose settlement was lost.
void MqttSessionLog::take(const Arrival& arrival) {
  if (is_entry(*arrival.message, kRecordKey)) {
    if (record_ != 0) settle(record_, Settlement::kAccept);
    record_ = arrival.id;
  } else if (arrival.message->format() != queue::Format::kMqtt) {
    settle(arrival.id, Settlement::kAccept);
  } else {
    const std::uint64_t sequence = Annotations::of(*arrival.message).sequence;
    last_delivered_ = std::max(last_delivered_, sequence);
    if (!held_sizes_.contains(sequence)) return settle(arrival.id, Settlement::kReject);
    set_held_size(sequence, arrival.message->footprint());
    if (const DeliveryId earlier = std::exchange(held_deliveries_[sequence], arrival.id))
      settle(earlier, Settlement::kRequeue);
  }
}

}  // namespace ringtail::broker
