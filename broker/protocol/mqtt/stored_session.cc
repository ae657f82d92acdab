#include "broker/protocol/mqtt/stored_session.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/auth/auth.h"
#include "broker/codec/mqtt/topics.h"
#include "broker/topology/channel_names.h"

namespace ringtail::broker {

using amqp::Permission;
using cluster::metadata::CommandResult;
using cluster::metadata::DestinationKind;
using cluster::metadata::Outcome;
using cluster::metadata::QueueRecord;

namespace {

constexpr std::size_t kSubscriptionsMax = 10'000;
constexpr std::uint32_t kSharedExpiryMinS = 5;
constexpr std::string_view kMemberArgument = "x-mqtt-member";

}  // namespace

QueueRecordPtr MqttStoredSession::queue(bool acknowledged) const {
  return client_.find_queue(mqtt_session_queue(client_.client_id(), acknowledged));
}

MqttQueue MqttStoredSession::wanted_queue(bool acknowledged) const {
  return {mqtt_session_queue(client_.client_id(), acknowledged),
          acknowledged ? MqttQueue::Use::kAtLeastOnce : MqttQueue::Use::kAtMostOnce,
          client_.terms().stored, client_.terms().session_expiry_s};
}

// --- bindings -----------------------------------------------------------------------------------

std::vector<MqttStoredSession::Binding> MqttStoredSession::bindings_of(
    std::string_view queue) const {
  std::vector<Binding> bindings;
  client_.services().view.visit_bindings_to(client_.vhost(), DestinationKind::kQueue, queue, 0,
                                            SIZE_MAX, [&](const Binding& binding) {
                                              if (binding.source == client_.config().exchange)
                                                bindings.push_back(binding);
                                            });
  return bindings;
}

MqttStoredSession::Binding MqttStoredSession::own_binding(
    const MqttSubscription& subscription) const {
  const bool acknowledged = subscription.options.qos > 0 || mqtt::is_shared(subscription.filter);
  Binding binding{client_.vhost(), client_.config().exchange, DestinationKind::kQueue,
                  mqtt_session_queue(client_.client_id(), acknowledged)};
  subscription.describe(binding);
  return binding;
}

// Each member has a binding, so a shared queue gets messages as long as it has members.
MqttStoredSession::Binding MqttStoredSession::member_binding(std::string_view subscription) const {
  return {client_.vhost(),
          client_.config().exchange,
          DestinationKind::kQueue,
          mqtt_shared_queue(subscription),
          mqtt::binding_key_of(mqtt::shared_filter(subscription).value_or("$share")),
          amqp::FieldTable()
              .set(kMemberArgument, mqtt_session_queue(client_.client_id(), true))
              .encode()};
}

void MqttStoredSession::bind(const Binding& binding) {
  client_.session().topology().propose(
      cluster::metadata::Bind{binding}, [this, binding](const CommandResult& result) {
        if (result.outcome == Outcome::kNoExchange) {
          client_.session().require(amqp::not_found_exchange(binding.vhost, binding.source));
        } else if (result.outcome == Outcome::kNoDestination) {
          client_.session().require(amqp::not_found_queue(binding.vhost, binding.destination));
        }
      });
}

void MqttStoredSession::unbind(const Binding& binding) {
  client_.session().topology().propose(cluster::metadata::Unbind{binding},
                                       [](const CommandResult&) {});
}

// An interrupted change may have left more than one binding for a filter.
void MqttStoredSession::unbind_others(const std::string& filter, const Binding* kept) {
  const std::string key = own_binding({filter}).routing_key;
  for (const bool acknowledged : {false, true}) {
    for (const Binding& binding :
         bindings_of(mqtt_session_queue(client_.client_id(), acknowledged))) {
      if (binding.routing_key == key && (kept == nullptr || binding != *kept) &&
          MqttSubscription::of(binding, acknowledged).filter == filter) {
        unbind(binding);
      }
    }
  }
}

// Those whose sessions have expired, or ended with their node.
void MqttStoredSession::remove_stale_members(const std::string& shared_queue) {
  for (const Binding& binding : bindings_of(shared_queue)) {
    const auto member = amqp::find_in_table(runtime::as_bytes(binding.arguments), kMemberArgument);
    if (member && client_.find_queue(member->as_text().value_or("")) == nullptr) unbind(binding);
  }
}

// --- opening and closing ------------------------------------------------------------------------

// A client that only publishes needs no permission for the queue that marks its session.
void MqttStoredSession::require_if_subscribed(const QueueRecordPtr& queue, Permission permission) {
  const auto ignore = [](const Binding&) {};
  if (client_.services().view.visit_bindings_to(queue->vhost, DestinationKind::kQueue, queue->name,
                                                0, 1, ignore) == 0)
    return;
  client_.steps().add([this, queue, permission] {
    client_.session().require(
        refuse_permission(client_.session().declarer(), permission, "queue", queue->name));
  });
}

void MqttStoredSession::load_subscriptions(const QueueRecord& queue, bool acknowledged) {
  for (const Binding& binding : bindings_of(queue.name))
    filters_.set(MqttSubscription::of(binding, acknowledged));
}

bool MqttStoredSession::open(bool clean_start) {
  std::array<bool, 2> resumed = {};
  for (const bool acknowledged : {false, true}) {
    const QueueRecordPtr earlier = queue(acknowledged);
    if (earlier == nullptr) continue;
    resumed.at(acknowledged) = !clean_start && !earlier->exclusive();
    require_if_subscribed(earlier,
                          resumed.at(acknowledged) ? Permission::kRead : Permission::kConfigure);
    if (resumed.at(acknowledged)) {
      load_subscriptions(*earlier, acknowledged);
      continue;
    }
    client_.steps().add([this, earlier, acknowledged] {
      for (const Binding& binding : bindings_of(earlier->name)) {
        const std::string filter = MqttSubscription::of(binding, acknowledged).filter;
        if (mqtt::is_shared(filter)) unbind(member_binding(filter));
      }
      delete_mqtt_queue(client_, *earlier, [] {});
    });
  }
  const bool present = resumed[0] || resumed[1];
  client_.terms().stored = present || client_.terms().session_expiry_s != 0;
  client_.steps().add([this, resumed] {
    if (client_.terms().stored) consume_own(true, true);
    if (resumed[0]) consume_own(false, true);
  });
  for (const auto& [filter, entry] : filters_.entries()) {
    if (!mqtt::is_shared(filter)) continue;
    client_.steps().add([this, name = mqtt_shared_queue(filter)] {
      client_.session().require(
          refuse_permission(client_.session().declarer(), Permission::kRead, "queue", name));
    });
    add_sharing_steps(filter, true);
  }
  return present;
}

void MqttStoredSession::start_deliveries() {
  Subscriptions& consumers = client_.session().subscriptions();
  for (const bool acknowledged : {false, true}) {
    const std::string tag(kMqttQueueTags.at(acknowledged));
    if (!consumers.has_tag(tag)) continue;
    client_.steps().add(
        [this, &consumers, tag, name = mqtt_session_queue(client_.client_id(), acknowledged)] {
          const bool refused = client_.refuse(Permission::kRead, "queue", name).has_value();
          if (!refused && !client_.session().awaits_permission())
            consumers.set_credit(tag, std::nullopt);
        });
  }
  for (const auto& [filter, entry] : filters_.entries()) {
    if (mqtt::is_shared(filter)) consumers.set_credit(filter, std::nullopt);
  }
}

// A clean start on a node that could not reach this one replaces a queue under the same name.
bool MqttStoredSession::consumes(const QueueRecordPtr& queue, bool acknowledged) const {
  return queue != nullptr && queue->qid == consumed_.at(acknowledged) &&
         client_.session().has_consumer(std::string(kMqttQueueTags.at(acknowledged)));
}

void MqttStoredSession::close(const Session::Done& done) {
  Session& session = client_.session();
  const bool ends = client_.terms().session_expiry_s == 0;
  const QueueRecordPtr member = queue(true);
  const bool leaves_shares = ends && (member == nullptr || consumes(member, true));
  for (const auto& [filter, entry] : filters_.entries()) {
    if (leaves_shares && mqtt::is_shared(filter)) unbind(member_binding(filter));
  }
  for (const bool acknowledged : {false, true}) {
    const QueueRecordPtr own = queue(acknowledged);
    if (!client_.terms().stored || !consumes(own, acknowledged)) continue;
    ends ? delete_mqtt_queue(client_, *own, [] {})
         : ensure_mqtt_queue(client_, wanted_queue(acknowledged), [](const QueueRecordPtr&) {});
  }
  session.after_pending(done);
}

// --- consuming ----------------------------------------------------------------------------------

void MqttStoredSession::consume(const QueueRecordPtr& queue, std::string_view tag, bool paused) {
  const bool own = !mqtt::is_shared(tag);
  SubscribeOptions options{.tag = std::string(tag),
                           .no_ack = tag == kMqttQueueTags[0],
                           .exclusive = own && !queue->exclusive(),
                           .cancel_on_failover = false,
                           .numbered = true};
  if (paused) options.credit = 0;
  if (own) consumed_.at(tag == kMqttQueueTags[1]) = queue->qid;
  client_.session().subscriptions().subscribe(queue, std::move(options), [] {});
}

void MqttStoredSession::consume_own(bool acknowledged, bool paused) {
  const std::string_view tag = kMqttQueueTags.at(acknowledged);
  Subscriptions& consumers = client_.session().subscriptions();
  if (consumers.has_tag(std::string(tag)))
    return consumers.set_credit(std::string(tag), std::nullopt);
  ensure_mqtt_queue(
      client_, wanted_queue(acknowledged),
      [this, tag, paused](const QueueRecordPtr& queue) { consume(queue, tag, paused); });
}

void MqttStoredSession::add_sharing_steps(const std::string& subscription, bool paused) {
  client_.steps().add([this, subscription, paused] {
    if (client_.session().has_consumer(subscription)) return;
    MqttQueue wanted{mqtt_shared_queue(subscription), MqttQueue::Use::kAtLeastOnce, true,
                     std::max(client_.terms().session_expiry_s, kSharedExpiryMinS)};
    if (const QueueRecordPtr current = client_.find_queue(wanted.name)) {
      wanted.expiry_s = std::max(wanted.expiry_s, expiry_of_mqtt_queue(*current));
    }
    ensure_mqtt_queue(client_, wanted, [this, subscription, paused](const QueueRecordPtr& queue) {
      const Binding own = member_binding(subscription);
      const std::vector<Binding> members = bindings_of(queue->name);
      if (std::find(members.begin(), members.end(), own) == members.end()) bind(own);
      remove_stale_members(queue->name);
      consume(queue, subscription, paused);
    });
  });
}

// --- subscribing --------------------------------------------------------------------------------

Refusal MqttStoredSession::refuse_subscription(const MqttSubscription& wanted) {
  const Declarer who = client_.session().declarer();
  const Binding binding =
      mqtt::is_shared(wanted.filter) ? member_binding(wanted.filter) : own_binding(wanted);
  for (const Permission permission : {Permission::kConfigure, Permission::kRead}) {
    if (Refusal refusal = refuse_permission(who, permission, "queue", binding.destination))
      return refusal;
  }
  const auto exchange = who.services.view.exchange(binding.vhost, binding.source);
  if (exchange != nullptr && exchange->type != "topic" && mqtt::has_wildcard(wanted.filter)) {
    return amqp::precondition_failed(
        fmt::format("wildcards need a topic exchange, but mqtt.exchange '{}' has type {}",
                    exchange->name, exchange->type));
  }
  return refuse_binding(who, binding, false);
}

void MqttStoredSession::subscribe(MqttSubscription wanted, Subscribed done) {
  // A shared message may go to another member after a failure, which QoS 2 does not allow.
  if (mqtt::is_shared(wanted.filter))
    wanted.options.qos = std::min<std::uint8_t>(wanted.options.qos, 1);
  client_.steps().add([this, wanted = std::move(wanted), done = std::move(done)] {
    const bool full =
        filters_.size() >= kSubscriptionsMax && filters_.find(wanted.filter) == nullptr;
    const Refusal refusal = full ? amqp::precondition_failed(fmt::format(
                                       "a session has at most {} subscriptions", kSubscriptionsMax))
                                 : client_.checked(refuse_subscription(wanted));
    if (client_.session().awaits_permission()) return;
    if (refusal) {
      client_.log(runtime::LogLevel::kWarning,
                  fmt::format("subscription '{}' refused: {}", for_log(wanted.filter),
                              for_log(refusal->text)));
      return done(full ? mqtt::Reason::kQuotaExceeded
                  : refusal->code == amqp::ReplyCode::kAccessRefused
                      ? mqtt::Reason::kNotAuthorized
                      : mqtt::Reason::kUnspecifiedError);
    }
    add_subscription_steps(wanted);
    client_.steps().add([done, qos = wanted.options.qos] { done(mqtt::Reason{qos}); });
  });
}

void MqttStoredSession::add_subscription_steps(const MqttSubscription& wanted) {
  const MqttFilterTable::Entry* const earlier = filters_.find(wanted.filter);
  if (earlier != nullptr && earlier->options == wanted.options) return;
  const bool replaces = earlier != nullptr;
  const bool shared = mqtt::is_shared(wanted.filter);
  filters_.set(wanted);
  // The queue and its binding share one write of the metadata.
  client_.steps().add([this, wanted, replaces, shared] {
    consume_own(wanted.options.qos > 0 || shared, false);
    const Binding binding = own_binding(wanted);
    bind(binding);
    if (replaces) unbind_others(wanted.filter, &binding);
  });
  if (shared) add_sharing_steps(wanted.filter, false);
}

bool MqttStoredSession::unsubscribe(const std::string& filter) {
  if (filters_.find(filter) == nullptr) return false;
  client_.steps().add([this, filter] {
    unbind_others(filter, nullptr);
    if (!mqtt::is_shared(filter)) return;
    unbind(member_binding(filter));
    client_.session().cancel(filter, [] {});
  });
  client_.steps().add([this, filter] { filters_.erase(filter); });
  return true;
}

}  // namespace ringtail::broker
