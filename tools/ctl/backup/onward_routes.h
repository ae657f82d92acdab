// Where messages go when they leave a queue as dead letters, or a delayed exchange when they are
// due. A restore of chosen queues needs these definitions too, or such messages would be dropped.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/runtime/pattern.h"
#include "tools/ctl/api.h"

namespace ringtail::ctl::backup {

// Borrows the definitions.
class OnwardRoutes {
 public:
  OnwardRoutes(const Json& definitions, const std::string& vhost);

  // Each adds the object, and all that its messages can reach.
  void follow_queue(const std::string& name);
  void follow_exchange(const std::string& name);

  bool has_queue(const std::string& name) const { return reached_queues_.contains(name); }
  bool has_exchange(const std::string& name) const { return reached_exchanges_.contains(name); }
  bool has_binding(const Json& binding) const { return reached_bindings_.contains(&binding); }

 private:
  // An exchange, and the routing key if all messages have the same one.
  using Route = std::pair<std::string, std::optional<std::string>>;

  void add_queue(const std::string& name);
  void add_route(Route route);
  void follow_pending();
  // From the object's arguments, or else from its policy. `kind` is "queues" or "exchanges".
  std::optional<std::string> setting(const Json& object, std::string_view kind,
                                     const char* argument, const char* policy_key) const;

  std::map<std::string, const Json*> queues_;
  std::map<std::string, const Json*> exchanges_;
  std::multimap<std::string, const Json*> bindings_;                // by source
  std::vector<std::pair<runtime::Pattern, const Json*>> policies_;  // highest priority first
  std::set<Route> routes_;
  std::deque<Route> pending_;
  std::set<std::string> reached_queues_;
  std::set<std::string> reached_exchanges_;
  std::set<const Json*> reached_bindings_;
};

}  // namespace ringtail::ctl::backup
