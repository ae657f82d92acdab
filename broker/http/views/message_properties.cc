#include "broker/http/views/message_properties.h"

#include <limits>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/message/property_table.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/text/base64.h"

namespace ringtail::broker::http {

using amqp::BasicProperties;
namespace {

template <typename Number>
bool read_number(const Json& object, const char* name, std::optional<Number>& into) {
  const auto found = object.find(name);
  if (found == object.end()) return true;
  const bool whole = found->is_number_unsigned();
  if (!whole || found->get<std::uint64_t>() > std::numeric_limits<Number>::max()) return false;
  into = found->get<Number>();
  return true;
}

bool read_text(const Json& object, const char* name, std::optional<std::string>& into) {
  const auto found = object.find(name);
  if (found == object.end()) return true;
  if (!found->is_string()) return false;
  into = found->get<std::string>();
  return into->size() <= runtime::kShortStringMax;
}

}  // namespace

std::optional<std::string> properties_of_json(const Json& object, Json& fault) {
  BasicProperties properties;
  // So it has them where there are none.
  if (object.is_array() && object.empty()) return properties.encode();
  if (!object.is_object()) fault = "properties_not_object";
  const auto wrong = [&](const char* rule, const char* name) { fault = Json::array({rule, name}); };
  for_each_property_of_type<std::string>([&](const char* name, auto member) {
    if (!read_text(object, name, properties.*member)) wrong("not_string", name);
  });
  const auto number = [&](const char* name, auto member) {
    if (!read_number(object, name, properties.*member)) wrong("not_int", name);
  };
  for_each_property_of_type<std::uint8_t>(number);
  for_each_property_of_type<std::uint64_t>(number);
  const auto headers = object.find("headers");
  if (headers != object.end() && !headers->empty()) {
    auto table = table_of_json(*headers);
    if (table.ok()) {
      properties.headers = std::move(table).value();
    } else {
      fault = table.status().text();
    }
  }
  if (!fault.is_null()) return std::nullopt;
  return properties.encode();
}

Json json_of_properties(std::span<const std::uint8_t> encoded) {
  const auto properties = BasicProperties::decode(encoded);
  if (!properties) return Json::object();
  const auto json = properties_to_json<Json>(*properties, amqp::FieldNames::kAsTheyAre);
  // As RabbitMQ has it.
  return json.empty() ? Json::array() : json;
}

void put_payload(Json& message, std::string_view payload, bool base64) {
  const bool text = !base64 && amqp::valid_utf8(payload);
  message["payload"] = text ? std::string(payload) : base64_encode(payload);
  message["payload_encoding"] = text ? "string" : "base64";
}

std::string_view without_cut_character(std::string_view payload) {
  for (std::size_t cut = 0; cut <= 3 && cut < payload.size(); ++cut) {
    const std::string_view rest = payload.substr(0, payload.size() - cut);
    if (amqp::valid_utf8(rest)) return rest;
  }
  return payload;
}

}  // namespace ringtail::broker::http
