// A message keeps the format that it arrived in. Routing, dead-lettering and tools see every format
// through AMQP 0-9-1 properties, which are made only when they are asked for.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/bytes.h"
#include "queue/common/message.h"

namespace ringtail::broker {

// "amqp091", "amqp10" or "mqtt".
const char* format_name(queue::Format format);

// The message's AMQP 0-9-1 properties, with the broker's annotations as headers. It borrows the
// message.
class BasicView {
 public:
  explicit BasicView(const queue::Message& message) : message_(message) {}

  const queue::Message& message() const { return message_; }
  std::span<const std::uint8_t> properties() const {
    if (message_.format() == queue::Format::kAmqp091) return message_.properties();
    if (converted_.empty()) convert();
    return runtime::as_bytes(converted_);
  }
  // The items of its BCC header.
  std::span<const std::uint8_t> blind_keys() const {
    return message_.format() == queue::Format::kAmqp091 ? message_.blind_keys()
                                                        : std::span<const std::uint8_t>();
  }

 private:
  void convert() const;

  const queue::Message& message_;
  mutable std::string converted_;
};

// For an AMQP 0-9-1 consumer. A large body is shared.
queue::MessageRef to_basic(const queue::Message& message);
inline queue::MessageRef as_basic(const queue::MessageRef& message) {
  return message->format() == queue::Format::kAmqp091 ? message : to_basic(*message);
}

// The message with another route and an edited BasicView. It keeps its format if only headers have
// changed or the expiration is gone. `traits.format` is ignored.
queue::MessageRef with_basic_properties(const queue::Message& message,
                                        std::span<const std::uint8_t> route,
                                        std::span<const std::uint8_t> properties,
                                        queue::Message::Traits traits,
                                        std::span<const std::uint8_t> blind_keys);

// What an MQTT or AMQP 1.0 message is routed by, beyond Message::routing_key().
struct ExtraKeys {
  std::string full_key;  // replaces the routing key, which holds only its first 255 bytes
  std::vector<std::string> further;
};
ExtraKeys extra_keys_of(const queue::Message& message);

// As Message::route() has it. Longer names are cut.
std::string encode_route(std::string_view exchange, std::string_view routing_key);
// Appends a part of the body, which is shared if it is large.
void append_body(runtime::OutChain& out, const queue::Message& message, std::uint64_t offset = 0,
                 std::uint64_t size = UINT64_MAX);

// A message of this format from its exported parts. Null: they are not such a message.
queue::MessageRef imported_message(std::string_view format, std::span<const std::uint8_t> route,
                                   std::string_view head, std::string_view annotations,
                                   std::string_view body);

}  // namespace ringtail::broker
