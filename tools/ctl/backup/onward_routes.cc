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

// From the object's arguments, or else from its policy.
std::optional<std::string> setting_of(const Json& object, const char* argument, const Json* policy,
                                      const char* policy_key) {
  const Json* value = &field(field(object, "arguments"), argument);
  if (!value->is_string() && policy != nullptr) {
    value = &field(field(*policy, "definition"), policy_key);
  }
  return value->is_string() ? std::optional(value->get<std::string>()) : std::nullopt;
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
  const Json* const policy = add_policy_of(queue, "queues");
  const auto exchange = setting_of(queue, "x-dead-letter-exchange", policy, "dead-letter-exchange");
  if (!exchange) return;
  add_route({*exchange,
             setting_of(queue, "x-dead-letter-routing-key", policy, "dead-letter-routing-key")});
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
      const Json* const policy = add_policy_of(*found->second, "exchanges");
      if (const auto alternate = setting_of(*found->second, kAlternate, policy, kAlternate)) {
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

const Json* OnwardRoutes::add_policy_of(const Json& object, std::string_view kind) {
  for (const auto& [pattern, policy] : policies_) {
    if (!policy_applies_to(*policy, object, kind) || !pattern.matches(text_at(object, "name"))) {
      continue;
    }
    reached_policies_.insert(policy);
    return policy;
  }
  return nullptr;
}

bool OnwardRoutes::affects_others(const Json& policy, const Json& definitions) const {
  const auto pattern = runtime::Pattern::compile(text_at(policy, "pattern"));
  if (!pattern.ok()) return true;
  const auto affects = [&](const char* kind, const std::set<std::string>& reached) {
    const Json& objects = field(definitions, kind);
    return std::any_of(objects.begin(), objects.end(), [&](const Json& object) {
      const std::string name = text_at(object, "name");
      return text_at(object, "vhost") == text_at(policy, "vhost") && !reached.contains(name) &&
             policy_applies_to(policy, object, kind) && pattern.value().matches(name);
    });
  };
  return affects("queues", reached_queues_) || affects("exchanges", reached_exchanges_);
}

}  // namespace ringtail::ctl::backup
