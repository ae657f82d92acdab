// The name under which a queue knows a consumer.
#pragma once

#include <fmt/core.h>

#include <functional>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/utf8.h"
#include "broker/runtime/limits.h"

namespace ringtail::broker {

// STOMP ids and AMQP 1.0 link names may be longer than the 255 bytes that nodes accept from each
// other. A queue needs the tag only for listings, so it gets the start of a long one and a hash.
inline std::string short_tag(std::string_view tag) {
  if (tag.size() <= runtime::kShortStringMax) return std::string(tag);
  return fmt::format("{}...{:016x}", amqp::utf8_prefix(tag, 200),
                     std::hash<std::string_view>()(tag));
}

}  // namespace ringtail::broker
