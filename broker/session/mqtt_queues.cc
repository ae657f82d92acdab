#include "broker/session/mqtt_queues.h"

#include <algorithm>

#include "broker/codec/mqtt/topics.h"
#include "broker/message/container.h"
#include "broker/message/mqtt_message.h"
#include "broker/session/client_limits.h"
#include "broker/topology/channel_names.h"
#include "broker/topology/placement.h"

namespace ringtail::broker {

using amqp::Permission;
using cluster::metadata::CommandResult;
using cluster::metadata::DestinationKind;
using cluster::metadata::kRetainedQueue;
using cluster::metadata::Outcome;
using cluster::metadata::QueueRecord;

namespace {

// A stored session that is to end with its connection is deleted then. The second covers a crash.
void set_mqtt_expiry(std::uint32_t expiry_s, amqp::FieldTable& arguments) {
  constexpr std::string_view kName = "x-expires";
  arguments.erase(kName);
  if (expiry_s != UINT32_MAX) arguments.set(kName, std::int64_t{std::max(expiry_s, 1U)} * 1000);
}

}  // namespace

std::uint32_t expiry_of_mqtt_queue(const QueueRecord& queue) {
  const std::uint64_t expiry_ms = queue.options.expires_ms.value_or(UINT64_MAX);
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(expiry_ms / 1000, UINT32_MAX));
}

Refusal refuse_delayed_will(const Declarer& who) {
  const std::string name = mqtt_will_resource(who.client_id);
  for (const Permission permission : {Permission::kConfigure, Permission::kRead}) {
    if (Refusal refusal = refuse_permission(who, permission, "queue", name)) return refusal;
  }
  return refuse_permission(who, Permission::kWrite, "exchange", "");
}

QueueRecordPtr MqttQueues::find(std::string_view name) const {
  return client_.services().view.queue(client_.vhost(), name);
}

bool MqttQueues::require_earlier(bool allowed, const std::string& name) {
  return allowed ||
         session_.require(amqp::access_refused("queue", client_.vhost(), name, client_.user()));
}

// --- writing ------------------------------------------------------------------------------------

std::string MqttQueues::arguments_for(const Wanted& wanted) const {
  const runtime::MqttConfig& config = client_.services().config.mqtt;
  amqp::FieldTable arguments;
  if (wanted.stored) set_mqtt_expiry(wanted.expiry_s, arguments);
  if (wanted.use == Wanted::Use::kAtMostOnce && config.qos0_max_length != 0) {
    arguments.set("x-max-length", static_cast<std::int64_t>(config.qos0_max_length));
  }
  if (wanted.use == Wanted::Use::kAtLeastOnce && wanted.stored && config.quorum_queues) {
    arguments.set("x-queue-type", "quorum");
  }
  return arguments.encode();
}

void MqttQueues::create(const Wanted& wanted, Written done) {
  const SessionServices& services = client_.services();
  QueueRecord record;
  record.vhost = client_.vhost();
  record.name = wanted.name;
  record.home = services.shard.node();
  record.durable = wanted.stored;
  record.exclusive_owner = wanted.stored ? 0 : client_.id();
  // Only a limit refuses a queue without arguments.
  if (Refusal refusal = refuse_new_queue(session_.declarer(), record))
    return void(session_.require(limit_exceeded(std::move(refusal->text))));
  record.arguments = arguments_for(wanted);
  if (!session_.require(refuse_new_queue(session_.declarer(), record))) return;
  const std::uint64_t replicas = services.config.mqtt.session_replicas;
  if (wanted.stored && replicas > 1 && !record.type().replicates_by_default) {
    record.options.mirrors =
        cluster::metadata::Mirrors{cluster::metadata::MirrorMode::kExactly, replicas};
  }
  ++services.traffic.queues_declared;
  session_.topology().propose(
      placed(services, std::move(record)),
      [this, name = wanted.name, done = std::move(done)](const CommandResult& result) {
        if (result.queue != nullptr) return done(result.queue);
        const std::string text = amqp::queue_text(client_.vhost(), name) + " was not created";
        session_.require(result.outcome == Outcome::kQueueLimit
                             ? limit_exceeded(text + ": the queue limit is reached")
                             : amqp::precondition_failed(text));
      });
}

