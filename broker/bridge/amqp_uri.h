// AMQP URIs as RabbitMQ's shovels and federation upstreams use them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/runtime/status.h"

namespace ringtail::broker {

struct AmqpUri {
  // A URI without a host means this cluster.
  bool is_local() const { return host.empty(); }

  // The URI without its credentials and query, for logs, status and headers.
  std::string shown;
  bool tls = false;
  std::string host;
  std::uint16_t port = 0;
  std::optional<std::string> user;
  std::optional<std::string> password;
  std::string vhost = "/";

  std::uint16_t heartbeat_s = 10;
  std::uint32_t frame_max = 0;
  std::uint32_t connection_timeout_ms = 30000;
  bool external = false;

  bool verify = true;
  std::string server_name;  // sent, and expected in the certificate; empty: neither
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  std::string key_password;
};

// The text of an error never contains any part of the credentials.
runtime::Result<AmqpUri> parse_amqp_uri(std::string_view text);

}  // namespace ringtail::broker
