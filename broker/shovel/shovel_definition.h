// A shovel's settings, and a dynamic shovel's parameter with RabbitMQ's keys.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/bridge/amqp_uri.h"
#include "broker/bridge/relay.h"
#include "broker/codec/amqp091/content_header.h"
#include "broker/message/json_table.h"
#include "broker/runtime/feature_level.h"
#include "broker/shovel/declarations.h"

namespace ringtail::broker {

inline constexpr std::string_view kShovelComponent = "shovel";

struct ShovelDefinition {
  // It has either a queue or an exchange.
  struct Source {
    std::vector<AmqpUri> uris;
    std::optional<std::string> queue;
    std::optional<std::string> exchange;
    std::optional<std::string> exchange_key;
    std::string queue_arguments;
    std::string consumer_arguments;
    std::string consumer_tag;
    bool predeclared = false;
    std::uint16_t prefetch = 0;
    // The shovel deletes itself after this many messages, or as many as the queue had at its start.
    std::optional<std::uint64_t> delete_after;
    bool delete_after_queue_length = false;
    std::vector<ShovelDeclaration> declarations;
  };
  // See SubscriberShovel.
  struct Subscribers {
    std::set<std::string> queues;
    bool keep_user_id = false;
  };
  // What is unset is taken from each message.
  struct Destination {
    std::vector<AmqpUri> uris;
    std::optional<std::string> queue;
    std::optional<std::string> exchange;
    std::optional<std::string> exchange_key;
    std::string queue_arguments;
    bool predeclared = false;
    bool keep_route = false;
    bool add_forward_headers = false;
    bool add_timestamp_header = false;
    amqp::BasicProperties properties;
    std::optional<Subscribers> subscribers;
    std::optional<std::string> reply_queue;  // see ReplyProxies
    std::vector<ShovelDeclaration> declarations;
  };

  // It is from advanced.config, and declares nothing but its declarations. An empty name as its
  // source queue means the queue that was declared last.
  bool is_static = false;
  Source source;
  Destination destination;
  AckMode ack_mode = AckMode::kOnConfirm;
  std::uint64_t reconnect_delay_ms = 0;
};

// `level` is that of the cluster in which the value is to be stored. The text of an error never
// contains a password.
runtime::Result<ShovelDefinition> parse_shovel(
    const Json& value, runtime::FeatureLevel level = runtime::kSupportedLevel);

// Replaces those of `properties` that `overrides` has.
void override_properties(amqp::BasicProperties& properties, const amqp::BasicProperties& overrides);

}  // namespace ringtail::broker
