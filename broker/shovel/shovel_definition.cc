#include "broker/shovel/shovel_definition.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "broker/bridge/settings_reader.h"
#include "broker/message/expiration.h"

namespace ringtail::broker {

namespace {

using amqp::BasicProperties;

constexpr std::array<std::pair<std::string_view, std::optional<std::string> BasicProperties::*>, 10>
    kTextProperties = {{{"content_type", &BasicProperties::content_type},
                        {"content_encoding", &BasicProperties::content_encoding},
                        {"correlation_id", &BasicProperties::correlation_id},
                        {"reply_to", &BasicProperties::reply_to},
                        {"expiration", &BasicProperties::expiration},
                        {"message_id", &BasicProperties::message_id},
                        {"type", &BasicProperties::type},
                        {"user_id", &BasicProperties::user_id},
                        {"app_id", &BasicProperties::app_id},
                        {"cluster_id", &BasicProperties::cluster_id}}};

runtime::Status read_publish_properties(const Json& object, BasicProperties& properties) {
  SettingsReader reader(object);
  for (const auto& [key, member] : kTextProperties) properties.*member = reader.name(key);
  if (const auto mode = reader.number("delivery_mode", 1, 2)) {
    properties.delivery_mode = static_cast<std::uint8_t>(*mode);
  }
  if (const auto priority = reader.number("priority", 0, 255)) {
    properties.priority = static_cast<std::uint8_t>(*priority);
  }
  if (const auto time = reader.number("timestamp", 0, std::int64_t{1} << 53)) {
    properties.timestamp = static_cast<std::uint64_t>(*time);
  }
  if (reader.find("headers") != nullptr) {
    properties.headers = amqp::FieldTable::decode(runtime::as_bytes(reader.table("headers")));
  }
  std::uint64_t expiration_ms = 0;
  if (properties.expiration && !read_expiration(*properties.expiration, expiration_ms).empty()) {
    reader.fail_value("expiration", "a number of milliseconds, as a string");
  }
  return reader.finish();
}

bool all_local(const std::vector<AmqpUri>& uris) {
  return std::all_of(uris.begin(), uris.end(), [](const AmqpUri& uri) { return uri.is_local(); });
}

std::vector<AmqpUri> read_shovel_uris(SettingsReader& reader, std::string_view side) {
  const auto protocol = reader.choice(fmt::format("{}-protocol", side), {"amqp091", "local"});
  std::vector<AmqpUri> uris = reader.uris(fmt::format("{}-uri", side));
  if (protocol == "local" && !all_local(uris)) {
    reader.fail(fmt::format("{0}-protocol is local, so {0}-uri must have no host", side));
  }
  return uris;
}

void read_delete_after(SettingsReader& reader, ShovelDefinition::Source& source) {
  const std::string_view key = reader.either("src-delete-after", "delete-after");
  const Json* value = reader.find(key);
  if (value == nullptr || *value == "never") return;
  if (*value == "queue-length") {
    source.delete_after_queue_length = true;
  } else if (value->is_number_unsigned()) {
    source.delete_after = value->get<std::uint64_t>();
  } else {
    reader.fail_value(key, "never, queue-length or a number of messages");
  }
}

ShovelDefinition::Source read_source(SettingsReader& reader) {
  ShovelDefinition::Source source;
  source.uris = read_shovel_uris(reader, "src");
  source.queue = reader.name("src-queue");
  source.exchange = reader.name("src-exchange");
  source.exchange_key = reader.name("src-exchange-key");
  source.queue_arguments = reader.table("src-queue-args");
  source.consumer_arguments = reader.table("src-consumer-args");
  source.consumer_tag = reader.name("src-consumer-name").value_or("");
  source.predeclared = reader.flag("src-predeclared").value_or(false);
  const auto prefetch = reader.number(reader.either("src-prefetch-count", "prefetch-count"), 0,
                                      std::numeric_limits<std::uint16_t>::max());
  source.prefetch = static_cast<std::uint16_t>(prefetch.value_or(1000));
  read_delete_after(reader, source);
  if (source.queue.has_value() == source.exchange.has_value()) {
    reader.fail("exactly one of src-queue and src-exchange is required");
  } else if (source.queue == "" || source.exchange == "") {
    reader.fail(fmt::format("{} is empty", source.queue ? "src-queue" : "src-exchange"));
  }
  return source;
}

ShovelDefinition::Destination read_destination(SettingsReader& reader) {
  ShovelDefinition::Destination to;
  to.uris = read_shovel_uris(reader, "dest");
  to.queue = reader.name("dest-queue");
  to.exchange = reader.name("dest-exchange");
  to.exchange_key = reader.name("dest-exchange-key");
  to.queue_arguments = reader.table("dest-queue-args");
  to.predeclared = reader.flag("dest-predeclared").value_or(false);
  to.keep_route = reader.flag("dest-keep-route").value_or(false);
  to.add_forward_headers =
      reader.flag(reader.either("dest-add-forward-headers", "add-forward-headers")).value_or(false);
  to.add_timestamp_header =
      reader.flag(reader.either("dest-add-timestamp-header", "add-timestamp-header"))
          .value_or(false);
  const std::string_view key = reader.either("dest-publish-properties", "publish-properties");
  if (const Json* properties = reader.find(key);
      properties != nullptr && *properties != Json::array()) {
    const runtime::Status status = read_publish_properties(*properties, to.properties);
    if (!status.ok()) reader.fail(fmt::format("{}: {}", key, status.text()));
  }
  if (to.queue && to.exchange) reader.fail("dest-queue and dest-exchange exclude each other");
  if (to.queue == "") reader.fail("dest-queue is empty");
  if (to.keep_route && (!to.queue || !all_local(to.uris))) {
    reader.fail("dest-keep-route needs a dest-queue, and a dest-uri without a host");
  }
  return to;
}

bool feeds_itself(const ShovelDefinition& shovel) {
  const auto& from = shovel.source;
  const auto& to = shovel.destination;
  return from.queue && from.queue == to.queue && !from.delete_after &&
         !from.delete_after_queue_length && from.uris.front().is_local() &&
         to.uris.front().is_local() && from.uris.front().vhost == to.uris.front().vhost;
}

}  // namespace

runtime::Result<ShovelDefinition> parse_shovel(const Json& value) {
  SettingsReader reader(value);
  ShovelDefinition shovel;
  shovel.source = read_source(reader);
  shovel.destination = read_destination(reader);
  shovel.ack_mode = reader.ack_mode().value_or(AckMode::kOnConfirm);
  shovel.reconnect_delay_ms = reader.reconnect_delay_ms().value_or(5000);
  if (shovel.ack_mode == AckMode::kNoAck && shovel.source.delete_after) {
    reader.fail("a number as src-delete-after excludes ack-mode no-ack");
  }
  RT_TRY(reader.finish());
  if (!feeds_itself(shovel)) return shovel;
  return runtime::Status(runtime::Code::kInvalid,
                         fmt::format("queue '{}' is both source and destination, so the shovel "
                                     "needs src-delete-after",
                                     *shovel.source.queue));
}

void override_properties(BasicProperties& properties, const BasicProperties& overrides) {
  const auto take = [&](auto member) {
    if (overrides.*member) properties.*member = overrides.*member;
  };
  for (const auto& [key, member] : kTextProperties) take(member);
  take(&BasicProperties::headers);
  take(&BasicProperties::delivery_mode);
  take(&BasicProperties::priority);
  take(&BasicProperties::timestamp);
}

}  // namespace ringtail::broker
