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

#include "cluster/metadata/policies.h"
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
  // Whether it is the effective policy of a queue or exchange that was reached.
  bool has_policy(const Json& policy) const { return reached_policies_.contains(&policy); }
  // Whether the policy matches a queue or exchange of these other definitions that was not reached.
  bool affects_others(const Json& policy, const Json& definitions) const;

 private:
  // An exchange, and the routing key if all messages have the same one.
  using Route = std::pair<std::string, std::optional<std::string>>;

  void add_queue(const std::string& name);
  void add_route(Route route);
  void follow_pending();
  // Returns the object's policy, which may be null. `kind` is "queues" or "exchanges".
  const Json* add_policy_of(const Json& object, std::string_view kind);

  cluster::metadata::Policies matcher_;
  std::map<std::string, const Json*> policies_;
  std::map<std::string, const Json*> queues_;
  std::map<std::string, const Json*> exchanges_;
  std::multimap<std::string, const Json*> bindings_;  // by source
  std::set<Route> routes_;
  std::deque<Route> pending_;
  std::set<std::string> reached_queues_;
  std::set<std::string> reached_exchanges_;
  std::set<const Json*> reached_bindings_;
  std::set<const Json*> reached_policies_;
};

}  // namespace ringtail::ctl::backup