bool MqttQueues::is_as_wanted(const Wanted& wanted) const {
  const QueueRecordPtr current = find(wanted.name);
  return current != nullptr &&
         (current->exclusive() || expiry_of_mqtt_queue(*current) == std::max(wanted.expiry_s, 1U));
}

void MqttQueues::write(const Wanted& wanted, Written done) {
  const QueueRecordPtr current = find(wanted.name);
  if (current == nullptr) return create(wanted, std::move(done));
  if (is_as_wanted(wanted)) return done(current);
  const std::uint32_t expiry_s = std::max(wanted.expiry_s, 1U);
  cluster::metadata::SetQueueArguments change{*current, current->arguments};
  amqp::FieldTable arguments = decoded(current->arguments);
  set_mqtt_expiry(expiry_s, arguments);
  change.record.arguments = arguments.encode();
  change.record.options.expires_ms.reset();
  if (expiry_s != UINT32_MAX) change.record.options.expires_ms = std::uint64_t{expiry_s} * 1000;
  // Whoever has changed or deleted it meanwhile, the next look settles it.
  session_.topology().propose(
      std::move(change), [this, wanted, done = std::move(done)](const CommandResult& result) {
        const QueueRecordPtr changed = find(wanted.name);
        changed == nullptr || result.outcome == Outcome::kInUse ? write(wanted, done)
                                                                : done(changed);
      });
}

void MqttQueues::write_deletion(const std::string& name, runtime::Qid qid) {
  session_.topology().propose(
      cluster::metadata::DeleteQueue{client_.vhost(), name, qid,
                                     cluster::metadata::DeletionCause::kSessionEnded},
      [](const CommandResult&) {});
}

void MqttQueues::write_unbinding(const Binding& binding) {
  session_.topology().propose(cluster::metadata::Unbind{binding}, [](const CommandResult&) {});
}

// --- the session's queues -----------------------------------------------------------------------

Refusal MqttQueues::refuse_own(Permission permission, bool acknowledged) {
  Refusal refusal = refuse_permission(session_.declarer(), permission, "queue",
                                      mqtt_session_queue(client_id(), acknowledged));
  if (!refusal && permission == Permission::kRead) may_read_.at(acknowledged) = true;
  if (!refusal && permission == Permission::kConfigure) may_configure_.at(acknowledged) = true;
  return refusal;
}

MqttOwnQueue MqttQueues::own(bool acknowledged) const {
  if (!may_read_.at(acknowledged)) return {};
  return MqttOwnQueue(ReadableQueue(find(mqtt_session_queue(client_id(), acknowledged))));
}

MqttQueues::Wanted MqttQueues::wanted_own(bool acknowledged, bool stored,
                                          std::uint32_t expiry_s) const {
  return {mqtt_session_queue(client_id(), acknowledged),
          acknowledged ? Wanted::Use::kAtLeastOnce : Wanted::Use::kAtMostOnce, stored, expiry_s};
}

void MqttQueues::ensure_own(bool acknowledged, bool stored, std::uint32_t expiry_s) {
  const Wanted wanted = wanted_own(acknowledged, stored, expiry_s);
  if (!is_as_wanted(wanted) && session_.require(refuse_own(Permission::kConfigure, acknowledged)))
    write(wanted, [](const QueueRecordPtr&) {});
}

void MqttQueues::delete_own(bool acknowledged, runtime::Qid qid) {
  if (session_.require(refuse_own(Permission::kConfigure, acknowledged)))
    write_deletion(mqtt_session_queue(client_id(), acknowledged), qid);
}

void MqttQueues::release_own(bool acknowledged, std::uint32_t expiry_s) {
  const Wanted wanted = wanted_own(acknowledged, true, expiry_s);
  if (!require_earlier(may_configure_.at(acknowledged), wanted.name)) return;
  if (expiry_s != 0) return write(wanted, [](const QueueRecordPtr&) {});
  if (const QueueRecordPtr queue = find(wanted.name)) write_deletion(queue->name, queue->qid);
}

// --- subscriptions ------------------------------------------------------------------------------

