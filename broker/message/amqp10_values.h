// AMQP 1.0 values and addresses in AMQP 0-9-1 terms, and back, as RabbitMQ converts them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/amqp10/encoder.h"
#include "broker/codec/amqp10/types.h"

namespace ringtail::broker {

// None: AMQP 0-9-1 has no such type.
std::optional<amqp::FieldValue> field_of(const amqp10::Value& value, int depth = 0);
// Entries are left out if their key is no short text or their value has no such type.
amqp::FieldTable table_of_map(const amqp10::Value& map, int depth = 0);
void put_field(amqp10::Encoder& out, const amqp::FieldValue& value);

bool is_ascii(std::string_view text);
// "urn:uuid:..." of 16 bytes, and back.
std::string urn_of_uuid(std::string_view bytes);
void append_urn_of_uuid(std::string& out, std::string_view bytes);
std::optional<std::string> uuid_of_urn(std::string_view text);

// RabbitMQ's version 2: /queues/NAME, /exchanges/NAME or /exchanges/NAME/KEY, percent-encoded.
struct NodeAddress {
  bool is_queue = false;
  std::string name = {};
  std::string key = {};
};
std::optional<NodeAddress> parse_address(std::string_view text);
std::string address_text(const NodeAddress& address);

}  // namespace ringtail::broker
