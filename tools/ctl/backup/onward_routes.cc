#include "tools/ctl/backup/onward_routes.h"

#include <algorithm>

#include "cluster/metadata/policy_rules.h"
#include "tools/ctl/migrate/management.h"
#include "tools/ctl/table.h"

namespace ringtail::ctl::backup {

namespace metadata = cluster::metadata;
using migrate::text_at;

namespace {

// Only the keys of its definition decide which objects a policy is for.
void add_to_matcher(metadata::Policies& matcher, const Json& policy) {
  metadata::PolicyRecord record{.vhost = text_at(policy, "vhost"),
                                .name = text_at(policy, "name"),
                                .pattern = text_at(policy, "pattern")};
  record.apply_to = metadata::policy_target(text_at(policy, "apply-to")).value_or(record.apply_to);
  const Json& priority = field(policy, "priority");
  if (priority.is_number_integer()) record.priority = priority.get<std::int64_t>();
  for (const auto& entry : field(policy, "definition").items()) record.definition[entry.key()];
  matcher.set_level(runtime::kSupportedLevel);
  matcher.put(record);
}

// Empty if there is none.
std::string policy_name_of(const metadata::Policies& matcher, const Json& object,
                           std::string_view kind) {
  const std::string vhost = text_at(object, "vhost");
  const std::string name = text_at(object, "name");
  const metadata::QueueTypeInfo* const type =
      metadata::find_queue_type(text_at(field(object, "arguments"), "x-queue-type"));
  const metadata::EffectivePolicyPtr policy =
      matcher.of({vhost, name, kind == "exchanges",
                  type == nullptr ? metadata::QueueType::kClassic : type->type});
  return policy == nullptr ? "" : policy->policy;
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
    policies_[text_at(one, "name")] = &one;
    add_to_matcher(matcher_, one);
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
  const auto found = policies_.find(policy_name_of(matcher_, object, kind));
  if (found == policies_.end()) return nullptr;
  reached_policies_.insert(found->second);
  return found->second;
}

bool OnwardRoutes::affects_others(const Json& policy, const Json& definitions) const {
  metadata::Policies matcher;
  add_to_matcher(matcher, policy);
  const auto affects = [&](const char* kind, const std::set<std::string>& reached) {
    const Json& objects = field(definitions, kind);
    return std::any_of(objects.begin(), objects.end(), [&](const Json& object) {
      return !reached.contains(text_at(object, "name")) &&
             !policy_name_of(matcher, object, kind).empty();
    });
  };
  return affects("queues", reached_queues_) || affects("exchanges", reached_exchanges_);
}

}  // namespace ringtail::ctl::backup
