#include "broker/federation/federation_plan.h"

#include <fmt/format.h>

#include <map>
#include <set>
#include <utility>

#include "broker/routing/stable_hash.h"
#include "broker/runtime/text/pattern.h"

namespace ringtail::broker {

namespace {

using cluster::metadata::EffectivePolicy;

constexpr std::string_view kUpstreamKey = "federation-upstream";
constexpr std::string_view kUpstreamSetKey = "federation-upstream-set";
constexpr std::string_view kUpstreamPatternKey = "federation-upstream-pattern";

// The upstreams and sets of one vhost. A link without a resource stands for an upstream.
class VhostUpstreams {
 public:
  void add(const std::shared_ptr<const cluster::metadata::ParameterRecord>& parameter,
           runtime::FeatureLevel level) {
    auto value = parse_json(parameter->value);
    if (!value.ok()) return;
    if (parameter->component == kUpstreamSetComponent) {
      if (check_upstream_set(value.value()).ok()) sets_[parameter->name] = std::move(value).value();
    } else if (auto upstream = parse_upstream(value.value()); upstream.ok()) {
      FederationLink& link = upstreams_[parameter->name];
      link.parameter = parameter;
      link.upstream = std::move(upstream).value();
      apply_default_vhost(link.upstream, parameter->vhost, level);
    }
  }

  // Equal policies share one object, so each is resolved once.
  const std::vector<FederationLink>& chosen_by(const EffectivePolicy& policy) {
    const auto [found, is_new] = chosen_.try_emplace(&policy);
    if (is_new) found->second = choose(policy);
    return found->second;
  }

 private:
  std::vector<FederationLink> choose(const EffectivePolicy& policy) const {
    const std::string* name = policy.text(kUpstreamKey);
    const std::string* set = policy.text(kUpstreamSetKey);
    if (name == nullptr && set != nullptr && *set != "all") return members_of(*set);
    const std::string* text = policy.text(kUpstreamPatternKey);
    const auto pattern = runtime::Pattern::compile(text == nullptr || set != nullptr ? "" : *text);
    std::vector<FederationLink> chosen;
    for (const auto& [upstream, link] : upstreams_) {
      if (name != nullptr ? upstream == *name : pattern.ok() && pattern.value().matches(upstream)) {
        chosen.push_back(link);
      }
    }
    return chosen;
  }

  std::vector<FederationLink> members_of(const std::string& set) const {
    std::vector<FederationLink> members;
    const auto found = sets_.find(set);
    if (found == sets_.end()) return members;
    for (const Json& member : found->second) {
      const auto upstream = upstreams_.find(member["upstream"].get<std::string>());
      if (upstream == upstreams_.end()) continue;
      FederationLink& link = members.emplace_back(upstream->second);
      link.upstream = with_overrides(link.upstream, member);
      link.overrides = json_text(member);
    }
    return members;
  }

  std::map<std::string, FederationLink> upstreams_;
  std::map<std::string, Json> sets_;
  std::map<const EffectivePolicy*, std::vector<FederationLink>> chosen_;  // looked up only
};

// The queue of another broker's link would otherwise be federated in turn. A link fetches what
// consumers lack, which a stream cannot tell.
bool may_federate(const cluster::metadata::QueueRecord& queue) {
  return !queue.exclusive() && !queue.internal() && !queue.type().is_log &&
         !amqp::find_in_table(runtime::as_bytes(queue.arguments), "x-internal-purpose");
}

}  // namespace

std::string FederationLink::id() const {
  std::uint64_t hash = stable_hash(queue != nullptr ? "queue" : "exchange");
  for (const std::string* part : {&parameter->vhost, &parameter->name, &name, &upstream_name}) {
    hash = stable_hash(*part, hash);
  }
  return fmt::format("{:016x}", hash);
}

std::string FederationLink::version() const {
  std::string text =
      fmt::format("{} {} {}", parameter->run, queue != nullptr ? queue->qid.value : 0, overrides);
  // A default vhost depends on the feature level.
  for (const AmqpUri& uri : upstream.uris) text += " " + uri.vhost;
  return text;
}

std::string FederationLink::description() const {
  return fmt::format("Federation link of {} '{}' in vhost '{}' (upstream '{}')",
                     queue != nullptr ? "queue" : "exchange", name, parameter->vhost,
                     parameter->name);
}

BridgeOptions FederationLink::bridge_options() const {
  AmqpUri local;
  local.vhost = parameter->vhost;
  local.shown = "amqp://";
  // Bindings reach the upstream with a delay, so an exchange may get what it no longer routes.
  return {.name = description(),
          .sources = upstream.uris,
          .destinations = {local},
          .relay = {.ack_mode = upstream.ack_mode, .mandatory = queue != nullptr},
          .reconnect_delay_ms = upstream.reconnect_delay_ms};
}

std::optional<runtime::NodeId> FederationLink::owner() const {
  if (parameter->paused()) return std::nullopt;
  return queue != nullptr ? queue->home : parameter->owner;
}

bool asks_for_federation(const EffectivePolicy* policy) {
  return policy != nullptr &&
         (policy->text(kUpstreamKey) != nullptr || policy->text(kUpstreamSetKey) != nullptr ||
          policy->text(kUpstreamPatternKey) != nullptr);
}

std::vector<FederationLink> federation_links(const cluster::metadata::View& view) {
  std::map<std::string, VhostUpstreams> vhosts;
  view.for_each_parameter([&vhosts, &view](const auto& parameter) {
    if (parameter->component == kUpstreamComponent ||
        parameter->component == kUpstreamSetComponent) {
      vhosts[parameter->vhost].add(parameter, view.feature_level());
    }
  });
  std::vector<FederationLink> links;
  if (vhosts.empty()) return links;
  const auto add = [&](const auto& record, auto resource, std::string Upstream::*upstream_name) {
    const auto vhost = vhosts.find(record->vhost);
    if (vhost == vhosts.end() || !asks_for_federation(record->policy.get())) return;
    std::set<std::string> ids;  // a set may name the same link twice
    for (FederationLink link : vhost->second.chosen_by(*record->policy)) {
      link.*resource = record;
      link.name = record->name;
      link.upstream_name = link.upstream.*upstream_name;
      if (link.upstream_name.empty()) link.upstream_name = record->name;
      if (ids.insert(link.id()).second) links.push_back(std::move(link));
    }
  };
  for (const auto& [vhost, upstreams] : vhosts) {
    view.for_each_exchange(vhost, [&add](const auto& exchange) {
      if (exchange->name.empty() || exchange->internal) return;
      add(exchange, &FederationLink::exchange, &Upstream::exchange);
    });
  }
  view.for_each_queue([&add](const auto& queue) {
    if (may_federate(*queue)) add(queue, &FederationLink::queue, &Upstream::queue);
  });
  return links;
}

}  // namespace ringtail::broker