Refusal MqttQueues::refuse_subscription(const std::string& filter, bool acknowledged,
                                        PermittedFilter& permitted) {
  const bool shared = mqtt::is_shared(filter);
  const Declarer who = session_.declarer();
  for (const Permission permission : {Permission::kConfigure, Permission::kRead}) {
    if (Refusal refusal = refuse_own(permission, acknowledged)) return refusal;
  }
  if (shared) {
    if (Refusal refusal = refuse_own(Permission::kWrite, acknowledged)) return refusal;
    for (const Permission permission : {Permission::kConfigure, Permission::kRead}) {
      if (Refusal refusal = refuse_permission(who, permission, "queue", mqtt_shared_queue(filter)))
        return refusal;
    }
  }
  const Binding binding =
      shared ? member_binding(filter)
             : Binding{client_.vhost(), exchange(), DestinationKind::kQueue,
                       mqtt_session_queue(client_id(), acknowledged), mqtt::binding_key_of(filter)};
  Refusal refusal = refuse_binding(binding, false);
  if (!refusal) permitted = PermittedFilter(filter);
  return refusal;
}

bool MqttQueues::is_share_record(const Binding& binding) const {
  if (binding.routing_key != kMqttShareRecordKey || binding.source != exchange() ||
      binding.kind != DestinationKind::kQueue ||
      binding.destination != mqtt_session_queue(client_id(), true))
    return false;
  const auto argument =
      amqp::find_in_table(runtime::as_bytes(binding.arguments), kMqttFilterArgument);
  const std::string_view filter = argument ? argument->as_text().value_or("") : "";
  return mqtt::is_shared(filter) && mqtt::shared_filter(filter);
}

// The key of a shared subscription's record is no topic. The member's binding has the real one.
Refusal MqttQueues::refuse_binding(const Binding& binding, bool unbind) const {
  RT_CHECK(binding.vhost == client_.vhost(), "a binding is for another vhost than its client's");
  const Declarer who = session_.declarer();
  return is_share_record(binding)
             ? refuse_permission(who, Permission::kWrite, "queue", binding.destination)
             : broker::refuse_binding(who, binding, unbind);
}

void MqttQueues::bind(const Binding& binding) {
  if (find(binding.destination) != nullptr && !is_share_record(binding))
    return session_.topology().bind(binding, [] {});
  if (!session_.require(refuse_binding(binding, false))) return;
  session_.topology().propose(
      cluster::metadata::Bind{binding}, [this, binding](const CommandResult& result) {
        if (result.outcome == Outcome::kNoExchange) {
          session_.require(amqp::not_found_exchange(binding.vhost, binding.source));
        } else if (result.outcome == Outcome::kNoDestination) {
          session_.require(amqp::not_found_queue(binding.vhost, binding.destination));
        }
      });
}

void MqttQueues::unbind(const Binding& binding) {
  if (!is_share_record(binding)) return session_.topology().unbind(binding, [] {});
  if (session_.require(refuse_binding(binding, true))) write_unbinding(binding);
}

void MqttQueues::ensure_shared(std::string_view subscription, std::uint32_t expiry_s) {
  const Wanted wanted{mqtt_shared_queue(subscription), Wanted::Use::kAtLeastOnce, true, expiry_s};
  if (!is_as_wanted(wanted) &&
      session_.require(
          refuse_permission(session_.declarer(), Permission::kConfigure, "queue", wanted.name)))
    write(wanted, [](const QueueRecordPtr&) {});
}

MqttQueues::Binding MqttQueues::member_binding(std::string_view subscription) const {
  return {
      client_.vhost(),
      exchange(),
      DestinationKind::kQueue,
      mqtt_shared_queue(subscription),
      mqtt::binding_key_of(mqtt::shared_filter(subscription).value_or("$share")),
      amqp::FieldTable().set(kMqttMemberArgument, mqtt_session_queue(client_id(), true)).encode()};
}

void MqttQueues::end_membership(std::string_view subscription) {
  const std::string member = mqtt_session_queue(client_id(), true);
  const Binding binding = member_binding(subscription);
  if (require_earlier(may_configure_[1] || find(member) == nullptr, member) &&
      client_.services().view.has_binding(binding))
    write_unbinding(binding);
}

// --- retained messages --------------------------------------------------------------------------

