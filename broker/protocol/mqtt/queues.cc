#include "broker/protocol/mqtt/queues.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>

#include "broker/codec/amqp091/utf8.h"
#include "broker/protocol/mqtt/filter_table.h"
#include "broker/topology/channel_names.h"
#include "broker/topology/placement.h"

namespace ringtail::broker {

using cluster::metadata::BindingRecord;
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
  // Only a limit refuses a queue without arguments.
  if (Refusal refusal = refuse_new_queue(client.session().declarer(), record))
    return void(client.session().require(limit_exceeded(std::move(refusal->text))));
  record.arguments = arguments_for(wanted, client.config());
  if (!client.session().require(refuse_new_queue(client.session().declarer(), record))) return;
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
        const std::string text = amqp::queue_text(client.vhost(), name) + " was not created";
        client.session().require(result.outcome == Outcome::kQueueLimit
                                     ? limit_exceeded(text + ": the queue limit is reached")
                                     : amqp::precondition_failed(text));
      });
}

bool is_as_wanted(const QueueRecordPtr& current, const MqttQueue& wanted) {
  return current != nullptr &&
         (current->exclusive() || expiry_of_mqtt_queue(*current) == std::max(wanted.expiry_s, 1U));
}

bool may_configure_queue(MqttClient& client, const std::string& name) {
  Session& session = client.session();
  return name.starts_with(cluster::metadata::kMqttStatePrefix) ||
         session.require(
             refuse_permission(session.declarer(), amqp::Permission::kConfigure, "queue", name));
}

void write_queue(MqttClient& client, const MqttQueue& wanted, MqttQueueDone done) {
  const QueueRecordPtr current = client.find_queue(wanted.name);
  if (current == nullptr) return create_queue(client, wanted, std::move(done));
  if (is_as_wanted(current, wanted)) return done(current);
  const std::uint32_t expiry_s = std::max(wanted.expiry_s, 1U);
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
        changed == nullptr || result.outcome == Outcome::kInUse ? write_queue(client, wanted, done)
                                                                : done(changed);
      });
}

void write_deletion(MqttClient& client, const QueueRecord& queue, Session::Done done) {
  client.session().topology().propose(
      cluster::metadata::DeleteQueue{queue.vhost, queue.name, queue.qid,
                                     cluster::metadata::DeletionCause::kSessionEnded},
      [done = std::move(done)](const CommandResult&) { done(); });
}

void write_unbinding(MqttClient& client, const BindingRecord& binding) {
  client.session().topology().propose(cluster::metadata::Unbind{binding},
                                      [](const CommandResult&) {});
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
  if (is_as_wanted(client.find_queue(wanted.name), wanted) ||
      may_configure_queue(client, wanted.name))
    write_queue(client, wanted, std::move(done));
}

void delete_mqtt_queue(MqttClient& client, const QueueRecord& queue, Session::Done done) {
  if (may_configure_queue(client, queue.name)) write_deletion(client, queue, std::move(done));
}

// The key of a shared subscription's record is no topic. The member's binding has the real one.
Refusal refuse_mqtt_binding(MqttClient& client, const BindingRecord& binding, bool unbind) {
  const Declarer who = client.session().declarer();
  return MqttSubscription::is_share_record(binding)
             ? refuse_permission(who, amqp::Permission::kWrite, "queue", binding.destination)
             : refuse_binding(who, binding, unbind);
}

void bind_mqtt_queue(MqttClient& client, const BindingRecord& binding) {
  Session& session = client.session();
  if (client.find_queue(binding.destination) != nullptr &&
      !MqttSubscription::is_share_record(binding))
    return session.topology().bind(binding, [] {});
  if (!session.require(refuse_mqtt_binding(client, binding, false))) return;
  session.topology().propose(
      cluster::metadata::Bind{binding}, [&session, binding](const CommandResult& result) {
        if (result.outcome == Outcome::kNoExchange) {
          session.require(amqp::not_found_exchange(binding.vhost, binding.source));
        } else if (result.outcome == Outcome::kNoDestination) {
          session.require(amqp::not_found_queue(binding.vhost, binding.destination));
        }
      });
}

void unbind_mqtt_queue(MqttClient& client, const BindingRecord& binding) {
  Session& session = client.session();
  if (!MqttSubscription::is_share_record(binding)) return session.topology().unbind(binding, [] {});
  if (session.require(refuse_mqtt_binding(client, binding, true))) write_unbinding(client, binding);
}

void release_mqtt_queue(MqttClient& client, const MqttQueue& wanted) {
  if (wanted.expiry_s != 0) return write_queue(client, wanted, [](const QueueRecordPtr&) {});
  if (const QueueRecordPtr queue = client.find_queue(wanted.name))
    write_deletion(client, *queue, [] {});
}

void end_mqtt_membership(MqttClient& client, const BindingRecord& binding) {
  if (client.services().view.has_binding(binding)) write_unbinding(client, binding);
}

}  // namespace ringtail::broker
