#include "broker/protocol/mqtt/filter_table.h"

#include <algorithm>

#include "broker/codec/mqtt/topics.h"
#include "broker/topology/channel_names.h"

namespace ringtail::broker {

namespace {

// In the order of their names, as bindings keep them.
constexpr std::string_view kFilterArgument = "x-mqtt-filter";
constexpr std::string_view kIdentifierArgument = "x-mqtt-identifier";
constexpr std::string_view kNoLocalArgument = "x-mqtt-no-local";
constexpr std::string_view kQosArgument = "x-mqtt-qos";
constexpr std::string_view kRetainArgument = "x-mqtt-retain-as-published";

bool is_inexact(std::string_view filter) {
  return filter.find_first_of("+#.") != std::string_view::npos && !mqtt::is_shared(filter);
}

// A routing key cannot tell a dot from a slash.
bool matches_converted(std::string filter, std::string_view topic) {
  std::replace(filter.begin(), filter.end(), '.', '/');
  return mqtt::matches(filter, topic);
}

}  // namespace

MqttSubscription MqttSubscription::of(const cluster::metadata::BindingRecord& binding,
                                      bool acknowledged) {
  MqttSubscription subscription{mqtt::filter_of(binding.routing_key), {.qos = acknowledged}};
  const amqp::FieldTable arguments = decoded(binding.arguments);
  for (const auto& [name, value] : arguments.entries()) {
    const std::int64_t number = value.as_int().value_or(0);
    if (name == kFilterArgument && mqtt::is_topic_filter(value.as_text().value_or(""))) {
      subscription.filter = *value.as_text();
    } else if (name == kIdentifierArgument && number > 0 && number <= mqtt::kVarintMax) {
      subscription.options.identifier = static_cast<std::uint32_t>(number);
    } else if (name == kQosArgument && acknowledged && number == 2) {
      subscription.options.qos = 2;
    } else if (name == kQosArgument && mqtt::is_shared(subscription.filter) && number == 0) {
      subscription.options.qos = 0;
    }
    subscription.options.no_local |= name == kNoLocalArgument;
    subscription.options.retain_as_published |= name == kRetainArgument;
  }
  return subscription;
}

void MqttSubscription::describe(cluster::metadata::BindingRecord& binding) const {
  const bool shared = mqtt::is_shared(filter);
  binding.routing_key = shared ? "$share" : mqtt::binding_key_of(filter);
  amqp::FieldTable arguments;
  if (mqtt::filter_of(binding.routing_key) != filter) arguments.set(kFilterArgument, filter);
  if (options.identifier != 0) arguments.set(kIdentifierArgument, std::int64_t{options.identifier});
  if (options.no_local) arguments.set(kNoLocalArgument, true);
  if (options.qos == 2 || shared) arguments.set(kQosArgument, std::int64_t{options.qos});
  if (options.retain_as_published) arguments.set(kRetainArgument, true);
  binding.arguments = arguments.encode();
}

const MqttFilterTable::Entry* MqttFilterTable::find(std::string_view filter) const {
  const auto found = entries_.find(filter);
  return found == entries_.end() ? nullptr : &found->second;
}

void MqttFilterTable::set(const MqttSubscription& subscription) {
  const auto [at, added] = entries_.try_emplace(subscription.filter, Entry{subscription.options});
  Entry& entry = at->second;
  if (added && is_inexact(subscription.filter)) inexact_.push_back(&*at);
  if (!added && entry.options.no_local) --no_local_;
  if (subscription.options.no_local) ++no_local_;
  entry.moved |= (entry.options.qos == 0) != (subscription.options.qos == 0);
  entry.options = subscription.options;
}

void MqttFilterTable::erase(std::string_view filter) {
  const auto found = entries_.find(filter);
  if (found == entries_.end()) return;
  if (found->second.options.no_local) --no_local_;
  std::erase(inexact_, &*found);
  entries_.erase(found);
}

void MqttFilterTable::Match::add(const mqtt::SubscriptionOptions& options) {
  retain_as_published |= options.retain_as_published;
  qos = std::max(qos, options.qos);
  if (options.identifier != 0) identifiers.push_back(options.identifier);
}

MqttFilterTable::Match MqttFilterTable::match(const Candidate& message) const {
  Match match;
  const auto add = [&](const Entry& entry) {
    if (message.own && entry.options.no_local) return;
    match.add(entry.options);
    const bool acknowledged = entry.options.qos > 0;
    match.any |= entry.moved || acknowledged == message.acknowledged;
    match.elsewhere |= !entry.moved && acknowledged && !message.acknowledged;
  };
  const auto exact = entries_.find(message.topic);
  if (exact != entries_.end() && !mqtt::is_shared(exact->first) &&
      (inexact_.empty() || !is_inexact(exact->first))) {
    add(exact->second);
  }
  for (const Entries::value_type* one : inexact_) {
    if (message.converted ? matches_converted(one->first, message.topic)
                          : mqtt::matches(one->first, message.topic)) {
      add(one->second);
    }
  }
  return match;
}

}  // namespace ringtail::broker
