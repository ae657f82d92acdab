// AMQP URIs as RabbitMQ's shovels and federation upstreams use them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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
  bool has_path = false;  // otherwise `vhost` is a default

  std::uint16_t heartbeat_s = 10;
  std::uint32_t frame_max = 0;
  std::uint32_t connection_timeout_ms = 30000;
  std::vector<std::string> mechanisms = {"PLAIN", "AMQPLAIN"};  // by preference

  bool verify = true;
  std::uint8_t depth = 10;  // intermediate certificates
  std::string server_name;  // sent, and expected in the certificate; empty: neither
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  std::string key_password;

  // Query parameters without effect, for a warning. A name that may be part of a secret is empty.
  std::vector<std::string> ignored;
  // Release 0.2.0 refuses this URI, or reads it differently.
  bool extended = false;
};

// The text of an error never contains any part of the credentials.
runtime::Result<AmqpUri> parse_amqp_uri(std::string_view text);

// "amqp://" or "amqps://", if `text` begins with one of them in any case. Otherwise empty.
std::string_view amqp_scheme_of(std::string_view text);

// How often a link repeats a binding at this broker, in case its exchange was deleted.
std::uint64_t binding_check_interval_ms(const AmqpUri& uri);

}  // namespace ringtail::broker
