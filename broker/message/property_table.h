// The properties of a message (basic class) by their names in JSON. Pure functions, any thread.
#pragma once

#include <optional>
#include <string>
#include <type_traits>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/table_json.h"

namespace ringtail::broker {

template <typename Value>
using PropertyMember = std::optional<Value> amqp::BasicProperties::*;

// Calls visit(name, member) for each property, in the order of the specification.
template <typename Visit>
void for_each_property(const Visit& visit) {
  using amqp::BasicProperties;
  visit("content_type", &BasicProperties::content_type);
  visit("content_encoding", &BasicProperties::content_encoding);
  visit("headers", &BasicProperties::headers);
  visit("delivery_mode", &BasicProperties::delivery_mode);
  visit("priority", &BasicProperties::priority);
  visit("correlation_id", &BasicProperties::correlation_id);
  visit("reply_to", &BasicProperties::reply_to);
  visit("expiration", &BasicProperties::expiration);
  visit("message_id", &BasicProperties::message_id);
  visit("timestamp", &BasicProperties::timestamp);
  visit("type", &BasicProperties::type);
  visit("user_id", &BasicProperties::user_id);
  visit("app_id", &BasicProperties::app_id);
  visit("cluster_id", &BasicProperties::cluster_id);
}

// The same for the properties whose values have the type `Value`.
template <typename Value, typename Visit>
void for_each_property_of_type(const Visit& visit) {
  for_each_property([&]([[maybe_unused]] const char* name, [[maybe_unused]] auto member) {
    if constexpr (std::is_same_v<decltype(member), PropertyMember<Value>>) visit(name, member);
  });
}

// An object of the properties that are set. `names` says how to write header names that are not
// UTF-8, and applies to text properties too.
template <typename AnyJson>
AnyJson properties_to_json(const amqp::BasicProperties& properties, amqp::FieldNames names) {
  AnyJson object = AnyJson::object();
  for_each_property([&](const char* name, auto member) {
    const auto& value = properties.*member;
    if (!value) return;
    if constexpr (std::is_same_v<decltype(member), PropertyMember<amqp::FieldTable>>) {
      object[name] = amqp::table_to_json<AnyJson>(*value, names);
    } else if constexpr (std::is_same_v<decltype(member), PropertyMember<std::string>>) {
      object[name] = names == amqp::FieldNames::kAsTheyAre ? *value : amqp::text_or_base64(*value);
    } else {
      object[name] = *value;
    }
  });
  return object;
}

}  // namespace ringtail::broker
