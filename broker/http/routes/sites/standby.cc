// The role of a virtual host that is paired with one in another cluster.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/bridge/amqp_uri.h"
#include "broker/http/body.h"
#include "broker/http/listing.h"
#include "broker/http/queue_access.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/shard/broker_shard.h"
#include "broker/standby/operations.h"
#include "cluster/metadata/store.h"
#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker::http {

using cluster::metadata::Outcome;
using cluster::metadata::SiteRole;
using cluster::metadata::VhostRecord;
using cluster::metadata::View;

namespace {

constexpr int kRoleChangeAttempts = 8;

// Without their credentials and queries.
std::vector<std::string> shown_site_uris(std::string_view text) {
  std::vector<std::string> shown;
  for (const std::string_view one : standby::split_site_uris(text)) {
    if (const auto uri = parse_amqp_uri(one); uri.ok()) shown.push_back(uri.value().shown);
  }
  return shown;
}

Json standby_json(const VhostRecord& vhost, std::uint64_t now_ms) {
  const SiteRole& role = *vhost.role;
  const cluster::metadata::StandbyProgress& progress = role.progress;
  Json json = {{"vhost", vhost.name},
               {"state", cluster::metadata::name_of(role.state)},
               {"generation", role.generation},
               {"peer", role.peer},
               {"uris", shown_site_uris(role.uri)},
               {"complete_up_to_ms", nullptr},
               {"lag_ms", nullptr},
               {"queues", progress.queues},
               {"queues_behind", progress.queues_behind},
               {"exempt_count", progress.exempt_count},
               {"exempt", progress.exempt},
               {"not_covered", progress.not_covered},
               {"error", progress.error},
               {"halt", role.halt},
               {"replacing", role.replaces},
               {"switch_requested", !role.feeds() && role.switch_id != 0},
               {"switch_error", role.switch_error}};
  if (progress.complete_ms != 0) {
    json["complete_up_to_ms"] = progress.complete_ms;
    // The time is of the primary's clock, which may be ahead.
    json["lag_ms"] = now_ms - std::min(now_ms, progress.complete_ms);
  }
  return json;
}

std::vector<Json> standby_rows(Call& call, const std::optional<std::string>& only) {
  std::vector<std::shared_ptr<const VhostRecord>> vhosts;
  std::uint64_t now_ms = 0;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    now_ms = shard.shard().env().clock().wall_ms();
    shard.view().for_each_vhost([&](const auto& vhost) {
      if (vhost->role != nullptr && (!only || vhost->name == *only)) vhosts.push_back(vhost);
    });
  });
  std::vector<Json> rows;
  rows.reserve(vhosts.size());
  for (const auto& vhost : vhosts) rows.push_back(standby_json(*vhost, now_ms));
  return rows;
}

Response list_standbys(Call& call) {
  return list_response(call.request(), standby_rows(call, std::nullopt));
}

Response get_standby(Call& call) {
  std::vector<Json> rows = standby_rows(call, call.part(0));
  if (!rows.empty()) return object_response(call.request(), std::move(rows.front()));
  return failure(404, "not_found",
                 fmt::format("vhost '{}' is not paired with another site", call.part(0)));
}

using RoleOperation = std::function<standby::Operation(const View&, std::uint64_t random)>;

// The link changes the role too, so the operation is decided anew whenever that came first.
Response change_site_role(Call& call, const RoleOperation& operation, Response success) {
  for (int attempt = 0; attempt < kRoleChangeAttempts; ++attempt) {
    std::optional<standby::Operation> command;
    call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
      command.emplace(operation(shard.view(), shard.shard().env().rng().next()));
    });
    if (call.failed() || !command) break;
    if (!command->ok()) return bad_request(command->status().text());
    if (call.propose(command->value()).outcome == Outcome::kReplaced) return success;
  }
  return failure(503, "service_unavailable",
                 fmt::format("the role of vhost '{}' keeps changing; try again", call.part(0)));
}

