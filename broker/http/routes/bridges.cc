#include "broker/http/routes/bridges.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "broker/definitions/bridge_parameters.h"
#include "broker/federation/federation_plan.h"
#include "broker/http/listing.h"
#include "broker/http/routes/stored_logins.h"
#include "broker/http/views/cluster_listing.h"
#include "broker/shard/bridge_runner.h"
#include "broker/shard/broker_shard.h"
#include "broker/shovel/shovel_definition.h"

namespace ringtail::broker::http {

namespace {

using cluster::metadata::ParameterRecord;

// A row for each bridge that the metadata defines, in the order shown, with its runner's key.
using BridgeRows = std::vector<std::pair<std::string, Json>>;
using AddStatus = void (*)(const BridgeStatus&, Json&);

Response invalid_bridge(const std::string& why) {
  return bad_request("Validation failed\n\n" + why + "\n");
}

Json owner_name(const cluster::metadata::View& view, std::optional<runtime::NodeId> owner) {
  const auto node = owner ? view.node(*owner) : nullptr;
  return node == nullptr ? Json() : Json(node->name);
}

// The state of a bridge that no node runs. Those of a standby wait for its promotion.
const char* idle_bridge_state(const cluster::metadata::View& view, const ParameterRecord& bridge) {
  const auto vhost = view.vhost(bridge.vhost);
  const bool waits = vhost != nullptr && vhost->mode() != cluster::metadata::VhostMode::kServing;
  return waits || bridge.paused() ? "paused" : "starting";
}

void add_counts(const BridgeStatus& status, Json& row) {
  row["timestamp"] = fmt::format("{:%Y-%m-%d %H:%M:%S}",
                                 fmt::gmtime(static_cast<std::time_t>(status.since_ms / 1000)));
  row["instance"] = fmt::format("{:016x}", status.instance);
  row["resumed"] = status.resumed;
  row["forwarded"] = status.counts.forwarded;
  row["redelivered"] = status.counts.redelivered;
  row["pending"] = status.pending;
  row["blocked_status"] = status.blocked ? "blocked" : "running";
}

const char* bridge_state_name(BridgeStatus::State state, const char* terminated) {
  if (state == BridgeStatus::State::kTerminated) return terminated;
  return state == BridgeStatus::State::kRunning ? "running" : "starting";
}

void add_shovel_status(const BridgeStatus& status, Json& row) {
  row["state"] = bridge_state_name(status.state, "terminated");
  if (!status.reason.empty()) row["reason"] = status.reason;
  row["src_uri"] = status.source_uri;
  row["dest_uri"] = status.destination_uri;
  row["src_protocol"] = row["dest_protocol"] = "amqp091";
}

void add_link_status(const BridgeStatus& status, Json& row) {
  row["status"] = bridge_state_name(status.state, "error");
  if (!status.reason.empty()) row["error"] = status.reason;
  row["uri"] = status.source_uri;
}

// Each node knows the state of the bridges that it owns, and answers a peer with those rows alone.
// Only a node itself knows its static shovels, so `with_static` adds those of the other nodes.
std::vector<Json> with_states(Call& call, BridgeRows rows, AddStatus add_status,
                              bool with_static = false) {
  const Json self = call.config().node_name;
  call.on_every_shard([&](BrokerShard& shard) {
    for (auto& [key, row] : rows) {
      const Bridge* bridge = row["node"] == self ? shard.bridges().find(key) : nullptr;
      if (bridge == nullptr) continue;
      const BridgeStatus status = bridge->status();
      add_counts(status, row);
      add_status(status, row);
      bridge->describe(row);
    }
  });
  const auto identity = [](const Json& row) {
    return json_text(
        Json::array({row.value("vhost", ""), row.value("name", ""), row.value("id", "")}));
  };
  std::map<std::string, Json> of_others;
  std::vector<Json> static_of_others;
  const bool asks = with_static || !rows.empty();
  for (Call::Share& share : asks ? call.ask_others() : std::vector<Call::Share>()) {
    if (share.json.is_object()) share.json = Json::array({share.json});
    for (Json& row : share.json) {
      if (!row.is_object()) continue;
      if (row.value("type", "") == "static") {
        static_of_others.push_back(std::move(row));
      } else if (row.contains("instance")) {
        of_others[identity(row)] = row;
      }
    }
  }
  std::vector<Json> result;
  for (auto& [key, row] : rows) {
    const auto other = of_others.find(identity(row));
    if (other != of_others.end() && other->second["node"] == row["node"]) row = other->second;
    if (!call.for_peer() || row["node"] == self) result.push_back(std::move(row));
  }
  result.insert(result.end(), static_of_others.begin(), static_of_others.end());
  return result;
}

// Null: any.
std::vector<Json> shovel_rows(Call& call, const std::string* vhost, const std::string* name) {
  BridgeRows rows;
  call.read([&](const cluster::metadata::View& view) {
    view.for_each_parameter([&](const auto& one) {
      if (one->component != kShovelComponent || (vhost != nullptr && one->vhost != *vhost) ||
          (name != nullptr && one->name != *name)) {
        return;
      }
      // A peer uses only the rows that it has listed itself.
      if (!call.for_peer() && !call.may_enter(view, one->vhost)) return;
      rows.emplace_back(BridgeRunner::shovel_key(one->vhost, one->name),
                        Json{{"name", one->name},
                             {"vhost", one->vhost},
                             {"type", "dynamic"},
                             {"node", owner_name(view, one->owner)},
                             {"state", idle_bridge_state(view, *one)}});
    });
  });
  const bool with_static = vhost == nullptr;  // they belong to no vhost
  for (const runtime::StaticShovelConfig& shovel : call.config().static_shovels) {
    if (!with_static) break;
    rows.emplace_back(BridgeRunner::static_shovel_key(shovel.name),
                      Json{{"name", shovel.name},
                           {"type", "static"},
                           {"node", call.config().node_name},
                           {"state", "starting"}});
  }
  return with_states(call, std::move(rows), add_shovel_status, with_static);
}

std::vector<Json> link_rows(Call& call, const std::string* vhost, bool only_down) {
  BridgeRows rows;
  call.read([&](const cluster::metadata::View& view) {
    for (const FederationLink& link : federation_links(view)) {
      if (vhost != nullptr && link.parameter->vhost != *vhost) continue;
      if (!call.for_peer() && !call.may_see(view, link.parameter->vhost)) continue;
      const std::string type = link.queue != nullptr ? "queue" : "exchange";
      rows.emplace_back(link.id(), Json{{"id", link.id()},
                                        {"type", type},
                                        {type, link.name},
                                        {"upstream_" + type, link.upstream_name},
                                        {"vhost", link.parameter->vhost},
                                        {"upstream", link.parameter->name},
                                        {"uri", link.upstream.uris.front().shown},
                                        {"node", owner_name(view, link.owner())},
                                        {"status", idle_bridge_state(view, *link.parameter)}});
    }
  });
  std::vector<Json> result = with_states(call, std::move(rows), add_link_status);
  if (only_down) std::erase_if(result, [](const Json& row) { return row["status"] != "error"; });
  return result;
}

bool vhost_is_known(Call& call) {
  bool known = false;
  call.read([&](const cluster::metadata::View& view) { known = view.has_vhost(call.part(0)); });
  return known;
}

Response list_shovels(Call& call) {
  return list_response(call.request(), shovel_rows(call, nullptr, nullptr));
}

Response shovels_of_vhost(Call& call) {
  if (!vhost_is_known(call)) return not_found();
  return list_response(call.request(), shovel_rows(call, &call.part(0), nullptr));
}

// Only this node's static shovels are known here, and only monitors may learn their names.
Response no_dynamic_shovel(Call& call) {
  const std::string& name = call.part(1);
  const auto& shovels = call.config().static_shovels;
  const auto has_name = [&name](const auto& shovel) { return shovel.name == name; };
  if (!call.is_monitor() || std::none_of(shovels.begin(), shovels.end(), has_name)) {
    return not_found();
  }
  return failure(404, "Object Not Found",
                 fmt::format("Shovel '{}' is static, and only GET /api/shovels lists it. To change "
                             "or restart it, edit advanced.config on {} and restart that node",
                             name, call.config().node_name));
}

Response get_shovel(Call& call) {
  const std::vector<Json> rows = shovel_rows(call, &call.part(0), &call.part(1));
  return rows.empty() ? no_dynamic_shovel(call) : object_response(call.request(), rows.front());
}

template <bool kOnlyDown>
Response list_links(Call& call) {
  return list_response(call.request(), link_rows(call, nullptr, kOnlyDown));
}

template <bool kOnlyDown>
Response links_of_vhost(Call& call) {
  if (!vhost_is_known(call)) return not_found();
  return list_response(call.request(), link_rows(call, &call.part(0), kOnlyDown));
}

// The node in the path is ignored, because the link may have moved since it was listed.
Response restart_link(Call& call) {
  if (!call.is_monitor()) return not_authorised("Not monitor user");
  bool defined = false;
  call.read([&](const cluster::metadata::View& view) {
    for (const FederationLink& link : federation_links(view)) {
      defined = defined || (link.parameter->vhost == call.part(0) && link.id() == call.part(1));
    }
  });
  if (!defined) return not_found();
  bool restarted = false;
  call.on_every_shard(
      [&](BrokerShard& shard) { restarted |= shard.bridges().restart(call.part(1)); });
  return restarted ? no_content() : answer_from_elsewhere(call);
}

enum class BridgeAction : std::uint8_t { kStart, kPause, kRestart, kDelete };

Response control_bridge(Call& call, std::string_view component, BridgeAction action) {
  std::shared_ptr<const ParameterRecord> current;
  std::uint64_t run = 0;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    if (action == BridgeAction::kRestart && !call.may_enter(shard.view(), call.part(0))) return;
    current = find_parameter(shard.view(), component, call.part(0), call.part(1));
    run = new_run(shard.shard().env().rng());
  });
  if (current == nullptr)
    return component == kShovelComponent ? no_dynamic_shovel(call) : not_found();
  if (action == BridgeAction::kDelete) {
    call.propose(
        cluster::metadata::DeleteParameter{current->component, current->vhost, current->name});
    return no_content();
  }
  if (action == (current->paused() ? BridgeAction::kPause : BridgeAction::kStart))
    return no_content();
  if (current->paused()) {
    if (auto refusal = refuse_bridge(call, *current)) return *refusal;
  }
  const auto result = call.propose(
      cluster::metadata::ChangeLink{current->component, current->vhost, current->name, current->run,
                                    action == BridgeAction::kPause ? 0 : run});
  if (result.outcome != cluster::metadata::Outcome::kUnchanged) return no_content();
  return bad_request(fmt::format("'{}' was changed meanwhile: try again", current->name));
}

