// Who an MQTT client is and which vhost it gets, by RabbitMQ's rules.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "broker/codec/mqtt/packets.h"
#include "broker/runtime/net.h"
#include "broker/session/services.h"

namespace ringtail::broker {

struct MqttLogin {
  LoginRequest request = {};
  const char* mechanism = "PLAIN";
  mqtt::Reason refusal = mqtt::Reason::kSuccess;
  std::string reason = {};  // of the refusal, for the log
};

MqttLogin read_mqtt_login(const SessionServices& services, const mqtt::Connect& packet,
                          const runtime::Stream& stream);

}  // namespace ringtail::broker
