// Topic names and filters (MQTT 5.0, section 4.7), and RabbitMQ's mapping to routing keys.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace ringtail::mqtt {

bool is_topic_name(std::string_view topic);
bool is_topic_filter(std::string_view filter);
inline bool has_wildcard(std::string_view text) {
  return text.find('+') != std::string_view::npos || text.find('#') != std::string_view::npos;
}
bool matches(std::string_view filter, std::string_view topic);
// What every topic that the filter matches begins with.
std::string_view literal_prefix(std::string_view filter);

inline bool is_shared(std::string_view filter) { return filter.starts_with("$share/"); }
// The filter behind "$share/NAME/". None: the name or the filter is invalid.
std::optional<std::string_view> shared_filter(std::string_view subscription);

// '/' becomes '.'. It may be longer than 255 bytes.
std::string routing_key_of(std::string_view topic);
// Whether `key` is that routing key, or its first 255 bytes.
bool is_routing_key_of(std::string_view key, std::string_view topic);
// A level with a dot becomes two words, which '*' does not match. Such a topic is also routed by
// this key, in which every level is one word.
std::string level_key_of(std::string_view topic);
// '.' becomes '/'. Characters that a topic name cannot have become '_'.
std::string topic_of(std::string_view routing_key);
// At most 255 bytes. It selects every topic that the filter matches, and perhaps others.
std::string binding_key_of(std::string_view filter);
// For a binding that does not record its filter.
std::string filter_of(std::string_view binding_key);

}  // namespace ringtail::mqtt
