// The client protocols, the services that carry them beside the AMQP ports, and their settings.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

enum class Protocol : std::uint8_t { kAmqp091, kMqtt, kStomp, kAmqp10, kStream };
// As metrics label them.
inline constexpr std::array<const char*, 5> kProtocolLabels = {"amqp091", "mqtt", "stomp", "amqp10",
                                                               "stream"};
inline constexpr std::size_t kProtocols = kProtocolLabels.size();
constexpr std::size_t index_of(Protocol protocol) { return static_cast<std::size_t>(protocol); }

// A protocol on a transport. RabbitMQ has a plug-in for each.
struct Service {
  std::string_view keys;   // the prefix of its configuration keys; behind "rabbitmq_", its plug-in
  std::string_view title;  // for the log
  std::string_view plain_name;  // of its listeners in the HTTP API
  std::string_view tls_name;
  std::uint16_t default_port;
  Protocol protocol;
  bool websocket;

  std::string plugin() const { return "rabbitmq_" + std::string(keys); }
};

inline constexpr std::array kServices = {
    Service{"mqtt", "MQTT", "mqtt", "mqtt/ssl", 1883, Protocol::kMqtt, false},
    Service{"stomp", "STOMP", "stomp", "stomp/ssl", 61613, Protocol::kStomp, false},
    Service{"web_mqtt", "MQTT over WebSocket", "http/web-mqtt", "https/web-mqtt", 15675,
            Protocol::kMqtt, true},
    Service{"web_stomp", "STOMP over WebSocket", "http/web-stomp", "https/web-stomp", 15674,
            Protocol::kStomp, true},
    Service{"web_amqp", "AMQP 1.0 over WebSocket", "http/web-amqp", "https/web-amqp", 15678,
            Protocol::kAmqp10, true},
    Service{"stream", "RabbitMQ Stream", "stream", "stream/ssl", 5552, Protocol::kStream, false},
};

inline std::size_t index_of(const Service& service) {
  return static_cast<std::size_t>(&service - kServices.data());
}

inline const Service* service_of_plugin(std::string_view plugin) {
  for (const Service& service : kServices) {
    if (service.plugin() == plugin) return &service;
  }
  return nullptr;
}

struct MqttConfig {
  std::string vhost = "/";
  std::string exchange = "amq.topic";
  bool allow_anonymous = true;
  std::string default_user = {};  // empty: anonymous_login_user
  std::string default_pass = {};
  bool ignore_colons_in_username = false;
  bool disconnect_on_unauthorized = true;
  bool cert_login = false;
  // "distinguished_name" or "subject_alternative_name": it must equal the client id. Empty: none.
  std::string cert_client_id_from = {};
  std::string cert_san_type = "dns";
  std::uint64_t cert_san_index = 0;
  bool quorum_queues = false;
  std::uint64_t session_replicas = 3;
  std::uint64_t max_session_expiry_s = 86'400;  // UINT32_MAX: no limit
  std::uint64_t max_keep_alive_s = 0;           // 0: no limit
  std::uint64_t prefetch = 10;
  std::uint64_t receive_maximum = 1024;
  std::uint64_t topic_alias_maximum = 16;
  std::uint64_t qos0_max_length = 100'000;                    // 0: no limit
  std::uint64_t max_packet_size_unauthenticated = 72 * 1024;  // the longest password fits
  std::uint64_t max_packet_size_authenticated = 16 * 1024 * 1024;
  std::uint64_t login_timeout_ms = 10'000;
};

struct StompConfig {
  std::string default_vhost = "/";
  std::string default_user = "guest";
  std::string default_pass = "guest";
  std::string topic_exchange = "amq.topic";
  bool implicit_connect = false;
  bool cert_login = false;
  bool hide_server_info = false;
  bool nack_requeues = true;
  bool binary_websocket_frames = false;
  std::uint64_t max_frame_size = 4 * 1024 * 1024;
  std::uint64_t login_timeout_ms = 10'000;
};

struct Amqp10Config {
  std::string default_vhost = {};  // empty: the node's default_vhost
  bool permit_v1_addresses = true;
  std::uint64_t session_max = 64;  // of a connection
  std::uint64_t link_max = 256;    // of a session
};

struct StreamProtocolConfig {
  // What clients are told to connect to. Empty or 0: see docs/develop/stream-protocol.md.
  std::string advertised_host = {};
  std::string advertised_tls_host = {};
  std::uint64_t advertised_port = 0;
  std::uint64_t advertised_tls_port = 0;
  std::uint64_t frame_max = 1024 * 1024;        // 0: as large as max_message_size needs
  std::uint64_t initial_frame_max = 72 * 1024;  // a token of 64 KiB fits
  std::uint64_t heartbeat_s = 60;
  // A connection may have this many unconfirmed entries. Then it waits until the second number of
  // them has been confirmed.
  std::uint64_t initial_credits = 50'000;
  std::uint64_t credits_required_for_unblocking = 12'500;
  std::uint64_t max_connections = UINT32_MAX;
  std::uint64_t max_super_stream_partitions = 1000;
};

// message_interceptors.incoming.*: headers that the node adds to published messages. Each value
// says whether a header that the publisher has set is overwritten. None: the header is not added.
struct InterceptorConfig {
  std::optional<bool> timestamp = {};
  std::optional<bool> routing_node = {};

  bool any() const { return timestamp || routing_node; }
};

using PluginNames = std::set<std::string, std::less<>>;

// The names in RabbitMQ's list "[rabbitmq_mqtt,rabbitmq_stomp].", or in one without the brackets.
PluginNames parse_plugin_names(std::string_view text);
// RABBITMQ_ENABLED_PLUGINS_FILE, or its default.
std::string enabled_plugins_path();
// A missing file enables none. Blocks.
Result<PluginNames> read_plugins_file(const std::string& path);

// Its routes always exist. Enabling it enables the plug-in rabbitmq_stream, as in RabbitMQ.
inline constexpr std::string_view kStreamManagementPlugin = "rabbitmq_stream_management";

inline bool is_enabled(const Service& service, const PluginNames& plugins) {
  return plugins.contains(service.plugin()) ||
         (service.protocol == Protocol::kStream && plugins.contains(kStreamManagementPlugin));
}

inline constexpr std::string_view kEventExchangePlugin = "rabbitmq_event_exchange";

}  // namespace ringtail::runtime