// A fault never quotes the value, which has credentials.
std::string read_site_uris(Body& body) {
  allow_only(body, {"uris"});
  const Json* const uris = body.find("uris");
  const auto is_uri = [](const Json& one) {
    return one.is_string() && one.get_ref<const std::string&>().find(' ') == std::string::npos;
  };
  if (uris == nullptr || !uris->is_array() || uris->empty() ||
      !std::all_of(uris->begin(), uris->end(), is_uri)) {
    body.fail("uris must be a list of one or more AMQP URIs, with any space written as %20");
    return {};
  }
  return fmt::format("{}", fmt::join(uris->get<std::vector<std::string>>(), " "));
}

Response put_standby(Call& call) {
  Body body(call.request());
  const std::string uris = read_site_uris(body);
  if (!body.ok()) return body.fault();
  const std::string& vhost = call.part(0);
  const std::uint64_t vhost_max = call.config().vhost_max;
  call.add_audit_detail(fmt::format("connects to {}", fmt::join(shown_site_uris(uris), ", ")));
  const auto start = [&](const View& view, std::uint64_t random) -> standby::Operation {
    std::uint64_t vhosts = 0;
    view.for_each_vhost([&](const auto&) { ++vhosts; });
    if (!view.has_vhost(vhost) && vhost_max != 0 && vhosts >= vhost_max) {
      return runtime::Status(runtime::Code::kInvalid,
                             "cannot create vhost '" + vhost + "': vhost_limit_exceeded");
    }
    return standby::start_standby(view, vhost, uris, random);
  };
  return change_site_role(call, start, no_content());
}

Response post_standby_promotion(Call& call) {
  Body body(call.request());
  allow_only(body, {"force"});
  const bool force = body.boolean("force", false);
  if (!body.ok()) return body.fault();
  call.add_audit_detail(force ? "forced" : "planned");
  const auto promote = [&](const View& view, std::uint64_t random) {
    return force ? standby::force_promotion(view, call.part(0), random)
                 : standby::request_switch(view, call.part(0), random);
  };
  return change_site_role(call, promote, json_response({{"forced", force}}, 202));
}

Response post_standby_resumption(Call& call) {
  Body body(call.request());
  allow_only(body, {"replace"});
  const bool replace = body.boolean("replace", false);
  if (!body.ok()) return body.fault();
  if (replace) call.add_audit_detail("queues may be replaced");
  const auto resume = [&](const View& view, std::uint64_t /*random*/) {
    return standby::resume_standby(view, call.part(0), replace);
  };
  return change_site_role(call, resume, no_content());
}

Response delete_standby(Call& call) {
  const auto stop = [&](const View& view, std::uint64_t /*random*/) {
    return standby::stop_standby(view, call.part(0));
  };
  return change_site_role(call, stop, no_content());
}

}  // namespace

void add_standby_routes(Router& router) {
  constexpr Access kAdmin = Access::kAdministrator;
  router.add({"GET", "/api/standby", Access::kMonitoring, list_standbys,
              own_route("Lists the virtual hosts that are paired with another site")});
  router.add({"GET", "/api/standby/{vhost}", Access::kMonitoring, get_standby,
              own_route("Shows a virtual host's role, and how far its standby is",
                        "`complete_up_to_ms` and `lag_ms` are null until the standby has caught "
                        "up once. 404 if the virtual host is not paired.")});
  router.add({"PUT", "/api/standby/{vhost}", kAdmin, put_standby,
              own_route("Makes a new or empty virtual host the standby of another cluster's",
                        "Body: `uris`, a list of AMQP URIs with an administrator's login. For a "
                        "virtual host that has URIs, it only replaces them.")});
  router.add({"POST", "/api/standby/{vhost}/promote", kAdmin, post_standby_promotion,
              own_route("Makes the standby the primary",
                        "Body: `force`, to do so without the other site. Returns 202; poll "
                        "`state`, `switch_requested` and `switch_error` for the outcome.")});
  router.add({"POST", "/api/standby/{vhost}/resume", kAdmin, post_standby_resumption,
              own_route("Lets a halted or superseded site follow the primary again",
                        "Body: `replace`, to allow deleting this site's queues.")});
  router.add({"DELETE", "/api/standby/{vhost}", kAdmin, delete_standby,
              own_route("Ends the pairing, at the primary", "The standby keeps its data.")});
}

}  // namespace ringtail::broker::http
