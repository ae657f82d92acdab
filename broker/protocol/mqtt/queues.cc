#include "broker/protocol/mqtt/queues.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>

#include "broker/codec/amqp091/utf8.h"
#include "broker/topology/channel_names.h"
#include "broker/topology/placement.h"

namespace ringtail::broker {

using cluster::metadata::CommandResult;
using cluster::metadata::kMqttSubscriptionPrefix;
using cluster::metadata::Outcome;
using cluster::metadata::QueueRecord;

namespace {

constexpr std::string_view kExpires = "x-expires";

// A name that would be too long ends in the SHA-256 of its middle part.
std::string bounded_name(std::string_view prefix, std::string_view middle,
                         std::string_view suffix) {
  const std::size_t room = runtime::kShortStringMax - prefix.size() - suffix.size();
  if (middle.size() <= room) return fmt::format("{}{}{}", prefix, middle, suffix);
  std::array<unsigned char, 32> digest{};
  EVP_Digest(middle.data(), middle.size(), digest.data(), nullptr, EVP_sha256(), nullptr);
  return fmt::format("{}{}~{:02x}{}", prefix,
                     amqp::utf8_prefix(middle, room - 1 - 2 * digest.size()), fmt::join(digest, ""),
                     suffix);
}

// A stored session that is to end with its connection is deleted then. The second covers a crash.
void set_expiry(std::uint32_t expiry_s, amqp::FieldTable& arguments) {
  arguments.erase(kExpires);
  if (expiry_s != UINT32_MAX) arguments.set(kExpires, std::int64_t{std::max(expiry_s, 1U)} * 1000);
}

std::string arguments_for(const MqttQueue& wanted, const runtime::MqttConfig& config) {
  amqp::FieldTable arguments;
  if (wanted.stored) set_expiry(wanted.expiry_s, arguments);
  if (wanted.use == MqttQueue::Use::kAtMostOnce && config.qos0_max_length != 0) {
    arguments.set("x-max-length", static_cast<std::int64_t>(config.qos0_max_length));
  }
  if (wanted.use == MqttQueue::Use::kAtLeastOnce && wanted.stored && config.quorum_queues) {
    arguments.set("x-queue-type", "quorum");
  }
  return arguments.encode();
}

void create_queue(MqttClient& client, const MqttQueue& wanted, MqttQueueDone done) {
  const SessionServices& services = client.services();
  QueueRecord record;
  record.vhost = client.vhost();
  record.name = wanted.name;
  record.home = services.shard.node();
  record.durable = wanted.stored;
  record.exclusive_owner = wanted.stored ? 0 : client.id();
  record.arguments = arguments_for(wanted, client.config());
  if (!client.session().require(
          refuse_new_queue({services, client.user(), client.vhost(), true}, record)))
    return;
  const std::uint64_t replicas = client.config().session_replicas;
  if (wanted.stored && replicas > 1 &&
      record.options.type != cluster::metadata::QueueType::kQuorum) {
    record.options.mirrors =
        cluster::metadata::Mirrors{cluster::metadata::MirrorMode::kExactly, replicas};
  }
  ++services.traffic.queues_declared;
  client.session().topology().propose(
      placed(services, std::move(record)),
      [&client, name = wanted.name, done = std::move(done)](const CommandResult& result) {
        if (result.queue != nullptr) return done(result.queue);
        client.session().require(amqp::precondition_failed(fmt::format(
            "{} was not created{}", amqp::queue_text(client.vhost(), name),
            result.outcome == Outcome::kQueueLimit ? ": the queue limit is reached" : "")));
      });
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

std::uint32_t expiry_of_mqtt_queue(const QueueRecord& queue) {
  const std::uint64_t expiry_ms = queue.options.expires_ms.value_or(UINT64_MAX);
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(expiry_ms / 1000, UINT32_MAX));
}

void ensure_mqtt_queue(MqttClient& client, const MqttQueue& wanted, MqttQueueDone done) {
  const QueueRecordPtr current = client.find_queue(wanted.name);
  if (current == nullptr) return create_queue(client, wanted, std::move(done));
  const std::uint32_t expiry_s = std::max(wanted.expiry_s, 1U);
  if (current->exclusive() || expiry_of_mqtt_queue(*current) == expiry_s) return done(current);
  cluster::metadata::SetQueueArguments change{*current, current->arguments};
  amqp::FieldTable arguments = decoded(current->arguments);
  set_expiry(expiry_s, arguments);
  change.record.arguments = arguments.encode();
  change.record.options.expires_ms.reset();
  if (expiry_s != UINT32_MAX) change.record.options.expires_ms = std::uint64_t{expiry_s} * 1000;
  // Whoever has changed or deleted it meanwhile, the next look settles it.
  client.session().topology().propose(
      std::move(change), [&client, wanted, done = std::move(done)](const CommandResult& result) {
        const QueueRecordPtr changed = client.find_queue(wanted.name);
        changed == nullptr || result.outcome == Outcome::kInUse
            ? ensure_mqtt_queue(client, wanted, done)
            : done(changed);
      });
}

void delete_mqtt_queue(MqttClient& client, const QueueRecord& queue, Session::Done done) {
  client.session().topology().propose(
      cluster::metadata::DeleteQueue{queue.vhost, queue.name, queue.qid,
                                     cluster::metadata::DeletionCause::kSessionEnded},
      [done = std::move(done)](const CommandResult&) { done(); });
}

}  // namespace ringtail::broker
