#include "broker/shovel/shovel_definition.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "broker/bridge/settings_reader.h"
#include "broker/message/expiration.h"
#include "broker/message/property_table.h"
#include "broker/runtime/text/percent.h"

namespace ringtail::broker {

namespace {

using amqp::BasicProperties;

constexpr double kDeleteAfterFloatMax = 1e18;

runtime::Status read_publish_properties(const Json& object, runtime::FeatureLevel level,
                                        BasicProperties& properties) {
  SettingsReader reader(object, level);
  for_each_property_of_type<std::string>(
      [&](const char* key, auto member) { properties.*member = reader.name(key); });
  if (const auto mode = reader.number("delivery_mode", 0, 2)) {
    if (*mode == 0) reader.mark_extended("delivery_mode");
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

// Of a URI, the protocol `local` uses only the login and the vhost.
AmqpUri without_host(const AmqpUri& uri) {
  AmqpUri local;
  local.shown = "amqp:///" + runtime::percent_encode(uri.vhost);
  local.user = uri.user;
  local.password = uri.password;
  local.vhost = uri.vhost;
  return local;
}

std::vector<AmqpUri> read_shovel_uris(SettingsReader& reader, std::string_view side) {
  const auto protocol = reader.choice(fmt::format("{}-protocol", side), {"amqp091", "local"});
  const std::string key = fmt::format("{}-uri", side);
  std::vector<AmqpUri> uris = reader.uris(key);
  for (AmqpUri& uri : uris) {
    if (protocol != "local" || uri.is_local()) continue;
    reader.mark_extended(key);
    uri = without_host(uri);
  }
  return uris;
}

// An empty name beside its alternative is a field that was left unset.
void drop_empty_name(SettingsReader& reader, std::string_view key, std::optional<std::string>& name,
                     const std::optional<std::string>& alternative) {
  if (name != "" || alternative.value_or("").empty()) return;
  reader.mark_extended(key);
  name.reset();
}

// It comes before all other errors, which would follow from it.
runtime::Status refuse_amqp10(SettingsReader& reader) {
  for (const char* key : {"src-protocol", "dest-protocol"}) {
    const Json* protocol = reader.find(key);
    if (protocol == nullptr || *protocol != "amqp10") continue;
    return {runtime::Code::kInvalid,
            fmt::format("{} is \"amqp10\", but shovels over AMQP 1.0 are not supported; it must "
                        "be one of amqp091, local",
                        key)};
  }
  return {};
}

// Keys of RabbitMQ that are accepted only while they ask for nothing.
void read_unsupported_keys(SettingsReader& reader, const Json& shovel) {
  const auto must_be_unset = [&](const char* key, const char* feature) {
    const Json* value = reader.find(key);
    if (shovel.contains(key)) reader.mark_extended(key);
    if (value == nullptr || value->empty() || *value == "" || *value == false) return;
    reader.fail(fmt::format("{} is for {}, which are not supported", key, feature));
  };
  for (const char* key : {"src-address", "dest-address", "dest-application-properties",
                          "dest-properties", "dest-message-annotations"}) {
    must_be_unset(key, "shovels over AMQP 1.0");
  }
  for (const char* key : {"internal", "internal_owner"}) must_be_unset(key, "protected shovels");
}

void read_delete_after(SettingsReader& reader, ShovelDefinition::Source& source) {
  const std::string_view key = reader.either("src-delete-after", "delete-after");
  const Json* value = reader.find(key);
  if (value == nullptr || *value == "never") return;
  if (*value == "queue-length") {
    source.delete_after_queue_length = true;
  } else if (value->is_number_unsigned()) {
    source.delete_after = value->get<std::uint64_t>();
  } else if (is_whole_number(*value) && *value >= 0 && *value <= kDeleteAfterFloatMax) {
    reader.mark_extended(key);
    source.delete_after = value->get<std::uint64_t>();
  } else if (*value == "") {
    reader.mark_extended(key);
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
  const auto prefetch = reader.capped(reader.either("src-prefetch-count", "prefetch-count"),
                                      std::numeric_limits<std::uint16_t>::max());
  source.prefetch = static_cast<std::uint16_t>(prefetch.value_or(1000));
  read_delete_after(reader, source);
  drop_empty_name(reader, "src-queue", source.queue, source.exchange);
  drop_empty_name(reader, "src-exchange", source.exchange, source.queue);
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
    const runtime::Status status =
        read_publish_properties(*properties, reader.level(), to.properties);
    if (!status.ok()) reader.fail(fmt::format("{}: {}", key, status.text()));
  }
  drop_empty_name(reader, "dest-queue", to.queue, to.exchange);
  drop_empty_name(reader, "dest-exchange", to.exchange, to.queue);
  if (to.queue && to.exchange) reader.fail("dest-queue and dest-exchange exclude each other");
  if (to.queue == "") reader.fail("dest-queue is empty");
  if (to.keep_route && (!to.queue || !all_local(to.uris))) {
    reader.fail("dest-keep-route needs a dest-queue, and a dest-uri without a host");
  }
  return to;
}

void read_subscribers(SettingsReader& reader, ShovelDefinition& shovel) {
  const Json* object = reader.find("dest-subscribers");
  if (object == nullptr) return;
  reader.mark_extended("dest-subscribers");
  ShovelDefinition::Destination& to = shovel.destination;
  SettingsReader members(*object, reader.level());
  to.subscribers = {.queues = {}, .keep_user_id = members.flag("keep-user-id").value_or(false)};
  if (const Json* queues = members.find("queues")) {
    const auto is_name = [](const Json& name) { return name.is_string(); };
    if (queues->is_array() && std::all_of(queues->begin(), queues->end(), is_name)) {
      to.subscribers->queues = queues->get<std::set<std::string>>();
    } else {
      members.fail_value("queues", "a list of names");
    }
  }
  if (const runtime::Status status = members.finish(); !status.ok()) {
    reader.fail("dest-subscribers: " + status.text());
  }
  const auto none_local = [](const std::vector<AmqpUri>& uris) {
    return std::none_of(uris.begin(), uris.end(),
                        [](const AmqpUri& uri) { return uri.is_local(); });
  };
  const ShovelDefinition::Source& from = shovel.source;
  if (!from.queue || !((all_local(from.uris) && none_local(to.uris)) ||
                       (none_local(from.uris) && all_local(to.uris)))) {
    reader.fail("dest-subscribers needs a src-queue, and a host in either src-uri or dest-uri");
  }
  if (to.queue || to.exchange || to.exchange_key || to.add_forward_headers ||
      to.add_timestamp_header || to.properties != BasicProperties() || from.predeclared ||
      from.delete_after || from.delete_after_queue_length) {
    reader.fail(
        "dest-subscribers excludes src-predeclared, src-delete-after, and the keys that change a "
        "message's route or properties");
  }
}

void read_reply_queue(SettingsReader& reader, ShovelDefinition& shovel) {
  ShovelDefinition::Destination& to = shovel.destination;
  to.reply_queue = reader.name("dest-reply-queue");
  if (!to.reply_queue) return;
  reader.mark_extended("dest-reply-queue");
  if (to.reply_queue->empty() || !all_local(shovel.source.uris) || all_local(to.uris)) {
    reader.fail("dest-reply-queue needs a name, a src-uri without a host and a dest-uri with one");
  }
}

bool feeds_itself(const ShovelDefinition& shovel) {
  const auto& from = shovel.source;
  const auto& to = shovel.destination;
  return from.queue && from.queue == to.queue && !from.delete_after &&
         !from.delete_after_queue_length && from.uris.front().is_local() &&
         to.uris.front().is_local() && from.uris.front().vhost == to.uris.front().vhost;
}

}  // namespace

runtime::Result<ShovelDefinition> parse_shovel(const Json& value, runtime::FeatureLevel level) {
  SettingsReader reader(value, level);
  RT_TRY(refuse_amqp10(reader));
  read_unsupported_keys(reader, value);
  ShovelDefinition shovel;
  shovel.source = read_source(reader);
  shovel.destination = read_destination(reader);
  read_subscribers(reader, shovel);
  read_reply_queue(reader, shovel);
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
  for_each_property([&](const char* /*name*/, auto member) {
    if (overrides.*member) properties.*member = overrides.*member;
  });
}

}  // namespace ringtail::broker
