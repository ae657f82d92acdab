#include "broker/protocol/mqtt/outbound.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/codec/mqtt/properties.h"
#include "broker/codec/mqtt/topics.h"
#include "broker/codec/mqtt/writer.h"
#include "broker/message/container.h"
#include "broker/protocol/mqtt/stored_session.h"

namespace ringtail::broker {

namespace {

constexpr std::uint16_t kOwnPacketIds = 61'440;
constexpr std::uint16_t kSharedPacketIds = UINT16_MAX - kOwnPacketIds;

std::uint16_t packet_id_of(std::uint64_t number) {
  return static_cast<std::uint16_t>((number - 1) % kOwnPacketIds + 1);
}

}  // namespace

void MqttOutbound::on_deliveries(std::string_view tag, std::span<const queue::Delivery> deliveries,
                                 DeliveryId first) {
  const bool acknowledged = tag != kMqttQueueTags[0];
  for (const queue::Delivery& delivery : deliveries) {
    const DeliveryId id = acknowledged ? first++ : 0;
    if ((acknowledged && !waiting_.empty()) || !send(tag, delivery, id))
      waiting_.push_back({std::string(tag), delivery, id});
  }
  client_.out();  // consumers get credit when it is written, even if nothing matched
}

void MqttOutbound::do_work() {
  while (!waiting_.empty() &&
         send(waiting_.front().tag, waiting_.front().delivery, waiting_.front().id)) {
    waiting_.pop_front();
    client_.out();
  }
  settle_pending();
}

void MqttOutbound::settle_pending() {
  for (const auto& [id, how] : unsettled_) client_.session().settle(id, false, how);
  unsettled_.clear();
}

void MqttOutbound::settle_later(DeliveryId id, Settlement how) {
  if (id == 0) return;
  unsettled_.emplace_back(id, how);
  client_.resume();
}

MqttFilterTable::Match MqttOutbound::match(std::string_view tag, const queue::Delivery& delivery,
                                           const MqttView& view) {
  MqttFilterTable::Match match;
  const Annotations& annotations = view.annotations();
  const bool shared = mqtt::is_shared(tag);
  if (helpers_.retained != nullptr && !shared && helpers_.retained->is_outdated(view)) return match;
  if (shared || !annotations.retained_for.empty()) {
    const MqttFilterTable::Entry* const entry =
        filters_.find(shared ? tag : annotations.retained_for);
    if (entry != nullptr) match.add(entry->options);
    match.any = !shared ? entry != nullptr
                        : !view.has_original_topic() ||
                              mqtt::matches(*mqtt::shared_filter(tag), view.topic());
    match.retain_as_published |= !shared;
    return match;
  }
  const bool acknowledged = tag == kMqttQueueTags[1];
  match = filters_.match(
      {view.topic(), !view.has_original_topic(),
       !annotations.publisher.empty() && annotations.publisher == client_.client_id(),
       acknowledged});
  // An operator has bound the queue, or the delivery began before the client unsubscribed.
  if (!match.any &&
      (delivery.redelivered || delivery.message->exchange() != client_.config().exchange)) {
    match.any = true;
    match.qos = acknowledged ? 1 + delivery.redelivered : 0;
  }
  if (match.elsewhere) match.any = false;
  return match;
}

// After a failover the queue delivers again what this connection has sent.
bool MqttOutbound::was_sent(const queue::Delivery& delivery, DeliveryId id, const MqttView& view) {
  InFlight* const sent =
      delivery.number <= highest_number_ ? find(packet_id_of(delivery.number)) : nullptr;
  if (sent != nullptr && sent->number == delivery.number && delivery.redelivered) {
    settle_later(std::exchange(sent->delivery, id), Settlement::kRequeue);
    return true;
  }
  const bool received =
      view.qos() == 2 && helpers_.log != nullptr &&
      helpers_.log->state().is_received(delivery.number, view.annotations().received_at_ms);
  if (received) {
    helpers_.log->accept_when_safe(id);
    helpers_.log->changed();
  }
  return received;
}

// 0: the message must wait. `number` is 0 for a shared message.
std::uint16_t MqttOutbound::free_packet_id(std::uint64_t number) {
  const std::set<std::uint16_t>* const releasing =
      helpers_.log == nullptr ? nullptr : &helpers_.log->state().releasing;
  if (unacknowledged_ + (releasing == nullptr ? 0 : releasing->size()) >=
      client_.terms().receive_maximum)
    return 0;
  if (number == 0) {
    const auto id = static_cast<std::uint16_t>(kOwnPacketIds + 1 + last_shared_id_);
    if (find(id) != nullptr) return 0;
    last_shared_id_ = static_cast<std::uint16_t>((last_shared_id_ + 1) % kSharedPacketIds);
    return id;
  }
  const std::uint16_t id = packet_id_of(number);
  const bool may_collide =
      !in_flight_.empty() &&
      (number <= highest_number_ || number - in_flight_.front().number >= kOwnPacketIds);
  return (may_collide && find(id) != nullptr) || (releasing != nullptr && releasing->contains(id))
             ? 0
             : id;
}

// False: it must wait.
bool MqttOutbound::send(std::string_view tag, const queue::Delivery& delivery, DeliveryId id) {
  const MqttView view(delivery.message, client_.config().exchange);
  const bool own = tag == kMqttQueueTags[1];
  if (own && was_sent(delivery, id, view)) return true;
  const MqttFilterTable::Match matched = match(tag, delivery, view);
  if (!matched.any) {
    settle_later(id, Settlement::kAccept);
    return true;
  }
  InFlight sent{id, own ? delivery.number : 0, view.annotations().received_at_ms};
  sent.qos = id == 0 ? 0 : std::min(matched.qos, view.qos());
  if (sent.qos > 0) {
    sent.packet_id = free_packet_id(sent.number);
    if (sent.packet_id == 0) return false;
  }
  if (!write(view, matched, sent, own && delivery.redelivered)) {
    settle_later(id, Settlement::kReject);
  } else if (sent.qos == 0) {
    settle_later(id, Settlement::kAccept);
  } else {
    in_flight_.push_back(sent);
    ++unacknowledged_;
    highest_number_ = std::max(highest_number_, sent.number);
  }
  return true;
}

// False: it is larger than the client accepts.
bool MqttOutbound::write(const MqttView& view, const MqttFilterTable::Match& match, InFlight sent,
                         bool duplicate) {
  mqtt::PublishHead head{view.topic(),
                         {},
                         view.payload().body_size(),
                         sent.packet_id,
                         sent.qos,
                         view.retain() && match.retain_as_published,
                         duplicate && sent.qos > 0};
  const MqttClient::Terms& terms = client_.terms();
  std::string properties;
  bool new_alias = false;
  if (terms.version == mqtt::Version::kV5) {
    view.append_properties(properties,
                           view.annotations().expires_at_ms == 0 ? 0 : client_.wall_ms());
    for (const std::uint32_t identifier : match.identifiers) {
      mqtt::append_property(properties, mqtt::PropertyId::kSubscriptionIdentifier, identifier);
    }
    if (const auto known = aliases_.find(head.topic); known != aliases_.end()) {
      mqtt::append_property(properties, mqtt::PropertyId::kTopicAlias,
                            std::uint32_t{known->second});
      head.topic = {};
    } else if (aliases_.size() < terms.topic_alias_maximum) {
      mqtt::append_property(properties, mqtt::PropertyId::kTopicAlias,
                            static_cast<std::uint32_t>(aliases_.size() + 1));
      new_alias = true;
    }
    head.properties = properties;
  }
  if (const std::size_t size = mqtt::packet_size(head, terms.version);
      size > terms.packet_size_max) {
    client_.log(runtime::LogLevel::kDebug,
                fmt::format("a packet of {} bytes is too large for the client", size));
    return false;
  }
  if (new_alias) {
    aliases_.emplace(head.topic, aliases_.size() + 1);
    alias_bytes_.set(alias_bytes_.size() + kMqttEntryBytes + head.topic.size());
  }
  runtime::OutChain& out = client_.out();
  mqtt::write_publish_head(out, head, terms.version);
  append_body(out, view.payload());
  return true;
}

// --- acknowledgements ---------------------------------------------------------------------------

MqttOutbound::InFlight* MqttOutbound::find(std::uint16_t packet_id) {
  for (InFlight& sent : in_flight_) {
    if (sent.packet_id == packet_id && sent.delivery != 0) return &sent;
  }
  return nullptr;
}

void MqttOutbound::finish(InFlight& sent) {
  sent.delivery = 0;
  --unacknowledged_;
  while (!in_flight_.empty() && in_flight_.front().delivery == 0) in_flight_.pop_front();
  // One that is never acknowledged must not make the list grow.
  if (in_flight_.size() > 2 * unacknowledged_ + 64) {
    for (const InFlight& kept : std::exchange(in_flight_, {})) {
      if (kept.delivery != 0) in_flight_.push_back(kept);
    }
  }
  if (!waiting_.empty()) client_.resume();
}

// An unknown packet id may be of an earlier connection, and is ignored.
void MqttOutbound::on_puback(const mqtt::Acknowledgement& packet) {
  InFlight* const sent = find(packet.packet_id);
  if (sent == nullptr) return;
  if (sent->qos != 1)
    return client_.disconnect(mqtt::Reason::kProtocolError, "PUBACK for a QoS 2 message");
  if (helpers_.log != nullptr) helpers_.log->state().unreceived.erase(sent->number);
  client_.session().settle(sent->delivery, false,
                           packet.failed ? Settlement::kReject : Settlement::kAccept);
  finish(*sent);
}

void MqttOutbound::on_pubrec(const mqtt::Acknowledgement& packet, bool resumed) {
  MqttSessionLog& log = *helpers_.log;
  MqttExactlyOnce& state = log.state();
  InFlight* const sent = find(packet.packet_id);
  if (sent == nullptr) {
    // In a resumed session it may be for a message that has not been sent again yet. After a
    // PUBREL, the client would take that for a new one.
    if (state.releasing.contains(packet.packet_id)) {
      log.reply_when_safe(mqtt::PacketType::kPubrel, packet.packet_id);
    } else if (!resumed && !packet.failed) {
      log.reply_when_safe(mqtt::PacketType::kPubrel, packet.packet_id,
                          mqtt::Reason::kPacketIdentifierNotFound);
    }
    return;
  }
  if (sent->qos != 2)
    return client_.disconnect(mqtt::Reason::kProtocolError, "PUBREC for a QoS 1 message");
  state.unreceived.erase(sent->number);
  if (packet.failed) {
    client_.session().settle(sent->delivery, false, Settlement::kReject);
    return finish(*sent);
  }
  for (const InFlight& earlier : in_flight_) {
    if (&earlier == sent) break;
    if (earlier.delivery != 0 && earlier.number != 0) state.unreceived.insert(earlier.number);
  }
  state.highest_received = std::max(state.highest_received, sent->number);
  state.latest_received_ms = std::max(state.latest_received_ms, sent->received_at_ms);
  state.releasing.insert(packet.packet_id);
  log.accept_when_safe(sent->delivery);
  log.reply_when_safe(mqtt::PacketType::kPubrel, packet.packet_id);
  finish(*sent);
}

void MqttOutbound::on_pubcomp(std::uint16_t packet_id) {
  if (find(packet_id) != nullptr)
    return client_.disconnect(mqtt::Reason::kProtocolError, "PUBCOMP for a message without PUBREL");
  if (helpers_.log->state().releasing.erase(packet_id) > 0) helpers_.log->changed();
}

}  // namespace ringtail::broker
