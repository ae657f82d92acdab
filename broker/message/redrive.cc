#include "broker/message/redrive.h"

#include <fmt/format.h>

#include <cstdint>
#include <map>
#include <span>
#include <utility>

#include "broker/codec/amqp091/content_header.h"
#include "broker/message/container.h"
#include "broker/runtime/bytes.h"
#include "broker/runtime/limits.h"

namespace ringtail::broker {

namespace {

constexpr std::string_view kExcusedDeaths = "x-deaths-before-move";

amqp::ArrayWalk walk_deaths(const BasicView& message) {
  const auto headers = amqp::PropertiesView(message.properties()).headers();
  const auto value = headers ? amqp::find_in_table(*headers, "x-death") : std::nullopt;
  const auto items = value ? value->as_array() : std::nullopt;
  return amqp::ArrayWalk(items.value_or(std::span<const std::uint8_t>()));
}

// Clients may write anything into x-death.
std::optional<std::string_view> short_text_of(const std::optional<amqp::ValueView>& value) {
  const auto text = value ? value->as_text() : std::nullopt;
  return text && text->size() <= runtime::kShortStringMax ? text : std::nullopt;
}

std::optional<amqp::ValueView> death_field(const amqp::ValueView& death, std::string_view name) {
  const auto table = death.as_table();
  return table ? amqp::find_in_table(*table, name) : std::nullopt;
}

std::map<std::string_view, std::uint64_t> deaths_by_queue(const amqp::FieldTable& headers) {
  std::map<std::string_view, std::uint64_t> counts;
  const amqp::FieldValue* deaths = headers.find("x-death");
  if (deaths == nullptr || deaths->as_array() == nullptr) return counts;
  for (const amqp::FieldValue& item : deaths->as_array()->items()) {
    const amqp::FieldValue* queue = item.as_table() ? item.as_table()->find("queue") : nullptr;
    const auto name = queue == nullptr ? std::nullopt : queue->as_text();
    if (!name || name->size() > runtime::kShortStringMax) continue;
    const amqp::FieldValue* count = item.as_table()->find("count");
    counts[*name] += static_cast<std::uint64_t>(count == nullptr ? 1 : count->as_int().value_or(1));
  }
  return counts;
}

}  // namespace

std::optional<DeathOrigin> last_death(const queue::Message& message) {
  const BasicView view(message);
  amqp::ValueView death;
  if (!walk_deaths(view).next(death)) return std::nullopt;
  const auto queue = short_text_of(death_field(death, "queue"));
  if (!queue || queue->empty()) return std::nullopt;
  const auto exchange = short_text_of(death_field(death, "exchange"));
  const auto keys = death_field(death, "routing-keys");
  std::optional<std::string_view> key;
  if (amqp::ValueView first; keys && keys->as_array()) {
    if (amqp::ArrayWalk(*keys->as_array()).next(first)) key = short_text_of(first);
  }
  return DeathOrigin{std::string(*queue), std::string(exchange.value_or(message.exchange())),
                     std::string(key.value_or(message.routing_key()))};
}

queue::MessageRef with_original_route(const queue::Message& message, const DeathOrigin& origin) {
  const std::string route =
      fmt::format("{}{}{}{}", static_cast<char>(origin.exchange.size()), origin.exchange,
                  static_cast<char>(origin.routing_key.size()), origin.routing_key);
  return queue::MessageRef(queue::Message::create_around(message, runtime::as_bytes(route),
                                                         message.properties(), message.traits(),
                                                         message.blind_keys()));
}

bool may_look_like_cycle(const queue::Message& message, std::string_view destination) {
  const BasicView view(message);
  amqp::ArrayWalk deaths = walk_deaths(view);
  for (amqp::ValueView death; deaths.next(death);) {
    const auto queue = short_text_of(death_field(death, "queue"));
    const auto reason = short_text_of(death_field(death, "reason"));
    if (queue && queue != destination && reason != "rejected") return true;
  }
  return false;
}

queue::MessageRef with_deaths_excused(const queue::Message& message) {
  const BasicView view(message);
  amqp::BasicProperties properties = *amqp::BasicProperties::decode(view.properties());
  amqp::FieldTable counts;
  for (const auto& [queue, count] : deaths_by_queue(*properties.headers)) {
    counts.entries().push_back({std::string(queue), static_cast<std::int64_t>(count)});
  }
  properties.headers->set(kExcusedDeaths, std::move(counts));
  return with_basic_properties(message, message.route(), runtime::as_bytes(properties.encode()),
                               message.traits(), view.blind_keys());
}

// Only an exact match excuses, so a forged header delays the detection of a cycle by one round.
bool deaths_are_excused(const amqp::FieldTable& headers, std::string_view queue) {
  const amqp::FieldValue* excused = headers.find(kExcusedDeaths);
  if (excused == nullptr || excused->as_table() == nullptr) return false;
  const amqp::FieldValue* count = excused->as_table()->find(queue);
  return count != nullptr &&
         count->as_int() == static_cast<std::int64_t>(deaths_by_queue(headers)[queue]);
}

}  // namespace ringtail::broker