void MqttQueues::ensure_retained(const AuthorisedMessage& message, Session::Done done) {
  const Wanted wanted{std::string(kRetainedQueue)};
  if (require_earlier(static_cast<bool>(message), wanted.name))
    write(wanted, [done = std::move(done)](const QueueRecordPtr&) { done(); });
}

// Clearing a retained message frees space, so it passes a hold.
void MqttQueues::retain(const AuthorisedMessage& message) {
  const auto check =
      message->body_size() == 0 ? Publisher::HoldCheck::kOrder : Publisher::HoldCheck::kQueue;
  if (const QueueRecordPtr queue = find(kRetainedQueue))
    session_.publisher().enqueue_unchecked(without_expiration(*message), queue, check);
}

void MqttQueues::enqueue_copy(const queue::MessageRef& copy, const MqttOwnQueue& queue) {
  session_.publisher().enqueue_unchecked(copy, queue.record(), Publisher::HoldCheck::kNone);
}

// --- the log ------------------------------------------------------------------------------------

void MqttQueues::ensure_log(std::uint32_t expiry_s, QueueDone done) {
  if (!require_earlier(may_read_[0] || may_read_[1], mqtt_session_queue(client_id(), true))) return;
  write({mqtt_log_queue(client_id()), Wanted::Use::kState, true, expiry_s},
        [this, done = std::move(done)](const QueueRecordPtr& queue) {
          log_ = queue;
          done(ReadableQueue(queue));
        });
}

// The message leaves the log as a dead letter, which no hold stops, so it waits before it enters. A
// hold of the log itself does not count: only this client's later packets can empty the log.
void MqttQueues::add_to_log(const AuthorisedMessage& message) {
  session_.publisher().enqueue_unchecked(without_expiration(*message), log_,
                                         Publisher::HoldCheck::kRoute);
}

void MqttQueues::add_to_log(std::string_view key, std::string_view body) {
  constexpr std::array<std::uint8_t, 3> kPersistent = {0x10, 0x00, 2};  // as AMQP 0-9-1 properties
  const queue::MessageRef entry(queue::Message::create(
      runtime::as_bytes(encode_route("", key)), kPersistent, body.size(), {.persistent = true}));
  entry->append_body(runtime::as_bytes(body));
  // A record must not be stored before a message that it lists.
  session_.publisher().enqueue_unchecked(entry, log_, Publisher::HoldCheck::kOrder);
}

// --- delayed wills ------------------------------------------------------------------------------

Refusal MqttQueues::refuse_delaying_will() {
  Refusal refusal = refuse_delayed_will(session_.declarer());
  may_delay_will_ = !refusal;
  return refusal;
}

Refusal MqttQueues::refuse_ending_will() {
  Refusal refusal = refuse_permission(session_.declarer(), Permission::kConfigure, "queue",
                                      mqtt_will_resource(client_id()));
  may_end_will_ = !refusal;
  return refusal;
}

void MqttQueues::delay_will(const AuthorisedMessage& will, std::uint32_t queue_expiry_s,
                            Session::Done done) {
  if (!require_earlier(may_delay_will_, mqtt_will_resource(client_id()))) return;
  write({mqtt_will_queue(client_id()), Wanted::Use::kState, true, queue_expiry_s},
        [this, will, done = std::move(done)](const QueueRecordPtr& queue) {
          session_.publisher().set_confirming(false);
          session_.publisher().enqueue_unchecked(will.get(), queue, Publisher::HoldCheck::kNone);
          // This renews the queue.
          session_.subscriptions().count_ready(ReadableQueue(queue),
                                               [done](std::uint64_t) { done(); });
        });
}

void MqttQueues::end_delayed_will(bool publish) {
  const QueueRecordPtr queue = find(mqtt_will_queue(client_id()));
  if (queue == nullptr || !session_.require(refuse_ending_will())) return;
  if (!publish) return write_deletion(queue->name, queue->qid);
  session_.subscriptions().get(ReadableQueue(queue), false,
                               [this](const queue::GetResult&, DeliveryId id) {
                                 if (id != 0) session_.settle(id, false, Settlement::kReject);
                               });
}

}  // namespace ringtail::broker
