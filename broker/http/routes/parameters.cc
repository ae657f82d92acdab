// Runtime parameters: of vhosts, global ones, and the cluster's name, which is one of those.
#include "broker/definitions/bridge_parameters.h"
#include "broker/definitions/definitions_checks.h"
#include "broker/http/body.h"
#include "broker/http/declaring.h"
#include "broker/http/listing.h"
#include "broker/http/router.h"
#include "broker/http/routes/bridges.h"
#include "broker/http/routes/routes.h"
#include "broker/http/routes/stored_logins.h"
#include "broker/http/views/shapes.h"
#include "broker/shard/broker_shard.h"
#include "broker/topology/cluster_name.h"

namespace ringtail::broker::http {

using cluster::metadata::DeleteParameter;
using cluster::metadata::Outcome;
using cluster::metadata::ParameterRecord;
using cluster::metadata::PutParameter;
using cluster::metadata::View;

namespace {

// RabbitMQ keeps the limits of a vhost as its one parameter of this component.
constexpr char kLimitsComponent[] = "vhost-limits";

bool is_global(const ParameterRecord& parameter) { return parameter.component.empty(); }

template <typename Wanted>
std::vector<Json> rows_of(Call& call, Wanted wanted) {
  std::vector<Json> rows;
  call.read([&](const View& view) {
    view.for_each_parameter([&](const auto& parameter) {
      // Not for monitors as such: URIs of shovels have passwords.
      const bool may = call.is_administrator() || call.may_enter(view, parameter->vhost);
      if (is_global(*parameter) || !may) return;
      if (!wanted(*parameter)) return;
      rows.push_back(parameter_json(*parameter));
      hide_stored_logins(call, view, *parameter, rows.back()["value"]);
      if (is_bridge_component(parameter->component) && parameter->paused()) {
        rows.back()["paused"] = true;
      }
    });
    view.for_each_vhost([&](const auto& vhost) {
      const Json limits = vhost_limits_json(vhost->limits);
      if (limits.empty() || !call.may_see(view, vhost->name)) return;
      const ParameterRecord parameter{kLimitsComponent, vhost->name, "limits", json_text(limits)};
      if (wanted(parameter)) rows.push_back(parameter_json(parameter));
    });
  });
  return rows;
}

// Parts: component, vhost, name. The vhost is not the first, so the routes look after it.
std::optional<Response> refuse_vhost(Call& call) {
  bool exists = false;
  bool may = false;
  call.read([&](const View& view) {
    exists = view.has_vhost(call.part(1));
    may = call.may_enter(view, call.part(1)) || call.is_administrator();
  });
  if (!exists) return not_found();
  if (!may) return not_authorised("User not authorised to access virtual host");
  return std::nullopt;
}

Response refuse_maker() { return not_authorised("User not authorised to access object"); }

Response list_parameters(Call& call) {
  if (!call.is_policymaker()) return refuse_maker();
  return list_response(call.request(), rows_of(call, [](const auto&) { return true; }));
}

Response parameters_of_component(Call& call) {
  if (!call.is_policymaker()) return refuse_maker();
  return list_response(call.request(), rows_of(call, [&](const ParameterRecord& one) {
                         return one.component == call.part(0);
                       }));
}

Response parameters_of_vhost(Call& call) {
  if (!call.is_policymaker()) return refuse_maker();
  if (auto refused = refuse_vhost(call)) return *refused;
  return list_response(call.request(), rows_of(call, [&](const ParameterRecord& one) {
                         return one.component == call.part(0) && one.vhost == call.part(1);
                       }));
}

Response get_parameter(Call& call) {
  if (!call.is_policymaker()) return refuse_maker();
  if (auto refused = refuse_vhost(call)) return *refused;
  const std::vector<Json> rows = rows_of(call, [&](const ParameterRecord& one) {
    return one.component == call.part(0) && one.vhost == call.part(1) && one.name == call.part(2);
  });
  return rows.empty() ? not_found() : object_response(call.request(), rows.front());
}

// `federation` has had no effect since RabbitMQ 3.3, but old deployment scripts still set it.
bool known_component(std::string_view component) {
  return component == "shovel" || component == "federation-upstream" ||
         component == "federation-upstream-set" || component == "federation";
}

// In the place of all that the vhost has. Whom they limit may not change them.
Response set_limits_parameter(Call& call, const Json& value) {
  if (!call.is_administrator()) return not_authorised("Not administrator user");
  if (call.part(2) != "limits") return not_found();
  cluster::metadata::VhostLimits limits;
  for (const auto& [name, limit] : value.items()) {
    auto* const field = name == "max-connections"  ? &limits.max_connections
                        : name == "max-queues"     ? &limits.max_queues
                        : name == "max-disk-bytes" ? &limits.max_disk_bytes
                                                   : nullptr;
    if (field == nullptr || !limit.is_number_integer()) {
      return bad_request(
          "Validation failed\n\nlimits are max-connections, max-queues and max-disk-bytes, with "
          "whole numbers, not " +
          json_text(value) + "\n");
    }
    *field = limit.get<std::uint64_t>();
  }
  std::optional<std::string> fault;
  call.read([&](const auto& view) { fault = fault_of_vhost_limits(limits, view.feature_level()); });
  if (fault) return bad_request(*fault);
  call.propose(cluster::metadata::SetVhostLimits{call.part(1), limits});
  return no_content();
}

Response put_parameter(Call& call) {
  if (!call.is_policymaker()) return refuse_maker();
  if (auto refused = refuse_vhost(call)) return *refused;
  Body body(call.request());
  body.require({"value"});
  if (!body.ok()) return body.fault();
  if (call.part(0) == kLimitsComponent) return set_limits_parameter(call, *body.find("value"));
  if (!known_component(call.part(0))) {
    return bad_request("Validation failed\n\ncomponent " + call.part(0) + " not found\n");
  }
  ParameterRecord record{call.part(0), call.part(1), call.part(2), json_text(*body.find("value"))};
  std::string warning;
  if (auto refused = refuse_bridge(call, record, &warning)) return *refused;
  if (auto refused = refusal_of_size(call, record)) return *refused;
  if (is_bridge_component(record.component)) {
    call.on_shard(runtime::ShardId{0}, [&record](BrokerShard& shard) {
      start_bridge_parameter(shard.view(), shard.shard().env().rng(), record);
    });
  }
  const auto result = call.propose(PutParameter{std::move(record)});
  Response response = result.outcome == Outcome::kDone ? created() : no_content();
  if (!warning.empty()) add_warning(response, warning);
  return response;
}

Response delete_parameter(Call& call) {
  if (!call.is_policymaker()) return refuse_maker();
  if (auto refused = refuse_vhost(call)) return *refused;
  if (call.part(0) == kLimitsComponent) return set_limits_parameter(call, Json::object());
  const auto result = call.propose(DeleteParameter{call.part(0), call.part(1), call.part(2)});
  return result.outcome == Outcome::kDone ? no_content() : not_found();
}

// --- global ---

std::vector<Json> global_rows(Call& call, const std::string* name) {
  std::vector<Json> rows;
  call.read([&](const View& view) {
    view.for_each_parameter([&](const auto& parameter) {
      if (!is_global(*parameter) || (name != nullptr && parameter->name != *name)) return;
      rows.push_back(global_parameter_json(*parameter));
      hide_stored_logins(call, view, *parameter, rows.back()["value"]);
    });
  });
  // Not stored, unless an import has brought one.
  const std::string id = "internal_cluster_id";
  const bool stored =
      std::any_of(rows.begin(), rows.end(), [&](const Json& row) { return row["name"] == id; });
  if (!stored && (name == nullptr || *name == id) && !call.facts().cluster_id.empty()) {
    rows.push_back({{"name", id}, {"value", call.facts().cluster_id}});
  }
  return rows;
}

Response list_global(Call& call) {
  if (!call.is_policymaker()) return refuse_maker();
  return list_response(call.request(), global_rows(call, nullptr));
}

Response get_global(Call& call) {
  if (!call.is_policymaker()) return refuse_maker();
  const std::vector<Json> rows = global_rows(call, &call.part(0));
  return rows.empty() ? not_found() : object_response(call.request(), rows.front());
}

Response put_global(Call& call) {
  Body body(call.request());
  body.require({"value"});
  if (!body.ok()) return body.fault();
  ParameterRecord record{"", "", call.part(0), json_text(*body.find("value"))};
  if (auto refused = refusal_of_size(call, record)) return *refused;
  const auto result = call.propose(PutParameter{std::move(record)});
  return result.outcome == Outcome::kDone ? created() : no_content();
}

Response delete_global(Call& call) {
  const auto result = call.propose(DeleteParameter{"", "", call.part(0)});
  return result.outcome == Outcome::kDone ? no_content() : not_found();
}

Response get_cluster_name(Call& call) {
  return object_response(call.request(), {{"name", cluster_name(call)}});
}

Response put_cluster_name(Call& call) {
  Body body(call.request());
  body.require({"name"});
  const std::string name = body.text("name", "");
  if (!body.ok()) return body.fault();
  call.propose(PutParameter{ParameterRecord{"", "", kClusterNameParameter, json_text(Json(name))}});
  return no_content();
}

}  // namespace

std::string cluster_name(Call& call) {
  std::string name;
  call.read([&](const View& view) { name = broker::cluster_name(view, call.config()); });
  return name;
}

void add_parameter_routes(Router& router) {
  constexpr Access kAny = Access::kManagement;
  router.add({"GET", "/api/parameters", kAny, list_parameters,
              rabbit_route("Lists runtime parameters",
                           "All routes below `/api/parameters` need the tag `policymaker`, and may "
                           "[hide passwords](../operate/access.md#stored-passwords).")});
  router.add({"GET", "/api/parameters/{component}", kAny, parameters_of_component,
              rabbit_route("Lists the parameters of a component")});
  router.add({"GET", "/api/parameters/{component}/{vhost}", kAny, parameters_of_vhost,
              rabbit_route("Lists a component's parameters in a virtual host")});
  router.add({"GET", "/api/parameters/{component}/{vhost}/{name}", kAny, get_parameter,
              rabbit_route("Shows a parameter")});
  router.add(
      {"PUT", "/api/parameters/{component}/{vhost}/{name}", kAny, put_parameter,
       rabbit_route("Sets a parameter", "Only an administrator may change `vhost-limits`.")});
  router.add(
      {"DELETE", "/api/parameters/{component}/{vhost}/{name}", kAny, delete_parameter,
       rabbit_route("Deletes a parameter", "Only an administrator may change `vhost-limits`.")});
  add_bridge_routes(router);
  router.add({"GET", "/api/global-parameters", kAny, list_global,
              rabbit_route("Lists global parameters", "Needs the tag `policymaker`.")});
  router.add({"GET", "/api/global-parameters/{name}", kAny, get_global,
              rabbit_route("Shows a global parameter", "Needs the tag `policymaker`.")});
  router.add({"PUT", "/api/global-parameters/{name}", Access::kAdministrator, put_global,
              rabbit_route("Sets a global parameter")});
  router.add({"DELETE", "/api/global-parameters/{name}", Access::kAdministrator, delete_global,
              rabbit_route("Deletes a global parameter")});
  router.add({"GET", "/api/cluster-name", kAny, get_cluster_name,
              rabbit_route("Shows the cluster's name")});
  router.add({"PUT", "/api/cluster-name", Access::kAdministrator, put_cluster_name,
              rabbit_route("Sets the cluster's name")});
}

}  // namespace ringtail::broker::http
