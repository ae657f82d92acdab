#include "broker/bridge/relayed_message.h"

#include <array>
#include <optional>
#include <utility>

#include "broker/message/container.h"
#include "broker/message/expiration.h"
#include "broker/runtime/limits.h"

namespace ringtail::broker {

namespace {

class EncodedRoute {
 public:
  EncodedRoute(std::string_view exchange, std::string_view routing_key)
      : end_(amqp::store_short_string(amqp::store_short_string(bytes_.data(), exchange),
                                      routing_key)) {}
  std::span<const std::uint8_t> bytes() const { return {bytes_.data(), end_}; }

 private:
  std::array<std::uint8_t, 2 * (runtime::kShortStringMax + 1)> bytes_;
  const std::uint8_t* const end_;
};

std::optional<queue::Message::Traits> traits_of_properties(
    std::span<const std::uint8_t> properties) {
  amqp::PropertyTraits given;
  if (!amqp::decode_traits(properties, given)) return std::nullopt;
  queue::Message::Traits traits{given.persistent, given.priority, given.has_priority};
  if (given.has_expiration && !read_expiration(given.expiration, traits.expiration_ms).empty()) {
    traits.expiration_ms = queue::kNoExpiration;
  }
  return traits;
}

}  // namespace

queue::MessageRef begin_relayed(std::string_view exchange, std::string_view routing_key,
                                std::span<const std::uint8_t> properties, std::uint64_t body_size) {
  const auto traits = traits_of_properties(properties);
  if (!traits) return {};
  return queue::MessageRef(queue::Message::create(EncodedRoute(exchange, routing_key).bytes(),
                                                  properties, body_size, *traits));
}

queue::MessageRef rewritten(const queue::Message& message, std::string_view exchange,
                            std::string_view routing_key,
                            std::span<const std::uint8_t> properties) {
  const auto traits = traits_of_properties(properties);
  return with_basic_properties(message, EncodedRoute(exchange, routing_key).bytes(), properties,
                               traits.value_or(message.traits()), {});
}

amqp::BasicProperties properties_with_headers(const queue::Message& message) {
  auto properties = amqp::BasicProperties::decode(BasicView(message).properties())
                        .value_or(amqp::BasicProperties());
  if (!properties.headers) properties.headers.emplace();
  return properties;
}

void prepend_to_array(amqp::FieldTable& table, std::string_view name, amqp::FieldTable entry) {
  const amqp::FieldValue* present = table.find(name);
  amqp::FieldArray array;
  if (present != nullptr && present->as_array() != nullptr) array = *present->as_array();
  array.items().insert(array.items().begin(), std::move(entry));
  table.set(name, std::move(array));
}

}  // namespace ringtail::broker