template <BridgeAction kAction>
Response control_shovel(Call& call) {
  // RabbitMQ gives these two routes to monitors alone.
  constexpr bool kNeedsMonitor =
      kAction == BridgeAction::kRestart || kAction == BridgeAction::kDelete;
  if (kNeedsMonitor && !call.is_monitor()) return not_authorised("Not monitor user");
  return control_bridge(call, kShovelComponent, kAction);
}

template <BridgeAction kAction>
Response control_upstream(Call& call) {
  return control_bridge(call, kUpstreamComponent, kAction);
}

}  // namespace

std::optional<Response> refuse_bridge(Call& call, const ParameterRecord& parameter,
                                      std::string* warning) {
  runtime::FeatureLevel level = runtime::kBaseLevel;
  call.read([&level](const cluster::metadata::View& view) { level = view.feature_level(); });
  const auto uris = check_bridge_parameter(parameter, level);
  if (!uris.ok()) return invalid_bridge(uris.status().text());
  if (warning != nullptr) *warning = ignored_parameters_warning(uris.value());
  std::string fault;
  call.read([&](const cluster::metadata::View& view) {
    if (is_bridge_component(parameter.component)) fault = check_bridge_level(view).text();
    for (const AmqpUri& uri : uris.value()) {
      if (fault.empty()) fault = uri_fault(call, view, uri);
    }
  });
  if (fault.empty()) return std::nullopt;
  return invalid_bridge(fault);
}

