#include "broker/protocol/mqtt/filter_table.h"

#include <algorithm>

#include "broker/codec/mqtt/topics.h"
#include "broker/protocol/mqtt/limits.h"
#include "broker/session/mqtt_names.h"
#include "broker/topology/channel_names.h"

namespace ringtail::broker {

namespace {

// In the order of their names, as bindings keep them. kMqttFilterArgument comes first.
constexpr std::string_view kIdentifierArgument = "x-mqtt-identifier";
constexpr std::string_view kNoLocalArgument = "x-mqtt-no-local";
constexpr std::string_view kQosArgument = "x-mqtt-qos";
constexpr std::string_view kRetainArgument = "x-mqtt-retain-as-published";

// Up to here, trying every filter is faster than a search.
constexpr std::size_t kFiltersTriedMax = 8;
// Filters that agree with a topic in this many levels are tried one by one.
constexpr std::size_t kLevelsSearchedMax = 32;

std::string key_of_filter(std::string_view filter) {
  return mqtt::is_shared(filter) ? std::string(kMqttShareRecordKey) : mqtt::binding_key_of(filter);
}

bool is_recorded_filter(std::string_view filter, std::string_view key, bool acknowledged) {
  const bool valid = mqtt::is_shared(filter) ? acknowledged && mqtt::shared_filter(filter)
                                             : mqtt::is_topic_filter(filter);
  return valid && key_of_filter(filter) == key;
}

bool is_dotted(std::string_view filter) {
  return filter.find('.') != std::string_view::npos && !mqtt::is_shared(filter);
}

std::string without_dots(std::string_view filter) {
  std::string result(filter);
  std::replace(result.begin(), result.end(), '.', '/');
  return result;
}

// Searches a sorted map of filters like a tree of their levels. It visits at least those that begin
// with `prefix` and go on to match `rest`, the remaining levels of a topic.
template <typename Filters, typename Visit>
void search_filters(const Filters& filters, const std::string& prefix, std::string_view rest,
                    std::size_t depth, const Visit& visit) {
  const auto visit_from = [&](const std::string& start, bool longer_too) {
    for (auto at = filters.lower_bound(start);
         at != filters.end() && (longer_too ? at->first.starts_with(start) : at->first == start);
         ++at) {
      visit(*at);
    }
  };
  if (depth == kLevelsSearchedMax) return visit_from(prefix, true);
  const auto first = filters.lower_bound(prefix);
  if (first == filters.end() || !first->first.starts_with(prefix)) return;
  visit_from(prefix + '#', true);
  const std::size_t end = rest.find('/');
  for (const std::string_view level : {rest.substr(0, end), std::string_view("+")}) {
    std::string path = prefix;
    path += level;
    if (end == std::string_view::npos) {
      visit_from(path, false);
      visit_from(path + "/#", false);
    } else {
      search_filters(filters, path + '/', rest.substr(end + 1), depth + 1, visit);
    }
  }
}

template <typename Filters, typename Visit>
void visit_matching_filters(const Filters& filters, std::string_view topic, const Visit& visit) {
  const auto visit_if_matching = [&](const typename Filters::value_type& one) {
    if (mqtt::matches(one.first, topic)) visit(one);
  };
  if (filters.size() > kFiltersTriedMax)
    return search_filters(filters, std::string(), topic, 0, visit_if_matching);
  for (const auto& one : filters) visit_if_matching(one);
}

}  // namespace

std::optional<MqttSubscription> MqttSubscription::of(
    const cluster::metadata::BindingRecord& binding, bool acknowledged) {
  MqttSubscription subscription{mqtt::filter_of(binding.routing_key), {.qos = acknowledged}};
  const amqp::FieldTable arguments = decoded(binding.arguments);
  const amqp::FieldValue* const argument = arguments.find(kMqttFilterArgument);
  const std::string_view recorded = argument == nullptr ? "" : argument->as_text().value_or("");
  if (is_recorded_filter(recorded, binding.routing_key, acknowledged)) {
    subscription.filter = recorded;
  } else if (mqtt::is_shared(subscription.filter)) {
    return std::nullopt;
  }
  for (const auto& [name, value] : arguments.entries()) {
    const std::int64_t number = value.as_int().value_or(0);
    if (name == kIdentifierArgument && number > 0 && number <= mqtt::kVarintMax) {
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
  binding.routing_key = key_of_filter(filter);
  amqp::FieldTable arguments;
  if (mqtt::filter_of(binding.routing_key) != filter) arguments.set(kMqttFilterArgument, filter);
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
  if (added) count(at->first, true);
  if (added && is_dotted(at->first)) dotted_.emplace(without_dots(at->first), &entry);
  if (!added && entry.options.no_local) --no_local_;
  if (subscription.options.no_local) ++no_local_;
  entry.moved |= (entry.options.qos == 0) != (subscription.options.qos == 0);
  entry.options = subscription.options;
}

void MqttFilterTable::erase(std::string_view filter) {
  const auto found = entries_.find(filter);
  if (found == entries_.end()) return;
  if (found->second.options.no_local) --no_local_;
  if (is_dotted(filter)) {
    const auto [first, end] = dotted_.equal_range(without_dots(filter));
    dotted_.erase(
        std::find_if(first, end, [&](const auto& one) { return one.second == &found->second; }));
  }
  count(filter, false);
  entries_.erase(found);
}

void MqttFilterTable::count(std::string_view filter, bool added) {
  const std::size_t held = (is_dotted(filter) ? 2 : 1) * (kMqttEntryBytes + filter.size());
  counted_.set(added ? counted_.size() + held : counted_.size() - held);
  text_bytes_ = added ? text_bytes_ + filter.size() : text_bytes_ - filter.size();
  if (mqtt::has_wildcard(filter) && !mqtt::is_shared(filter)) added ? ++wildcards_ : --wildcards_;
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
  const auto add_unshared = [&add](const Entries::value_type& one) {
    if (!mqtt::is_shared(one.first)) add(one.second);
  };
  if (wildcards_ != 0) {
    visit_matching_filters(entries_, message.topic, add_unshared);
  } else if (const auto exact = entries_.find(message.topic); exact != entries_.end()) {
    add_unshared(*exact);
  }
  if (message.converted)
    visit_matching_filters(dotted_, message.topic, [&add](const auto& one) { add(*one.second); });
  return match;
}

}  // namespace ringtail::broker
