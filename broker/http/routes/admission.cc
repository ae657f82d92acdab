// Whether a node takes new clients, and who has tried to log in.
#include "broker/auth/login_attempts.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/node_description.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/listener.h"

namespace ringtail::broker::http {

namespace {

Response suspend_listeners(Call& call) {
  call.on_shard(runtime::ShardId{0}, [](BrokerShard& shard) {
    if (shard.listener() != nullptr) shard.listener()->suspend();
  });
  return no_content();
}

Response resume_listeners(Call& call) {
  runtime::Status status;
  call.on_shard(runtime::ShardId{0}, [&status](BrokerShard& shard) {
    if (shard.listener() != nullptr) status = shard.listener()->resume();
  });
  return status.ok() ? no_content() : bad_request(status.text());
}

// Until the node restarts, when it reads the file of enabled plug-ins again.
Response set_plugins(Call& call) {
  const runtime::Result<Json> body = parse_client_json(call.request().body);
  const auto is_text = [](const Json& name) { return name.is_string(); };
  if (!body.ok() || !body.value().is_array() ||
      !std::all_of(body.value().begin(), body.value().end(), is_text)) {
    return bad_request("the body must be a JSON array of plug-in names");
  }
  runtime::Status status;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    if (shard.listener() != nullptr)
      status = shard.listener()->set_plugins(body.value().get<runtime::PluginNames>());
  });
  return status.ok() ? json_response(listeners_json(call)) : bad_request(status.text());
}

// The answer of the node that the path names, if that is not this one.
std::optional<Response> answer_of_named_node(Call& call) {
  const std::string& name = call.part(0);
  if (name == call.config().node_name) return std::nullopt;
  if (ClusterNodes(call).named(name) == nullptr) return not_found();
  const auto share = call.ask_node(name);
  if (!share) return failure(503, "node", "node " + name + " does not answer");
  return share->json.is_null() ? no_content() : json_response(share->json, share->status);
}

Json attempts_json(Json row, std::size_t protocol, const LoginAttempts::Counts& counts) {
  row["protocol"] = runtime::kProtocolLabels.at(protocol);
  row["auth_attempts"] = counts.succeeded + counts.failed;
  row["auth_attempts_failed"] = counts.failed;
  row["auth_attempts_succeeded"] = counts.succeeded;
  return row;
}

Response get_attempts(Call& call) {
  if (auto answer = answer_of_named_node(call)) return *answer;
  Json rows = Json::array();
  for (std::size_t protocol = 0; protocol < runtime::kProtocols; ++protocol) {
    LoginAttempts::Counts total;
    call.on_every_shard(
        [&](BrokerShard& shard) { total.add(shard.login_attempts().at(protocol).total); });
    if (total.succeeded + total.failed > 0) rows.push_back(attempts_json({}, protocol, total));
  }
  return json_response(rows);
}

Response get_attempts_by_source(Call& call) {
  if (auto answer = answer_of_named_node(call)) return *answer;
  Json rows = Json::array();
  for (std::size_t protocol = 0; protocol < runtime::kProtocols; ++protocol) {
    std::map<LoginAttempts::Source, LoginAttempts::Counts> sources;
    call.on_every_shard([&](BrokerShard& shard) {
      for (const auto& [source, counts] : shard.login_attempts().at(protocol).sources)
        sources[source].add(counts);
    });
    for (const auto& [source, counts] : sources) {
      rows.push_back(attempts_json({{"remote_address", source.first}, {"username", source.second}},
                                   protocol, counts));
    }
  }
  return json_response(rows);
}

Response reset_attempts(Call& call) {
  if (auto answer = answer_of_named_node(call)) return *answer;
  call.on_every_shard([](BrokerShard& shard) {
    for (LoginAttempts& attempts : shard.login_attempts()) {
      attempts.total = {};
      attempts.sources.clear();
    }
  });
  return no_content();
}

Response track_sources(Call& call) {
  const bool on = call.request().method == "PUT";
  call.on_every_shard([on](BrokerShard& shard) {
    for (LoginAttempts& attempts : shard.login_attempts()) attempts.tracks_sources = on;
  });
  return no_content();
}

}  // namespace

void add_admission_routes(Router& router) {
  constexpr Access kAdmin = Access::kAdministrator;
  router.add({"POST", "/api/app/listeners/suspend", kAdmin, suspend_listeners,
              own_route("Closes the client listeners of all protocols")});
  router.add({"POST", "/api/app/listeners/resume", kAdmin, resume_listeners,
              own_route("Opens the client listeners again")});
  router.add({"PUT", "/api/app/plugins", kAdmin, set_plugins,
              own_route("Opens and closes the plug-ins' default listeners until the next start",
                        "Body: an array of the enabled plug-ins' names. Returns all listeners.")});
  router.add({"GET", "/api/auth/attempts/{node}", Access::kMonitoring, get_attempts,
              rabbit_route("Counts the logins of a node's messaging clients")});
  router.add({"GET", "/api/auth/attempts/{node}/source", Access::kMonitoring,
              get_attempts_by_source, rabbit_route("Counts those logins by address and user")});
  router.add({"DELETE", "/api/auth/attempts/{node}", kAdmin, reset_attempts,
              rabbit_route("Resets a node's login counts")});
  router.add({"DELETE", "/api/auth/attempts/{node}/source", kAdmin, reset_attempts,
              rabbit_route("Resets a node's login counts")});
  router.add({"PUT", "/api/app/login-sources", kAdmin, track_sources,
              own_route("Enables login counts by address and user")});
  router.add({"DELETE", "/api/app/login-sources", kAdmin, track_sources,
              own_route("Disables login counts by address and user")});
}

}  // namespace ringtail::broker::http
