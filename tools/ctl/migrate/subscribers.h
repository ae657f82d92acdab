// Finds, in the listings of both brokers, the queues that no queue shovel serves, and their
// bindings. They belong to subscribers and callers.
#pragma once

#include <compare>
#include <map>
#include <set>
#include <string>

#include "tools/ctl/api.h"
#include "tools/ctl/migrate/management.h"

namespace ringtail::ctl::migrate {

// Rows of the management API.
struct Topology {
  Json queues;
  Json exchanges;
  Json bindings;
};

// A binding without its destination.
struct Subscription {
  Name exchange;
  std::string routing_key;
  std::string arguments;  // JSON, with sorted members

  auto operator<=>(const Subscription&) const = default;  // NOLINT(modernize-use-nullptr)
};

Subscription subscription_of(const Json& binding);

struct Subscribers {
  // Of the source's exclusive and auto-delete queues.
  std::set<Subscription> at_source;
  // Of such queues in the destination, and of its queues that the source does not have.
  std::set<Subscription> at_destination;
  // The latter queues, by virtual host.
  std::map<std::string, std::set<std::string>> new_queues;
  // Exchanges with subscribers, whose type lets a further binding take messages from other queues.
  std::set<Name> unsupported;
};

Subscribers find_subscribers(const Topology& source, const Topology& destination);

}  // namespace ringtail::ctl::migrate
