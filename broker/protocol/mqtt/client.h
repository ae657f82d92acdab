// What the parts of an MQTT connection share.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "broker/codec/mqtt/wire.h"
#include "broker/protocol/mqtt/limits.h"
#include "broker/session/connection/stream_connection.h"
#include "broker/session/mqtt_queues.h"
#include "broker/session/session.h"

namespace ringtail::broker {

class MqttClient : public StreamConnection {
 public:
  // What CONNECT has settled.
  struct Terms {
    mqtt::Version version = mqtt::Version::kV311;
    std::uint16_t keep_alive_s = 0;
    // Of the client.
    std::uint16_t receive_maximum = UINT16_MAX;
    std::uint16_t topic_alias_maximum = 0;
    std::uint32_t packet_size_max = mqtt::kVarintMax;
    std::uint32_t session_expiry_s = 0;  // UINT32_MAX: never
    bool stored = false;                 // the session's queues outlast the connection
  };

  using StreamConnection::address;
  const runtime::MqttConfig& config() const { return services().config.mqtt; }
  const std::string& client_id() const { return identity().client_id; }
  Terms& terms() { return terms_; }
  const Terms& terms() const { return terms_; }
  mqtt::Version version() const { return terms_.version; }
  Session& session() { return *session_; }
  MqttQueues& queues() { return *queues_; }
  std::uint64_t wall_ms() const { return services().shard.env().clock().wall_ms(); }
  QueueRecordPtr find_queue(std::string_view name) const {
    return services().view.queue(vhost(), name);
  }
  // Check Session::awaits_permission() afterwards.
  Refusal checked(Refusal refusal) {
    return session_->attempt([&] { session_->require(std::move(refusal)); });
  }
  // A call of the session has failed, or must be repeated when a back end has answered.
  bool interrupted() const { return ending() || session_->awaits_permission(); }
  // For what the client can cause again and again, so only the first warnings are written.
  void log(runtime::LogLevel level, std::string_view text) {
    const bool counts = level >= runtime::LogLevel::kWarning && !ending();
    if (counts && warnings_ == kMqttWarningsMax) return;
    StreamConnection::log(level, text);
    if (counts && ++warnings_ == kMqttWarningsMax)
      StreamConnection::log(level, "further warnings about this connection are not logged");
  }

  // Ends the connection, with the reason if its version has a packet for that.
  virtual void disconnect(mqtt::Reason reason, std::string_view text) = 0;

 protected:
  using StreamConnection::StreamConnection;

  std::optional<Session> session_;
  std::optional<MqttQueues> queues_;  // it is set with the session

 private:
  Terms terms_;
  std::uint8_t warnings_ = 0;
};

}  // namespace ringtail::broker
