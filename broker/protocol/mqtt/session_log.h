// Makes the QoS 2 state of a session as safe as a confirmed message, by keeping it in a queue.
//
// The queue holds the client's QoS 2 messages until their PUBREL, and a record of MqttExactlyOnce.
// The connection consumes it. Rejecting a message publishes it, exactly once, by the queue's
// dead-letter outbox. A newer record replaces the older one. PUBREL and PUBCOMP are sent only when
// a record that covers them is confirmed. A session that is not stored has the state in memory
// alone.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/message/annotations.h"
#include "broker/protocol/mqtt/client.h"
#include "broker/protocol/mqtt/exactly_once.h"
#include "broker/session/held_bytes.h"

namespace ringtail::broker {

inline constexpr std::string_view kMqttLogTag = "state";

class MqttSessionLog {
 public:
  explicit MqttSessionLog(MqttClient& client) : client_(client) {}

  MqttExactlyOnce& state() { return state_; }
  std::size_t held() const { return state_.held.size(); }
  bool is_stored() const { return client_.queues().has_log(); }
  bool delays_input() const {
    return loading_ || discarding_ || next_.replies.size() >= kMqttWaitingRepliesMax;
  }
  // Adds the steps that create or read the queue. Without `resume`, its state is discarded and its
  // messages are published.
  void open(bool resume);
  // Applies the session's final expiry interval.
  void close();

  bool has_room_for(std::uint16_t packet_id, std::size_t size) const;
  // Notes a QoS 2 message in the annotations that it is to be stored with.
  void hold(std::uint16_t packet_id, Annotations& annotations);
  // Stores the message of the last hold().
  void store(const AuthorisedMessage& message);
  // Returns whether the packet id was held.
  bool release(std::uint16_t packet_id);
  // Sends PUBREL or PUBCOMP when the present state is safe.
  void reply_when_safe(mqtt::PacketType type, std::uint16_t packet_id,
                       mqtt::Reason reason = mqtt::Reason::kSuccess);
  // Acknowledges a delivery when the present state is safe.
  void accept_when_safe(DeliveryId id) { next_.accepted.push_back(id); }
  void changed();

  void on_deliveries(std::span<const queue::Delivery> deliveries, DeliveryId first);
  void on_confirm(PublishId id, bool multiple, bool accepted);
  void do_work();

 private:
  struct Reply {
    mqtt::PacketType type;
    std::uint16_t packet_id;
    mqtt::Reason reason;
  };
  // What waits for one record.
  struct Effects {
    std::vector<Reply> replies;
    std::vector<DeliveryId> accepted;
  };
  struct Arrival {
    queue::MessageRef message;
    DeliveryId id;
  };

  void write(std::string_view kind, std::string_view body);
  void set_held_size(std::uint64_t sequence, std::uint64_t size);
  void load();
  void take(const Arrival& arrival);
  void apply(const Effects& effects);
  void settle(DeliveryId id, Settlement how) { client_.session().settle(id, false, how); }

  MqttClient& client_;
  MqttExactlyOnce state_;
  std::vector<Arrival> arrived_;
  std::map<std::uint64_t, DeliveryId> held_deliveries_;  // by sequence number
  std::map<std::uint64_t, std::uint64_t> held_sizes_;    // by sequence number
  std::uint64_t held_bytes_ = 0;                         // their sum
  CountedBytes counted_;                                 // the messages count themselves
  // The highest sequence numbers that the queue has delivered, and that the client has released.
  std::uint64_t last_delivered_ = 0;
  std::uint64_t last_released_ = 0;
  DeliveryId record_ = 0;  // of the latest record
  std::string marker_;     // written when loading begins; all older entries arrive before it
  PublishId writing_ = 0;  // the record or marker that is not confirmed yet
  Effects written_;
  Effects next_;
  bool loading_ = false;
  bool discarding_ = false;
  bool resume_ = false;
  bool changed_ = false;
};

}  // namespace ringtail::broker
