#include "tools/ctl/message_json.h"

#include <span>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/amqp091/table_json.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/message/container.h"
#include "broker/message/property_table.h"
#include "broker/runtime/bytes.h"
#include "broker/runtime/text/base64.h"

namespace ringtail::ctl {

using amqp::FieldArray;
using amqp::FieldValue;
using amqp::text_or_base64;
using broker::base64_encode;
using queue::Message;

namespace {

constexpr auto kNames = amqp::FieldNames::kBase64UnlessUtf8;

Json json_of_properties(std::span<const std::uint8_t> encoded) {
  const auto properties = amqp::BasicProperties::decode(encoded);
  if (!properties) return {{"raw", base64_encode(runtime::as_text(encoded))}};
  return broker::properties_to_json<Json>(*properties, kNames);
}

}  // namespace

Json json_of_message(const queue::store::StoredMessage& stored) {
  const Message& message = *stored.message;
  const broker::BasicView view(message);
  Json object = {{"number", queue::store::number_of(stored.position)},
                 {"redelivered", stored.delivered},
                 {"exchange", text_or_base64(message.exchange())},
                 {"routing_key", text_or_base64(message.routing_key())},
                 {"properties", json_of_properties(view.properties())}};
  if (!view.blind_keys().empty()) {
    const auto keys = FieldArray::decode(message.blind_keys());
    object["bcc"] = keys ? amqp::value_to_json<Json>(FieldValue(*keys), kNames)
                         : Json(base64_encode(runtime::as_text(message.blind_keys())));
  }
  if (stored.expires_at_ms != queue::kNoExpiration) object["expires_at"] = stored.expires_at_ms;
  const std::string body = message.copy_body();
  const bool readable = amqp::valid_utf8(body);
  object["payload_bytes"] = body.size();
  object["payload"] = readable ? body : base64_encode(body);
  object["payload_encoding"] = readable ? "string" : "base64";
  // JSON loses the types of headers, and bytes that are not UTF-8.
  object["properties_base64"] = base64_encode(runtime::as_text(view.properties()));
  if (message.format() == queue::Format::kAmqp091) return object;
  object["format"] = broker::format_name(message.format());
  object["head_base64"] = base64_encode(runtime::as_text(message.properties()));
  object["annotations_base64"] = base64_encode(runtime::as_text(message.blind_keys()));
  return object;
}

}  // namespace ringtail::ctl
