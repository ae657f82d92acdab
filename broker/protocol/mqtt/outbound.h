// What an MQTT client receives: matching, packet ids, flow control, topic aliases and its
// acknowledgements.
//
// A packet id follows from the message's number in its queue, so it is the same after a reconnect
// to any node without being stored. Shared subscriptions use the ids above that range.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/mqtt/packets.h"
#include "broker/message/mqtt_message.h"
#include "broker/protocol/mqtt/client.h"
#include "broker/protocol/mqtt/filter_table.h"
#include "broker/protocol/mqtt/retained_fetch.h"
#include "broker/protocol/mqtt/session_log.h"
#include "broker/runtime/fifo.h"
#include "broker/session/held_bytes.h"

namespace ringtail::broker {

class MqttOutbound {
 public:
  // Both are null until they are needed.
  struct Helpers {
    std::unique_ptr<MqttSessionLog> log;
    std::unique_ptr<MqttRetainedFetch> retained;
  };

  MqttOutbound(MqttClient& client, const MqttFilterTable& filters, Helpers& helpers)
      : client_(client), filters_(filters), helpers_(helpers) {}

  bool holds_deliveries() const { return !waiting_.empty(); }
  void on_deliveries(std::string_view tag, std::span<const queue::Delivery> deliveries,
                     DeliveryId first);
  void on_puback(const mqtt::Acknowledgement& packet);
  // These two need the session log.
  void on_pubrec(const mqtt::Acknowledgement& packet, bool resumed);
  void on_pubcomp(std::uint16_t packet_id);
  // Sends what has waited, and settles what needs no acknowledgement.
  void do_work();
  void settle_pending();

 private:
  struct Waiting {
    std::string tag;
    queue::Delivery delivery;
    DeliveryId id = 0;
  };
  struct InFlight {
    DeliveryId delivery = 0;   // 0: it is acknowledged
    std::uint64_t number = 0;  // 0: it is shared
    std::uint64_t received_at_ms = 0;
    std::uint16_t packet_id = 0;
    std::uint8_t qos = 0;
  };

  bool send(std::string_view tag, const queue::Delivery& delivery, DeliveryId id);
  MqttFilterTable::Match match(std::string_view tag, const queue::Delivery& delivery,
                               const MqttView& view);
  bool was_sent(const queue::Delivery& delivery, DeliveryId id, const MqttView& view);
  std::uint16_t free_packet_id(std::uint64_t number);
  bool write(const MqttView& view, const MqttFilterTable::Match& match, InFlight sent,
             bool duplicate);
  InFlight* find(std::uint16_t packet_id);
  void finish(InFlight& sent);
  void settle_later(DeliveryId id, Settlement how);

  MqttClient& client_;
  const MqttFilterTable& filters_;
  Helpers& helpers_;
  runtime::BusyFifo<InFlight> in_flight_;  // in the order of sending
  runtime::Fifo<Waiting> waiting_;
  std::vector<std::pair<DeliveryId, Settlement>> unsettled_;
  std::map<std::string, std::uint16_t, std::less<>> aliases_;
  CountedBytes alias_bytes_;
  std::uint64_t highest_number_ = 0;  // of those sent
  std::uint32_t unacknowledged_ = 0;
  std::uint16_t last_shared_id_ = 0;
};

}  // namespace ringtail::broker