std::string missing_upstream(Call& call, const cluster::metadata::PolicyRecord& policy) {
  // The policy keys have the names of the components.
  for (const std::string_view component : {kUpstreamComponent, kUpstreamSetComponent}) {
    const auto found = policy.definition.find(component);
    if (found == policy.definition.end()) continue;
    const auto* const name = std::get_if<std::string>(&found->second);
    if (name == nullptr) continue;
    bool exists = component == kUpstreamSetComponent && *name == "all";
    call.read([&](const cluster::metadata::View& view) {
      view.for_each_parameter([&](const auto& one) {
        exists |= one->component == component && one->vhost == policy.vhost && one->name == *name;
      });
    });
    if (exists) return {};
    return fmt::format("{} '{}' does not exist in vhost '{}': nothing is federated until it does",
                       component, *name, policy.vhost);
  }
  return {};
}

void add_bridge_routes(Router& router) {
  constexpr Access kMonitor = Access::kMonitoring;
  constexpr Access kMaker = Access::kPolicymaker;
  const std::string shovel = "/api/shovels/vhost/{vhost}/{name}";
  const std::string upstream = "/api/federation-upstreams/{vhost}/{name}";
  router.add({"GET", "/api/shovels", kMonitor, list_shovels,
              rabbit_route("Lists the shovels in the user's virtual hosts")});
  router.add({"GET", "/api/shovels/{vhost}", kMonitor, shovels_of_vhost,
              rabbit_route("Lists the shovels of a virtual host")});
  router.add({"GET", shovel, kMonitor, get_shovel, rabbit_route("Shows a shovel's status")});
  router.add({"DELETE", shovel, kMaker, control_shovel<BridgeAction::kDelete>,
              rabbit_route("Deletes a shovel", "Also needs the tag `monitoring`.")});
  router.add({"DELETE", shovel + "/restart", kMaker, control_shovel<BridgeAction::kRestart>,
              rabbit_route("Reconnects a shovel", "Also needs the tag `monitoring`.")});
  router.add({"POST", shovel + "/start", kMaker, control_shovel<BridgeAction::kStart>,
              own_route("Starts a paused shovel")});
  router.add({"POST", shovel + "/pause", kMaker, control_shovel<BridgeAction::kPause>,
              own_route("Stops a shovel and keeps its definition")});
  router.add({"POST", upstream + "/start", kMaker, control_upstream<BridgeAction::kStart>,
              own_route("Starts a paused upstream")});
  router.add({"POST", upstream + "/pause", kMaker, control_upstream<BridgeAction::kPause>,
              own_route("Stops the links of an upstream and keeps its queues")});
  router.add({"GET", "/api/federation-links", kMonitor, list_links<false>,
              rabbit_route("Lists the federation links in the user's virtual hosts")});
  router.add({"GET", "/api/federation-links/state/down", kMonitor, list_links<true>,
              rabbit_route("Lists the links that are down")});
  router.add({"GET", "/api/federation-links/{vhost}", kMonitor, links_of_vhost<false>,
              rabbit_route("Lists the links of a virtual host")});
  router.add({"GET", "/api/federation-links/{vhost}/state/down", kMonitor, links_of_vhost<true>,
              rabbit_route("Lists a virtual host's links that are down")});
  router.add({"DELETE", "/api/federation-links/vhost/{vhost}/{id}/{node}/restart", kMaker,
              restart_link, rabbit_route("Reconnects a link", "Also needs the tag `monitoring`.")});
}

}  // namespace ringtail::broker::http
