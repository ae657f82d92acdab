#include "broker/session/mqtt_names.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/codec/amqp091/utf8.h"
#include "broker/runtime/bytes.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/text/digest.h"
#include "cluster/metadata/records.h"

namespace ringtail::broker {

using cluster::metadata::kMqttSubscriptionPrefix;

namespace {

// A name that would be too long ends in the SHA-256 of its middle part.
std::string bounded_name(std::string_view prefix, std::string_view middle,
                         std::string_view suffix) {
  const std::size_t room = runtime::kShortStringMax - prefix.size() - suffix.size();
  if (middle.size() <= room) return fmt::format("{}{}{}", prefix, middle, suffix);
  const std::string digest = runtime::digest(runtime::DigestAlgorithm::kSha256, middle);
  return fmt::format("{}{}~{:02x}{}", prefix,
                     amqp::utf8_prefix(middle, room - 1 - 2 * digest.size()),
                     fmt::join(runtime::as_bytes(digest), ""), suffix);
}

}  // namespace

std::string mqtt_session_queue(std::string_view client_id, bool acknowledged) {
  return bounded_name(kMqttSubscriptionPrefix, client_id, acknowledged ? "qos1" : "qos0");
}

std::string mqtt_shared_queue(std::string_view subscription) {
  return bounded_name(kMqttSubscriptionPrefix, subscription, "-shared");
}

std::string mqtt_log_queue(std::string_view client_id) {
  return bounded_name(cluster::metadata::kMqttLogPrefix, client_id, "");
}

std::string mqtt_will_queue(std::string_view client_id) {
  return bounded_name("amq.mqtt.will.", client_id, "");
}

std::string mqtt_will_resource(std::string_view client_id) {
  return bounded_name("mqtt-will-", client_id, "");
}

}  // namespace ringtail::broker
