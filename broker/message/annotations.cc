#include "broker/message/annotations.h"

#include <array>
#include <string_view>
#include <utility>

#include "broker/codec/amqp091/wire.h"

namespace ringtail::broker {

namespace {

constexpr std::array<std::pair<std::string_view, std::uint64_t Annotations::*>, 6>
    kNumberAnnotations = {{{"expires", &Annotations::expires_at_ms},
                           {"received", &Annotations::received_at_ms},
                           {"sequence", &Annotations::sequence},
                           {"packet", &Annotations::packet_id},
                           {"fetch", &Annotations::fetch},
                           {"timestamp", &Annotations::timestamp_s}}};
constexpr std::array<std::pair<std::string_view, std::string Annotations::*>, 2> kTextAnnotations =
    {{{"publisher", &Annotations::publisher}, {"retained-for", &Annotations::retained_for}}};

}  // namespace

Annotations Annotations::of(const queue::Message& message) {
  Annotations found;
  if (message.format() == queue::Format::kAmqp091) return found;
  amqp::TableWalk walk(message.blind_keys());
  std::string_view name;
  for (amqp::ValueView value; walk.next(name, value);) {
    for (const auto& [key, field] : kNumberAnnotations) {
      if (name == key) found.*field = static_cast<std::uint64_t>(value.as_int().value_or(0));
    }
    for (const auto& [key, field] : kTextAnnotations) {
      if (name == key) found.*field = value.as_text().value_or("");
    }
    if (name == "no-expiry") found.expiry_removed = true;
    if (name == "removed") found.removed_headers.emplace_back(value.as_text().value_or(""));
    if (name == "headers" && value.as_table()) {
      found.headers = amqp::FieldTable::decode(*value.as_table()).value_or(amqp::FieldTable());
    }
  }
  return found;
}

std::optional<amqp::ValueView> Annotations::edited_header(const queue::Message& message,
                                                          std::string_view name) {
  std::optional<amqp::ValueView> found;
  amqp::TableWalk walk(message.blind_keys());
  std::string_view key;
  for (amqp::ValueView value; walk.next(key, value);) {
    if (key == "removed" && value.as_text() == name) found.emplace();
    if (key != "headers" || value.type != amqp::FieldType::kTable) continue;
    if (const auto set = amqp::find_in_table(value.data, name)) return set;
  }
  return found;
}

std::string Annotations::encode() const {
  amqp::FieldTable table;
  for (const auto& [key, field] : kNumberAnnotations) {
    if (this->*field != 0) table.set(key, static_cast<std::int64_t>(this->*field));
  }
  for (const auto& [key, field] : kTextAnnotations) {
    if (!(this->*field).empty()) table.set(key, this->*field);
  }
  if (expiry_removed) table.set("no-expiry", true);
  for (const std::string& name : removed_headers) table.entries().push_back({"removed", name});
  if (!headers.empty()) table.set("headers", headers);
  return table.encode();
}

void Annotations::encode_headers(std::span<const std::uint8_t> headers, std::string& out) {
  constexpr std::string_view kName = "headers";
  out.resize(1 + kName.size() + 1 + 4 + headers.size());
  std::uint8_t* at = amqp::store_short_string(reinterpret_cast<std::uint8_t*>(out.data()), kName);
  at = amqp::store_u8(at, static_cast<std::uint8_t>(amqp::FieldType::kTable));
  amqp::store_long_bytes(at, headers);
}

queue::MessageRef annotated(const queue::Message& message, const Annotations& annotations,
                            const queue::Message::Traits& traits) {
  return queue::MessageRef(queue::Message::create_around(message, message.route(),
                                                         message.properties(), traits,
                                                         runtime::as_bytes(annotations.encode())));
}

}  // namespace ringtail::broker
