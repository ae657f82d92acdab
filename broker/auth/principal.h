// Who a client is, and the questions and answers that decide what it may do.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/auth/token_scopes.h"
#include "broker/codec/amqp091/errors.h"
#include "broker/runtime/config/auth_config.h"

namespace ringtail::broker {

struct LoginRequest {
  enum class Via : std::uint8_t { kMessaging, kHttpPassword, kHttpToken };

  std::string user = {};
  std::optional<std::string> password = {};  // none: a client certificate has proved the name
  std::string address = {};                  // the client's, numeric
  bool loopback = false;
  Via via = Via::kMessaging;
  bool may_wait = true;  // false: external back ends fail at once
  // Of an MQTT client, which names its vhost before it logs in.
  std::string client_id = {};
  std::string vhost = {};
  bool by_operator = false;  // explain_access: a password that was refused is tried again at once
};

// A user who has logged in.
struct Principal {
  std::string name = {};
  std::vector<std::string> tags = {};
  runtime::AuthSource authenticated_by = {};
  runtime::AuthSource authorised_by = {};
  std::string address = {};
  std::string client_id = {};  // of an MQTT client

  // LDAP.
  std::string dn = {};
  std::string bind_name = {};
  std::string password = {};     // only if queries bind as the user
  bool any_routing_key = false;  // the topic query is always true

  // OAuth 2.
  TokenScopes scopes = {};
  std::uint64_t expires_at_ms = 0;  // since 1970; 0: never

  // The metadata has this user, with all tags and permissions.
  bool internal() const { return authenticated_by.internal() && authorised_by.internal(); }
  bool has_tag(std::string_view tag) const;
};

struct AccessQuestion {
  enum class About : std::uint8_t { kVhost, kQueue, kExchange, kTopic };

  About about = About::kVhost;
  std::string vhost = {};
  std::string name = {};  // "amq.default" for the default exchange
  amqp::Permission permission = amqp::Permission::kConfigure;
  std::string routing_key = {};

  // RabbitMQ's words: "queue", "exchange" or "topic"; "configure", "write" or "read".
  const char* resource_word() const;
  const char* permission_word() const;
  // For people: "write on queue 'q' in vhost '/'".
  std::string text() const;
  auto operator<=>(const AccessQuestion&) const = default;  // NOLINT(modernize-use-nullptr)
};

struct AuthVerdict {
  enum class Kind : std::uint8_t { kAllowed, kDenied, kFailed };

  static AuthVerdict allow(std::string why) { return {Kind::kAllowed, std::move(why)}; }
  static AuthVerdict deny(std::string why) { return {Kind::kDenied, std::move(why)}; }
  // The back end gave no usable answer. Access is denied.
  static AuthVerdict failure(std::string why) { return {Kind::kFailed, std::move(why)}; }
  bool allowed() const { return kind == Kind::kAllowed; }
  bool failed() const { return kind == Kind::kFailed; }

  Kind kind = Kind::kDenied;
  std::string reason = {};  // for operators, never for the client; it has no secret
};

}  // namespace ringtail::broker
