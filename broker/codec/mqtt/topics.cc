#include "broker/codec/mqtt/topics.h"

#include <algorithm>

#include "broker/codec/amqp091/utf8.h"
#include "broker/runtime/limits.h"

namespace ringtail::mqtt {

namespace {

constexpr std::size_t kNoPlace = std::string_view::npos;

std::string replaced(std::string_view text, char from, char to) {
  std::string result(text);
  std::replace(result.begin(), result.end(), from, to);
  return result;
}

}  // namespace

bool is_topic_name(std::string_view topic) { return !topic.empty() && !has_wildcard(topic); }

bool is_topic_filter(std::string_view filter) {
  for (std::size_t at = 0; at < filter.size(); ++at) {
    if (filter[at] != '+' && filter[at] != '#') continue;
    const bool last = at + 1 == filter.size();
    if (at > 0 && filter[at - 1] != '/') return false;
    if (!last && (filter[at] == '#' || filter[at + 1] != '/')) return false;
  }
  return !filter.empty();
}

bool matches(std::string_view filter, std::string_view topic) {
  if (topic.starts_with('$') && (filter.starts_with('+') || filter.starts_with('#'))) return false;
  for (;;) {
    const std::size_t filter_end = filter.find('/');
    const std::size_t topic_end = topic.find('/');
    const std::string_view level = filter.substr(0, filter_end);
    if (level == "#") return true;
    if (level != "+" && level != topic.substr(0, topic_end)) return false;
    if (filter_end == kNoPlace) return topic_end == kNoPlace;
    filter.remove_prefix(filter_end + 1);
    if (topic_end == kNoPlace) return filter == "#";
    topic.remove_prefix(topic_end + 1);
  }
}

std::string_view literal_prefix(std::string_view filter) {
  const std::size_t wildcard = filter.find_first_of("+#");
  // "a/#" also matches "a".
  return filter.substr(0, wildcard == kNoPlace || wildcard == 0 ? wildcard : wildcard - 1);
}

std::optional<std::string_view> shared_filter(std::string_view subscription) {
  subscription.remove_prefix(subscription.find('/') + 1);
  const std::size_t end = subscription.find('/');
  if (end == kNoPlace || !is_topic_name(subscription.substr(0, end))) return std::nullopt;
  const std::string_view filter = subscription.substr(end + 1);
  return is_topic_filter(filter) ? std::optional(filter) : std::nullopt;
}

std::string routing_key_of(std::string_view topic) { return replaced(topic, '/', '.'); }

bool is_routing_key_of(std::string_view key, std::string_view topic) {
  topic = amqp::utf8_prefix(topic, runtime::kShortStringMax);
  return std::equal(key.begin(), key.end(), topic.begin(), topic.end(),
                    [](char in_key, char c) { return in_key == (c == '/' ? '.' : c); });
}

std::string level_key_of(std::string_view topic) {
  std::string key(topic);
  for (char& c : key) c = c == '/' ? '.' : c == '.' ? '/' : c;
  return key;
}

std::string topic_of(std::string_view routing_key) {
  std::string topic = replaced(routing_key, '.', '/');
  const bool utf8 = amqp::valid_utf8(topic);
  std::replace_if(
      topic.begin(), topic.end(),
      [utf8](char c) { return c == '+' || c == '#' || c == '\0' || (!utf8 && (c & 0x80) != 0); },
      '_');
  return topic.empty() ? "_" : topic;
}

std::string binding_key_of(std::string_view filter) {
  // A level key has no dots, so it cannot match a filter that has one.
  const bool dotted = filter.find('.') != kNoPlace;
  std::string key;
  for (const char c : filter) {
    if (c == '+') {
      key += dotted ? "*.#" : "*";
    } else {
      key += c == '/' ? '.' : c;
    }
  }
  if (key.size() <= runtime::kShortStringMax) return key;
  const std::size_t end = key.rfind('.', runtime::kShortStringMax - 2);
  return end == kNoPlace ? "#" : key.substr(0, end) + ".#";
}

std::string filter_of(std::string_view binding_key) {
  return replaced(replaced(binding_key, '.', '/'), '*', '+');
}

}  // namespace ringtail::mqtt
