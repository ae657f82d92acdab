#include "broker/protocol/mqtt/stored_session.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

#include "broker/auth/auth.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/mqtt/topics.h"

namespace ringtail::broker {

using amqp::Permission;
using cluster::metadata::DestinationKind;
using cluster::metadata::QueueRecord;

namespace {

constexpr std::uint32_t kSharedExpiryMinS = 5;
constexpr std::size_t kMembersCheckedMin = 8;

// A shared subscription is recorded at the queue for QoS 1.
bool is_acknowledged(const MqttSubscription& subscription) {
  return subscription.options.qos > 0 || mqtt::is_shared(subscription.filter);
}

mqtt::Reason reason_of_refusal(const amqp::AmqpError& error) {
  if (error.cause == amqp::AmqpError::Cause::kLimit) return mqtt::Reason::kQuotaExceeded;
  return error.code == amqp::ReplyCode::kAccessRefused ? mqtt::Reason::kNotAuthorized
                                                       : mqtt::Reason::kUnspecifiedError;
}

}  // namespace

QueueRecordPtr MqttStoredSession::queue(bool acknowledged) const {
  return client_.find_queue(mqtt_session_queue(client_.client_id(), acknowledged));
}

// --- bindings -----------------------------------------------------------------------------------

std::vector<MqttStoredSession::Binding> MqttStoredSession::bindings_of(std::string_view queue,
                                                                       std::size_t limit) const {
  std::vector<Binding> bindings;
  client_.services().view.visit_bindings_to(client_.vhost(), DestinationKind::kQueue, queue, 0,
                                            limit, [&](const Binding& binding) {
                                              if (binding.source == client_.config().exchange)
                                                bindings.push_back(binding);
                                            });
  return bindings;
}

MqttStoredSession::Binding MqttStoredSession::own_binding(
    const MqttSubscription& subscription) const {
  Binding binding{client_.vhost(), client_.config().exchange, DestinationKind::kQueue,
                  mqtt_session_queue(client_.client_id(), is_acknowledged(subscription))};
  subscription.describe(binding);
  return binding;
}

// It may be repeated after an interruption.
void MqttStoredSession::unbind_others(const std::string& filter, const Binding* kept) {
  for (auto [at, end] = other_bindings_.equal_range(filter); at != end && !client_.interrupted();) {
    if (kept == nullptr || at->second != *kept) client_.queues().unbind(at->second);
    if (!client_.interrupted()) at = other_bindings_.erase(at);
  }
}

// Those whose sessions have expired, or ended with their node. Checking all at each join would be
// quadratic, so a join checks twice as many with half the probability.
void MqttStoredSession::remove_stale_members(const Binding& own) {
  const int doublings = std::countr_zero(client_.services().shard.env().rng().next() | 1U << 24);
  for (const Binding& binding : bindings_of(own.destination, kMembersCheckedMin << doublings)) {
    const auto member =
        amqp::find_in_table(runtime::as_bytes(binding.arguments), kMqttMemberArgument);
    if (member && binding.routing_key == own.routing_key && !client_.interrupted() &&
        client_.find_queue(member->as_text().value_or("")) == nullptr) {
      client_.queues().unbind(binding);
    }
  }
}

// --- opening and closing ------------------------------------------------------------------------

// A back end's refusal is known only once, so each check that may be refused has its own step.
void MqttStoredSession::add_check(Permission permission, bool acknowledged,
                                  std::function<void(Refusal)> then) {
  client_.steps().add([this, permission, acknowledged, then = std::move(then)] {
    Refusal refusal = client_.checked(client_.queues().refuse_own(permission, acknowledged));
    if (!client_.interrupted()) then(std::move(refusal));
  });
}

// An exclusive queue ends with the connection that is taken over.
void MqttStoredSession::check_access(bool clean_start) {
  for (const bool acknowledged : {false, true}) {
    const QueueRecordPtr earlier = queue(acknowledged);
    if (earlier == nullptr || earlier->exclusive()) continue;
    add_check(clean_start ? Permission::kConfigure : Permission::kRead, acknowledged,
              [this, earlier](Refusal refusal) {
                if (refusal) leave_alone(*earlier, std::move(refusal));
              });
  }
}

void MqttStoredSession::open(bool clean_start) {
  std::array<QueueRecordPtr, 2> earlier = {queue(false), queue(true)};
  for (const bool acknowledged : {false, true}) {
    if (const QueueRecordPtr& one = earlier.at(acknowledged))
      add_earlier_steps(one, acknowledged, !clean_start && !one->exclusive());
  }
  // Nothing changes until both queues have been checked.
  client_.steps().add([this, earlier] {
    for (const bool acknowledged : {false, true}) {
      const QueueRecordPtr& one = earlier.at(acknowledged);
      Slot& slot = slots_.at(acknowledged);
      if (slot.resumed) {
        load_subscriptions(*one, acknowledged);
      } else if (std::exchange(slot.may_configure, false)) {
        client_.steps().add([this, one, acknowledged] { discard(*one, acknowledged); });
      }
    }
    client_.terms().stored = is_resumed();
    if (!slots_[1].resumed && (is_resumed() || client_.terms().session_expiry_s != 0))
      add_marking_steps();
    add_resuming_steps();
  });
}

void MqttStoredSession::add_earlier_steps(const QueueRecordPtr& earlier, bool acknowledged,
                                          bool resumes) {
  found_earlier_ = true;
  Slot& slot = slots_.at(acknowledged);
  add_check(resumes ? Permission::kRead : Permission::kConfigure, acknowledged,
            [this, earlier, resumes, &slot](Refusal refusal) {
              if (refusal) return leave_alone(*earlier, std::move(refusal));
              (resumes ? slot.resumed : slot.may_configure) = true;
            });
  if (!resumes) return;
  add_check(Permission::kConfigure, acknowledged, [this, earlier, &slot](const Refusal& refusal) {
    slot.may_configure = slot.resumed && !refusal;
    if (slot.resumed && refusal) client_.terms().session_expiry_s = expiry_of_mqtt_queue(*earlier);
  });
}

// A queue without bindings may only mark a session that never subscribed, so it must not lock out a
// client that publishes.
void MqttStoredSession::leave_alone(const QueueRecord& earlier, Refusal refusal) {
  if (client_.services().view.visit_bindings_to(earlier.vhost, DestinationKind::kQueue,
                                                earlier.name, 0, 1, [](const Binding&) {}) != 0)
    return void(client_.session().require(std::move(refusal)));
  client_.steps().add([this, refusal = std::move(refusal)] {
    const Refusal may_not_publish = client_.checked(refuse_permission(
        client_.session().declarer(), Permission::kWrite, "exchange", client_.config().exchange));
    if (may_not_publish && !client_.interrupted()) client_.session().require(refusal);
  });
}

void MqttStoredSession::load_subscriptions(const QueueRecord& queue, bool acknowledged) {
  for (Binding& binding : bindings_of(queue.name)) {
    const auto subscription = MqttSubscription::of(binding, acknowledged);
    if (!subscription) continue;
    const std::string& filter = subscription->filter;
    if (const MqttFilterTable::Entry* const replaced = filters_.find(filter))
      other_bindings_.emplace(filter, own_binding({filter, replaced->options}));
    if (binding != own_binding(*subscription)) other_bindings_.emplace(filter, std::move(binding));
    filters_.set(*subscription);
  }
}

void MqttStoredSession::discard(const QueueRecord& queue, bool acknowledged) {
  const std::vector<Binding> bindings = bindings_of(queue.name);
  client_.queues().delete_own(acknowledged, queue.qid);
  if (client_.interrupted()) return;
  for (const Binding& binding : bindings) {
    const auto subscription = MqttSubscription::of(binding, acknowledged);
    if (subscription && mqtt::is_shared(subscription->filter))
      client_.queues().end_membership(subscription->filter);
  }
}

// The queue for QoS 1 stores a session that has no subscriptions yet.
void MqttStoredSession::add_marking_steps() {
  const auto stay_unmarked = [this](const amqp::AmqpError& error) {
    if (client_.terms().stored) return;
    client_.log(
        runtime::LogLevel::kInfo,
        fmt::format("the session is not stored until it subscribes: {}", for_log(error.text)));
  };
  add_check(Permission::kConfigure, true, [this, stay_unmarked](const Refusal& no_configure) {
    if (no_configure) return stay_unmarked(*no_configure);
    add_check(Permission::kRead, true, [this, stay_unmarked](const Refusal& no_read) {
      if (no_read) return stay_unmarked(*no_read);
      slots_[1].may_configure = client_.terms().stored = true;
      client_.steps().add([this] { ensure_own_queue(true); });
      add_consuming_step(true, true);
    });
  });
}

void MqttStoredSession::add_resuming_steps() {
  for (const bool acknowledged : {true, false}) {
    const Slot& slot = slots_.at(acknowledged);
    if (!slot.resumed) continue;
    if (slot.may_configure)
      client_.steps().add([this, acknowledged] { ensure_own_queue(acknowledged); });
    add_consuming_step(acknowledged, true);
  }
  for (const auto& [filter, entry] : filters_.entries()) {
    if (mqtt::is_shared(filter)) add_sharing_steps(filter, true);
  }
}

void MqttStoredSession::start_deliveries() {
  Subscriptions& consumers = client_.session().subscriptions();
  for (const std::string_view tag : kMqttQueueTags)
    consumers.set_credit(std::string(tag), std::nullopt);
  for (const auto& [filter, entry] : filters_.entries()) {
    if (mqtt::is_shared(filter)) consumers.set_credit(filter, std::nullopt);
  }
}

// A clean start on a node that could not reach this one replaces a queue under the same name.
bool MqttStoredSession::consumes(const QueueRecordPtr& queue, bool acknowledged) const {
  return queue != nullptr && queue->qid == slots_.at(acknowledged).consumed &&
         client_.session().has_consumer(std::string(kMqttQueueTags.at(acknowledged)));
}

void MqttStoredSession::close(const Session::Done& done) {
  const QueueRecordPtr member = queue(true);
  const bool leaves_shares =
      client_.terms().session_expiry_s == 0 &&
      (member == nullptr || (consumes(member, true) && slots_[1].may_configure));
  for (const auto& [filter, entry] : filters_.entries()) {
    if (leaves_shares && mqtt::is_shared(filter)) client_.queues().end_membership(filter);
  }
  for (const bool acknowledged : {false, true}) {
    if (client_.terms().stored && slots_.at(acknowledged).may_configure &&
        consumes(queue(acknowledged), acknowledged)) {
      client_.queues().release_own(acknowledged, client_.terms().session_expiry_s);
    }
  }
  client_.session().after_pending(done);
}

// --- consuming ----------------------------------------------------------------------------------

void MqttStoredSession::consume(const std::string& queue, std::string_view tag, bool paused) {
  SubscribeOptions options{.tag = std::string(tag),
                           .no_ack = tag == kMqttQueueTags[0],
                           .cancel_on_failover = false,
                           .numbered = true};
  if (paused) options.credit = 0;
  if (const QueueRecordPtr own = mqtt::is_shared(tag) ? nullptr : client_.find_queue(queue)) {
    options.exclusive = !own->exclusive();
    slots_.at(tag == kMqttQueueTags[1]).consumed = own->qid;
  }
  client_.session().subscribe(queue, std::move(options), [] {});
}

void MqttStoredSession::ensure_own_queue(bool acknowledged) {
  if (!client_.session().has_consumer(std::string(kMqttQueueTags.at(acknowledged))))
    client_.queues().ensure_own(acknowledged, client_.terms().stored,
                                client_.terms().session_expiry_s);
}

void MqttStoredSession::add_consuming_step(bool acknowledged, bool paused) {
  const std::string_view tag = kMqttQueueTags.at(acknowledged);
  if (client_.session().has_consumer(std::string(tag))) return;
  client_.steps().add([this, acknowledged, tag, paused] {
    consume(mqtt_session_queue(client_.client_id(), acknowledged), tag, paused);
  });
}

void MqttStoredSession::add_sharing_steps(const std::string& subscription, bool paused) {
  if (client_.session().has_consumer(subscription)) return;
  client_.steps().add([this, subscription] {
    std::uint32_t expiry_s = std::max(client_.terms().session_expiry_s, kSharedExpiryMinS);
    const Binding own = client_.queues().member_binding(subscription);
    if (!client_.services().view.has_binding(own) &&
        !client_.session().require(client_.queues().refuse_binding(own, false)))
      return;
    if (const QueueRecordPtr current = client_.find_queue(own.destination))
      expiry_s = std::max(expiry_s, expiry_of_mqtt_queue(*current));
    client_.queues().ensure_shared(subscription, expiry_s);
  });
  client_.steps().add([this, subscription] {
    const Binding own = client_.queues().member_binding(subscription);
    if (client_.services().view.has_binding(own)) return;
    // First, so that the messages of a subscription without members end with it.
    remove_stale_members(own);
    if (!client_.interrupted()) client_.queues().bind(own);
  });
  // Until the binding exists, the queue may be replaced.
  client_.steps().add([this, subscription, paused] {
    consume(mqtt_shared_queue(subscription), subscription, paused);
  });
}

// --- subscribing --------------------------------------------------------------------------------

Refusal MqttStoredSession::refuse_one_more(const std::string& filter) const {
  if (filters_.find(filter) != nullptr) return std::nullopt;
  if (filters_.size() >= kMqttSubscriptionsMax)
    return limit_exceeded(
        fmt::format("a session has at most {} subscriptions", kMqttSubscriptionsMax));
  if (filters_.text_bytes() + filter.size() <= kMqttFilterBytesMax) return std::nullopt;
  return limit_exceeded(
      fmt::format("the filters of a session have at most {} bytes", kMqttFilterBytesMax));
}

// All that the steps of a subscription need, so that a refusal changes nothing.
Refusal MqttStoredSession::refuse_subscription(const MqttSubscription& wanted,
                                               PermittedFilter& permitted) {
  if (Refusal refusal = refuse_one_more(wanted.filter)) return refusal;
  if (Refusal refusal =
          client_.queues().refuse_subscription(wanted.filter, is_acknowledged(wanted), permitted))
    return refusal;
  const auto exchange =
      client_.services().view.exchange(client_.vhost(), client_.config().exchange);
  if (exchange == nullptr || exchange->type == "topic" || !mqtt::has_wildcard(wanted.filter))
    return std::nullopt;
  return amqp::precondition_failed(
      fmt::format("wildcards need a topic exchange, but mqtt.exchange '{}' has type {}",
                  exchange->name, exchange->type));
}

void MqttStoredSession::subscribe(MqttSubscription wanted, Subscribed subscribed, Answer done) {
  // A shared message may go to another member after a failure, which QoS 2 does not allow.
  if (mqtt::is_shared(wanted.filter))
    wanted.options.qos = std::min<std::uint8_t>(wanted.options.qos, 1);
  client_.steps().add([this, wanted = std::move(wanted), subscribed = std::move(subscribed),
                       done = std::move(done)] {
    PermittedFilter permitted;
    const Refusal refusal = client_.checked(refuse_subscription(wanted, permitted));
    if (client_.interrupted()) return;
    if (refusal) return done(reason_of_refusal(*refusal), refusal->text);
    add_subscription_steps(wanted);
    client_.steps().add([subscribed, permitted, done, qos = wanted.options.qos] {
      subscribed(permitted);
      done(mqtt::Reason{qos}, {});
    });
  });
}

void MqttStoredSession::add_subscription_steps(const MqttSubscription& wanted) {
  if (const MqttFilterTable::Entry* const earlier = filters_.find(wanted.filter)) {
    if (earlier->options == wanted.options) return;
    other_bindings_.emplace(wanted.filter, own_binding({wanted.filter, earlier->options}));
  }
  const bool acknowledged = is_acknowledged(wanted);
  filters_.set(wanted);
  slots_.at(acknowledged).may_configure = true;
  if (client_.terms().session_expiry_s != 0) client_.terms().stored = true;
  client_.steps().add([this, wanted, acknowledged] {
    const Binding binding = own_binding(wanted);
    ensure_own_queue(acknowledged);
    if (!client_.interrupted()) client_.queues().bind(binding);
    unbind_others(wanted.filter, &binding);
  });
  add_consuming_step(acknowledged, false);
  if (mqtt::is_shared(wanted.filter)) add_sharing_steps(wanted.filter, false);
}

void MqttStoredSession::unsubscribe(std::string filter, Answer done) {
  client_.steps().add([this, filter = std::move(filter), done = std::move(done)] {
    const MqttFilterTable::Entry* const entry = filters_.find(filter);
    if (entry == nullptr) return done(mqtt::Reason::kNoSubscriptionExisted, {});
    std::vector<Binding> bindings = {own_binding({filter, entry->options})};
    if (mqtt::is_shared(filter)) bindings.push_back(client_.queues().member_binding(filter));
    for (const Binding& binding : bindings) {
      const Refusal refusal = client_.checked(client_.queues().refuse_binding(binding, true));
      if (client_.interrupted()) return;
      if (refusal) return done(reason_of_refusal(*refusal), refusal->text);
    }
    // The queue of a shared subscription is replaced when its last member is unbound.
    if (mqtt::is_shared(filter)) client_.session().cancel(filter, [] {});
    client_.steps().add([this, filter, bindings] {
      for (const Binding& binding : bindings) client_.queues().unbind(binding);
      unbind_others(filter, nullptr);
    });
    client_.steps().add([this, filter, done] {
      filters_.erase(filter);
      done(mqtt::Reason::kSuccess, {});
    });
  });
}

}  // namespace ringtail::broker
