#include "broker/auth/principal.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace ringtail::broker {

bool Principal::has_tag(std::string_view tag) const {
  return std::find(tags.begin(), tags.end(), tag) != tags.end();
}

const char* AccessQuestion::resource_word() const {
  constexpr std::array kWords = {"vhost", "queue", "exchange", "topic"};
  return kWords[static_cast<std::size_t>(about)];
}

const char* AccessQuestion::permission_word() const {
  constexpr std::array kWords = {"configure", "write", "read"};
  return kWords[static_cast<std::size_t>(permission)];
}

std::string AccessQuestion::text() const {
  if (about == About::kVhost) return fmt::format("access to vhost '{}'", vhost);
  if (about == About::kTopic) {
    return fmt::format("{} with routing key '{}' on exchange '{}' in vhost '{}'", permission_word(),
                       routing_key, name, vhost);
  }
  return fmt::format("{} on {} '{}' in vhost '{}'", permission_word(), resource_word(), name,
                     vhost);
}

}  // namespace ringtail::broker
