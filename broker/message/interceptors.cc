#include "broker/message/interceptors.h"

#include <optional>

#include "broker/message/container.h"

namespace ringtail::broker {

namespace {

constexpr std::string_view kRoutingNodeHeader = "x-routed-by";

}  // namespace

void Interception::apply(amqp::BasicProperties& properties) const {
  if (!config.any()) return;
  if (!properties.headers) properties.headers.emplace();
  amqp::FieldTable& headers = *properties.headers;
  const auto sets = [&headers](std::optional<bool> overwrite, std::string_view name) {
    return overwrite && (*overwrite || headers.find(name) == nullptr);
  };
  if (sets(config.timestamp, kTimestampHeader))
    headers.set(kTimestampHeader, static_cast<std::int64_t>(wall_ms));
  if (config.timestamp && (*config.timestamp || !properties.timestamp))
    properties.timestamp = wall_ms / 1000;
  if (sets(config.routing_node, kRoutingNodeHeader)) headers.set(kRoutingNodeHeader, node_name);
}

void Interception::apply(const queue::Message& message, Annotations& annotations) const {
  if (!config.any()) return;
  const amqp::BasicProperties before =
      amqp::BasicProperties::decode(BasicView(message).properties())
          .value_or(amqp::BasicProperties());
  amqp::BasicProperties after = before;
  apply(after);
  if (after.timestamp != before.timestamp) annotations.timestamp_s = after.timestamp.value_or(0);
  for (const std::string_view name : {kTimestampHeader, kRoutingNodeHeader}) {
    const amqp::FieldValue* const now = after.headers ? after.headers->find(name) : nullptr;
    const amqp::FieldValue* const given = before.headers ? before.headers->find(name) : nullptr;
    if (now != nullptr && (given == nullptr || *given != *now)) annotations.headers.set(name, *now);
  }
}

}  // namespace ringtail::broker
