#include "tools/ctl/backup/onward_routes.h"

#include <algorithm>

#include "tools/ctl/migrate/management.h"
#include "tools/ctl/table.h"

namespace ringtail::ctl::backup {

using migrate::text_at;

namespace {

double priority_of_policy(const Json& policy) {
  const Json& priority = field(policy, "priority");
  return priority.is_number() ? priority.get<double>() : 0;
}

bool policy_applies_to(const Json& policy, const Json& object, std::string_view kind) {
  const std::string target = text_at(policy, "apply-to");
  if (target.empty() || target == "all" || target == kind) return true;
  const bool quorum = text_at(field(object, "arguments"), "x-queue-type") == "quorum";
  return kind == "queues" && target == (quorum ? "quorum_queues" : "classic_queues");
}

}  // namespace

OnwardRoutes::OnwardRoutes(const Json& definitions, const std::string& vhost) {
  const auto for_each = [&](const char* section, const auto& visit) {
    for (const Json& object : field(definitions, section)) {
      if (text_at(object, "vhost") == vhost) visit(object);
    }
  };
  for_each("queues", [this](const Json& one) { queues_[text_at(one, "name")] = &one; });
  for_each("exchanges", [this](const Json& one) { exchanges_[text_at(one, "name")] = &one; });
  for_each("bindings",
           [this](const Json& one) { bindings_.emplace(text_at(one, "source"), &one); });
  for_each("policies", [this](const Json& one) {
    auto pattern = runtime::Pattern::compile(text_at(one, "pattern"));
    if (pattern.ok()) policies_.emplace_back(std::move(pattern).value(), &one);
  });
  std::stable_sort(policies_.begin(), policies_.end(), [](const auto& a, const auto& b) {
    return priority_of_policy(*a.second) > priority_of_policy(*b.second);
  });
}

void OnwardRoutes::follow_queue(const std::string& name) {
  add_queue(name);
  follow_pending();
}

void OnwardRoutes::follow_exchange(const std::string& name) {
  add_route({name, std::nullopt});
  follow_pending();
}

void OnwardRoutes::add_queue(const std::string& name) {
  const auto found = queues_.find(name);
  if (found == queues_.end() || !reached_queues_.insert(name).second) return;
  const Json& queue = *found->second;
  const auto exchange = setting(queue, "queues", "x-dead-letter-exchange", "dead-letter-exchange");
  if (!exchange) return;
  add_route({*exchange,
             setting(queue, "queues", "x-dead-letter-routing-key", "dead-letter-routing-key")});
}

void OnwardRoutes::add_route(Route route) {
  if (routes_.insert(route).second) pending_.push_back(std::move(route));
}

// Only a direct exchange is known to leave some of its bindings out.
void OnwardRoutes::follow_pending() {
  for (; !pending_.empty(); pending_.pop_front()) {
    const auto [name, key] = pending_.front();
    if (name.empty()) {
      if (key) add_queue(*key);
      continue;
    }
    reached_exchanges_.insert(name);
    bool direct = name == "amq.direct";
    if (const auto found = exchanges_.find(name); found != exchanges_.end()) {
      direct = text_at(*found->second, "type") == "direct";
      constexpr char kAlternate[] = "alternate-exchange";
      if (const auto alternate = setting(*found->second, "exchanges", kAlternate, kAlternate)) {
        add_route({*alternate, key});
      }
    }
    for (auto [at, end] = bindings_.equal_range(name); at != end; ++at) {
      const Json& binding = *at->second;
      if (direct && key && text_at(binding, "routing_key") != *key) continue;
      reached_bindings_.insert(&binding);
      const std::string destination = text_at(binding, "destination");
      text_at(binding, "destination_type") == "queue" ? add_queue(destination)
                                                      : add_route({destination, key});
    }
  }
}

std::optional<std::string> OnwardRoutes::setting(const Json& object, std::string_view kind,
                                                 const char* argument,
                                                 const char* policy_key) const {
  const Json* value = &field(field(object, "arguments"), argument);
  if (!value->is_string()) {
    const auto policy = std::find_if(policies_.begin(), policies_.end(), [&](const auto& one) {
      return policy_applies_to(*one.second, object, kind) &&
             one.first.matches(text_at(object, "name"));
    });
    if (policy != policies_.end()) value = &field(field(*policy->second, "definition"), policy_key);
  }
  return value->is_string() ? std::optional(value->get<std::string>()) : std::nullopt;
}

}  // namespace ringtail::ctl::backup
