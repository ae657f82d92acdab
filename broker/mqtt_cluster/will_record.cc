#include "broker/mqtt_cluster/will_record.h"

#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/message/mqtt_message.h"

namespace ringtail::broker {

std::optional<WillRecord> WillRecord::decode(const queue::Message& entry) {
  if (entry.format() != queue::Format::kMqtt) return std::nullopt;
  const auto number = [&entry](std::string_view key) {
    const auto value = amqp::find_in_table(entry.blind_keys(), key);
    return static_cast<std::uint64_t>(value ? value->as_int().value_or(0) : 0);
  };
  const auto text = [&entry](std::string_view key) {
    const auto value = amqp::find_in_table(entry.blind_keys(), key);
    return std::string(value ? value->as_text().value_or("") : "");
  };
  const std::uint64_t stored_state = number("will-state");
  if (stored_state < 1 || stored_state > static_cast<std::uint64_t>(State::kRemoved))
    return std::nullopt;
  return WillRecord{static_cast<State>(stored_state),
                    text("will-client"),
                    text("will-user"),
                    {runtime::NodeId{static_cast<std::uint32_t>(number("will-node"))},
                     runtime::ShardId{static_cast<std::uint16_t>(number("will-shard"))},
                     runtime::ActorId{number("will-actor")}},
                    number("will-life"),
                    static_cast<std::uint32_t>(number("will-delay")),
                    number("will-due")};
}

// Publication keeps only the keys that Annotations knows, so subscribers see none of the others.
queue::MessageRef WillRecord::encode(const queue::MessageRef& will) const {
  amqp::FieldTable table;
  const auto add = [&table](std::string_view key, std::uint64_t value) {
    if (value != 0) table.set(key, static_cast<std::int64_t>(value));
  };
  add("will-state", static_cast<std::uint64_t>(state));
  table.set("will-client", client_id);
  if (!user.empty()) table.set("will-user", user);
  add("will-node", owner.node.value);
  add("will-shard", owner.shard.value);
  add("will-actor", owner.actor.value);
  add("will-life", life);
  add("will-delay", delay_s);
  add("will-due", due_ms);
  if (state == State::kRemoved)
    return make_mqtt_message("", {"removed", {}, {}, 1, false}, table.encode());
  Annotations annotations;
  if (state == State::kDue) {
    const mqtt::ApplicationMessage given = read_mqtt(*will);
    const auto seconds = mqtt::number_property(given.properties, mqtt::PropertyId::kMessageExpiry);
    if (seconds) annotations.expires_at_ms = due_ms + std::uint64_t{*seconds} * 1000;
    if (given.qos == 2) annotations.received_at_ms = due_ms;
  }
  return queue::MessageRef(
      queue::Message::create_around(*will, will->route(), will->properties(),
                                    {.persistent = true, .format = queue::Format::kMqtt},
                                    runtime::as_bytes(annotations.encode() + table.encode())));
}

}  // namespace ringtail::broker
