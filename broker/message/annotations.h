// What the broker records about an MQTT or AMQP 1.0 message. It is stored beside the original
// bytes, as a field table in queue::Message::blind_keys().
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/amqp091/field_table.h"
#include "queue/common/message.h"

namespace ringtail::broker {

struct Annotations {
  // Empty for an AMQP 0-9-1 message.
  static Annotations of(const queue::Message& message);
  // One of `headers` of an MQTT or AMQP 1.0 message, in place. It is void if the header is one of
  // `removed_headers`.
  static std::optional<amqp::ValueView> edited_header(const queue::Message& message,
                                                      std::string_view name);
  std::string encode() const;
  // Sets `out` to the encoding of annotations that have only these encoded `headers`.
  static void encode_headers(std::span<const std::uint8_t> headers, std::string& out);

  // Changes to its AMQP 0-9-1 view, such as x-death.
  amqp::FieldTable headers;
  std::vector<std::string> removed_headers;
  bool expiry_removed = false;
  std::uint64_t timestamp_s = 0;  // replaces its own; 0: none

  // --- MQTT; times are since 1970 ---
  std::uint64_t expires_at_ms = 0;
  std::uint64_t received_at_ms = 0;  // of QoS 2
  std::string publisher;             // its client id, if it has a No Local subscription
  // In its publisher's session log.
  std::uint64_t sequence = 0;
  std::uint64_t packet_id = 0;
  // Of the copy of a retained message: the filter of the subscription, and the number of the fetch.
  std::string retained_for;
  std::uint64_t fetch = 0;
};

// The same message with other annotations and traits. A large body is shared.
queue::MessageRef annotated(const queue::Message& message, const Annotations& annotations,
                            const queue::Message::Traits& traits);

}  // namespace ringtail::broker
