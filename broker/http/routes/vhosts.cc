// Virtual hosts, and the limits of vhosts and users.
#include <map>

#include "broker/definitions/definitions_checks.h"
#include "broker/definitions/definitions_item.h"
#include "broker/definitions/vhost_defaults.h"
#include "broker/http/body.h"
#include "broker/http/listing.h"
#include "broker/http/losses.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/cluster_listing.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/connection_rows.h"
#include "broker/http/views/node_description.h"
#include "broker/http/views/queue_rows.h"
#include "broker/http/views/shapes.h"
#include "broker/session/connection/client_connection.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

using cluster::metadata::DeleteVhost;
using cluster::metadata::Outcome;
using cluster::metadata::PermissionRecord;
using cluster::metadata::PutPermission;
using cluster::metadata::PutVhost;
using cluster::metadata::QueueRecord;
using cluster::metadata::SetUserLimits;
using cluster::metadata::SetVhostLimits;
using cluster::metadata::UserLimits;
using cluster::metadata::UserRecord;
using cluster::metadata::VhostLimits;
using cluster::metadata::VhostRecord;
using cluster::metadata::View;

namespace {

using VhostPtr = std::shared_ptr<const VhostRecord>;

// A vhost runs wherever a node does.
Json cluster_state(Call& call) {
  Json state = Json::object();
  const ClusterNodes nodes(call);
  for (const ClusterNode& node : nodes.all()) {
    if (!node.witness) state[node.name] = node.running ? "running" : "nodedown";
  }
  return state;
}

Json vhost_json(const Call& call, const VhostRecord& vhost, const Json& figures,
                const Json& state) {
  const std::string type =
      vhost.default_queue_type.empty() ? "undefined" : vhost.default_queue_type;
  Json metadata = {{"description", vhost.description}, {"tags", vhost.tags}};
  metadata["default_queue_type"] =
      vhost.default_queue_type.empty() ? node_default_queue_type(call) : type;
  if (vhost.protected_from_deletion) metadata["protected_from_deletion"] = true;
  Json json = {{"name", vhost.name},    {"description", vhost.description},
               {"tags", vhost.tags},    {"default_queue_type", type},
               {"metadata", metadata},  {"tracing", vhost.tracing},
               {"cluster_state", state}};
  json["protected_from_deletion"] = vhost.protected_from_deletion;
  if (figures.is_object()) json.update(figures);
  return json;
}

// This node's part of a vhost.
struct VhostShare {
  QueueTotals in_queues;
  VhostTraffic traffic;
  VhostTraffic::PerSecond rates{};
};

Json share_json(const VhostShare& share) {
  Json json = Json::object();
  put_depth(json, share.in_queues);
  Json stats = message_stats_json(share.in_queues);
  const auto put = [&](Json& object, const char* name, std::size_t at) {
    put_count(object, name, share.traffic.totals[at], share.rates[at]);
  };
  std::size_t event = 0;
  for (const char* name : {"confirm", "return_unroutable", "drop_unroutable"})
    put(stats, name, event++);
  put(json, "recv_oct", VhostTraffic::kReceived);
  put(json, "send_oct", VhostTraffic::kSent);
  json["message_stats"] = std::move(stats);
  return json;
}

// Of the whole cluster, by name; for a peer, of this node.
Json vhost_figures(Call& call, const std::vector<VhostPtr>& vhosts) {
  if (call.request().flag("disable_stats")) return Json::object();
  std::map<std::string, VhostShare> shares;
  for_each_queue(call, [&](const QueueRecord& queue, const queue::QueueStats& stats) {
    shares[queue.vhost].in_queues.add(stats);
  });
  const auto add = [](auto& sums, const auto& more) {
    for (std::size_t i = 0; i < sums.size(); ++i) sums[i] += more[i];
  };
  for_each_connection(call, [&](ClientConnection& connection) {
    add(shares[connection.vhost()].rates, connection.report_traffic());
  });
  call.on_every_shard([&](BrokerShard& shard) {
    for (const auto& [name, traffic] : shard.vhost_traffic())
      add(shares[name].traffic.totals, traffic.totals);
  });
  Json own = Json::object();
  for (const VhostPtr& vhost : vhosts) own[vhost->name] = share_json(shares[vhost->name]);
  return cluster_sum(call, std::move(own));
}

VhostPtr find_vhost(Call& call, const std::string& name) {
  VhostPtr vhost;
  call.read([&](const View& view) { vhost = view.vhost(name); });
  return vhost;
}

Response list_vhosts(Call& call) {
  std::vector<VhostPtr> vhosts;
  call.read([&](const View& view) {
    view.for_each_vhost([&](const auto& vhost) {
      if (call.may_monitor(view, vhost->name)) vhosts.push_back(vhost);
    });
  });
  Json figures = vhost_figures(call, vhosts);
  if (call.for_peer()) return json_response(figures);
  const Json state = cluster_state(call);
  Listing listing;
  listing.count = vhosts.size();
  listing.pages = true;
  listing.row = [&](std::size_t row) {
    return vhost_json(call, *vhosts[row], figures[vhosts[row]->name], state);
  };
  listing.name = [&](std::size_t row) { return std::string_view(vhosts[row]->name); };
  return list_response(call.request(), listing);
}

Response get_vhost(Call& call) {
  const VhostPtr vhost = find_vhost(call, call.part(0));
  if (vhost == nullptr) return not_found();
  Json figures = vhost_figures(call, {vhost});
  if (call.for_peer()) return json_response(figures);
  return object_response(call.request(),
                         vhost_json(call, *vhost, figures[vhost->name], cluster_state(call)));
}

constexpr const char* kProtectionNeedsFlag =
    "deletion protection needs the feature flag loss_protection: run enable_feature_flag all";

// A GET shows the field at the top and in `metadata`, so a PUT takes either. None: it has neither.
std::optional<bool> read_deletion_protection(Body& body) {
  constexpr std::string_view kKey = "protected_from_deletion";
  std::optional<bool> wanted;
  if (body.has(kKey)) wanted = body.boolean(kKey, false);
  const Json* metadata = body.find("metadata");
  if (metadata == nullptr || !metadata->is_object()) return wanted;
  DefinitionItem inner(*metadata);
  if (inner.find(kKey) == nullptr) return wanted;
  const bool within = inner.flag(kKey, false);
  if (!inner.fault().empty()) {
    body.fail("metadata: " + inner.fault());
  } else if (wanted.value_or(within) != within) {
    body.fail("protected_from_deletion differs from metadata.protected_from_deletion");
  }
  return within;
}

Response put_vhost(Call& call) {
  Body body(call.request());
  // What is not named stays.
  const VhostPtr present = find_vhost(call, call.part(0));
  VhostRecord record = present != nullptr ? *present : VhostRecord{.name = call.part(0)};
  record.description = body.text("description", record.description);
  if (body.has("tags")) record.tags = body.words("tags");
  record.tracing = body.boolean("tracing", record.tracing);
  for (const char* key : {"default_queue_type", "defaultqueuetype"}) {
    if (body.has(key)) record.default_queue_type = body.text(key, "");
  }
  if (record.default_queue_type == "undefined") record.default_queue_type.clear();
  const std::string& type = record.default_queue_type;
  if (!type.empty() && cluster::metadata::find_queue_type(type) == nullptr) {
    body.fail("default_queue_type '" + type + "' is not one of classic, quorum and stream");
  }
  call.read([&](const View& view) {
    if (type == "stream" && view.feature_level() < runtime::kStreamLevel) {
      body.fail(kStreamsNeedFlag);
    }
  });
  const std::optional<bool> protect = read_deletion_protection(body);
  if (!body.ok()) return body.fault();
  if (protect.value_or(false) && !has_loss_protection(call))
    return bad_request(kProtectionNeedsFlag);
  std::size_t vhosts = 0;
  call.read([&](const View& view) { view.for_each_vhost([&](const auto&) { ++vhosts; }); });
  const std::uint64_t most = call.config().vhost_max;
  if (present == nullptr && most != 0 && vhosts >= most) {
    return bad_request("cannot create vhost '" + record.name + "': vhost_limit_exceeded");
  }
  const auto result = call.propose(PutVhost{record});
  if (protect && *protect != record.protected_from_deletion) {
    call.propose(cluster::metadata::ProtectVhost{record.name, *protect});
  }
  if (result.outcome != Outcome::kDone) return no_content();
  std::vector<cluster::metadata::Command> defaults;
  call.on_shard(runtime::ShardId{0},
                [&](BrokerShard& shard) { defaults = vhost_default_commands(shard, record.name); });
  call.propose_all(defaults);
  if (call.is_local_operator() || call.authorised_externally()) return created();
  // Whoever makes it may use it.
  PermissionRecord permission{record.name, call.user().name, ".*", ".*", ".*"};
  call.propose(PutPermission{std::move(permission)});
  return created();
}

Response delete_vhost(Call& call) {
  if (find_vhost(call, call.part(0)) == nullptr) return not_found();
  if (call.propose(DeleteVhost{call.part(0)}).outcome != Outcome::kInUse) return no_content();
  return failure(412, "precondition_failed",
                 "Refusing to delete virtual host '" + call.part(0) +
                     "' because it is protected from deletion");
}

template <bool Enabled>
Response set_deletion_protection(Call& call) {
  if (find_vhost(call, call.part(0)) == nullptr) {
    return Enabled ? failure(404, "not_found", "vhost_not_found") : not_found();
  }
  if (!has_loss_protection(call)) {
    if (!Enabled) return no_content();
    return bad_request(kProtectionNeedsFlag);
  }
  const auto result = call.propose(cluster::metadata::ProtectVhost{call.part(0), Enabled});
  return result.outcome == Outcome::kNoVhost ? not_found() : no_content();
}

// It runs on all nodes as soon as it exists.
Response start_vhost(Call& call) {
  return find_vhost(call, call.part(0)) == nullptr ? not_found() : no_content();
}

// --- limits ---

// The limit that a body sets; negative: none.
// How RabbitMQ words what is wrong with a vhost's limit, and with a user's.
std::string fault_of_vhost_limit(const std::string& why) {
  return "Validation failed\n\n" + why + "\n";
}
std::string fault_of_user_limit(const std::string& why) { return why; }

std::optional<std::int64_t> read_limit(Body& body, const std::string& name,
                                       std::string (*fault)(const std::string&)) {
  if (!body.is_null("value")) body.require({"value"});
  const Json* value = body.find("value");
  if (!body.ok()) return std::nullopt;
  if (value == nullptr || !value->is_number_integer()) {
    std::string actual = "null";
    if (value != nullptr) {
      actual = value->is_string() ? "<<\"" + value->get<std::string>() + "\">>" : json_text(*value);
    }
    // Only this limit is not RabbitMQ's, whose wording the others keep.
    if (name == "max-disk-bytes") {
      body.fail(fault("max-disk-bytes must be a whole number of bytes, such as 4000000000, not " +
                      (value == nullptr ? actual : json_text(*value))));
      return std::nullopt;
    }
    body.fail(fault(name + " should be a number, actually was " + actual));
    return std::nullopt;
  }
  return value->get<std::int64_t>();
}

// A negative one is kept too, as a number that is never reached: configuration management wants to
// read the -1 that it has set.
void set(std::optional<std::uint64_t>& limit, std::int64_t value) {
  limit = static_cast<std::uint64_t>(value);
}

// Null: there is no such limit.
std::optional<std::uint64_t>* limit_of(VhostLimits& limits, std::string_view name) {
  if (name == "max-connections") return &limits.max_connections;
  if (name == "max-disk-bytes") return &limits.max_disk_bytes;
  return name == "max-queues" ? &limits.max_queues : nullptr;
}

std::optional<std::uint64_t>* limit_of(UserLimits& limits, std::string_view name) {
  if (name == "max-connections") return &limits.max_connections;
  return name == "max-channels" ? &limits.max_channels : nullptr;
}

std::string unknown_limit(const std::string& name, std::int64_t value, const char* where) {
  return "Unrecognised terms [{<<\"" + name + "\">>," + std::to_string(value) + "}] in " + where;
}

Response list_vhost_limits(Call& call) {
  std::vector<Json> rows;
  call.read([&](const View& view) {
    view.for_each_vhost([&](const auto& vhost) {
      if (vhost->limits == VhostLimits{} || !call.may_monitor(view, vhost->name)) return;
      rows.push_back({{"vhost", vhost->name}, {"value", vhost_limits_json(vhost->limits)}});
    });
  });
  return list_response(call.request(), rows);
}

Response get_vhost_limits(Call& call) {
  const VhostPtr vhost = find_vhost(call, call.part(0));
  if (vhost == nullptr) return not_found();
  std::vector<Json> rows;
  if (!(vhost->limits == VhostLimits{})) {
    rows.push_back({{"vhost", vhost->name}, {"value", vhost_limits_json(vhost->limits)}});
  }
  return list_response(call.request(), rows);
}

Response put_vhost_limit(Call& call) {
  const VhostPtr vhost = find_vhost(call, call.part(0));
  if (vhost == nullptr) return failure(404, "not_found", "vhost_not_found");
  Body body(call.request());
  const auto value = read_limit(body, call.part(1), fault_of_vhost_limit);
  if (!body.ok()) return body.fault();
  VhostLimits limits = vhost->limits;
  auto* limit = limit_of(limits, call.part(1));
  if (limit == nullptr) {
    return bad_request(fault_of_vhost_limit(unknown_limit(call.part(1), *value, "limits")));
  }
  set(*limit, *value);
  std::optional<std::string> fault;
  call.read([&](const View& view) { fault = fault_of_vhost_limits(limits, view.feature_level()); });
  if (fault) return bad_request(*fault);
  call.propose(SetVhostLimits{vhost->name, limits});
  return no_content();
}

Response delete_vhost_limit(Call& call) {
  const VhostPtr vhost = find_vhost(call, call.part(0));
  if (vhost == nullptr) return not_found();
  VhostLimits limits = vhost->limits;
  if (auto* limit = limit_of(limits, call.part(1))) limit->reset();
  call.propose(SetVhostLimits{vhost->name, limits});
  return no_content();
}

Response list_user_limits(Call& call) {
  std::vector<Json> rows;
  call.read([&](const View& view) {
    view.for_each_user([&](const auto& user) {
      if (user->limits == UserLimits{}) return;
      rows.push_back({{"user", user->name}, {"value", user_limits_json(user->limits)}});
    });
  });
  return list_response(call.request(), rows);
}

Response get_user_limits(Call& call) {
  const auto user = call.user_named(call.part(0));
  if (user == nullptr) return not_found();
  std::vector<Json> rows;
  if (!(user->limits == UserLimits{})) {
    rows.push_back({{"user", user->name}, {"value", user_limits_json(user->limits)}});
  }
  return list_response(call.request(), rows);
}

Response put_user_limit(Call& call) {
  const auto user = call.user_named(call.part(0));
  if (user == nullptr) return bad_request("user_not_found");
  Body body(call.request());
  const auto value = read_limit(body, call.part(1), fault_of_user_limit);
  if (!body.ok()) return body.fault();
  UserLimits limits = user->limits;
  auto* limit = limit_of(limits, call.part(1));
  if (limit == nullptr) return bad_request(unknown_limit(call.part(1), *value, "user-limits"));
  set(*limit, *value);
  call.propose(SetUserLimits{user->name, limits});
  return no_content();
}

Response delete_user_limit(Call& call) {
  const auto user = call.user_named(call.part(0));
  if (user == nullptr) return not_found();
  UserLimits limits = user->limits;
  if (auto* limit = limit_of(limits, call.part(1))) limit->reset();
  call.propose(SetUserLimits{user->name, limits});
  return no_content();
}

}  // namespace

void add_vhost_routes(Router& router) {
  constexpr Access kAdmin = Access::kAdministrator;
  router.add_listing(
      {"GET", "/api/vhosts", Access::kManagement, list_vhosts,
       rabbit_route("Lists the user's virtual hosts, or all with the tag `monitoring`")});
  router.add(
      {"GET", "/api/vhosts/{vhost}", kAdmin, get_vhost, rabbit_route("Shows a virtual host")});
  router.add({"PUT", "/api/vhosts/{vhost}", kAdmin, put_vhost,
              rabbit_route("Creates or changes a virtual host",
                           "Unlike in RabbitMQ, also acts on `protected_from_deletion`, at the top "
                           "of the body or in `metadata`; 400 if the two differ.")});
  router.add(
      {"DELETE", "/api/vhosts/{vhost}", kAdmin, delete_vhost,
       rabbit_route("Deletes a virtual host and everything in it", "412 if it is protected.")});
  constexpr const char* kProtection = "/api/vhosts/{vhost}/deletion/protection";
  router.add({"POST", kProtection, kAdmin, set_deletion_protection<true>,
              rabbit_route("Protects a virtual host from deletion")});
  router.add({"DELETE", kProtection, kAdmin, set_deletion_protection<false>,
              rabbit_route("Removes the protection from deletion")});
  router.add({"POST", "/api/vhosts/{vhost}/start/{node}", kAdmin, start_vhost,
              rabbit_route("Has no effect: virtual hosts always run")});
  router.add({"GET", "/api/vhost-limits", Access::kManagement, list_vhost_limits,
              rabbit_route("Lists the limits of virtual hosts")});
  router.add({"GET", "/api/vhost-limits/{vhost}", Access::kVhostTotals, get_vhost_limits,
              rabbit_route("Shows the limits of a virtual host")});
  router.add({"PUT", "/api/vhost-limits/{vhost}/{name}", kAdmin, put_vhost_limit,
              rabbit_route("Sets a limit of a virtual host")});
  router.add({"DELETE", "/api/vhost-limits/{vhost}/{name}", kAdmin, delete_vhost_limit,
              rabbit_route("Removes a limit of a virtual host")});
  router.add({"GET", "/api/user-limits", Access::kManagement, list_user_limits,
              rabbit_route("Lists the limits of users")});
  router.add({"GET", "/api/user-limits/{user}", Access::kManagement, get_user_limits,
              rabbit_route("Shows the limits of a user")});
  router.add({"PUT", "/api/user-limits/{user}/{name}", kAdmin, put_user_limit,
              rabbit_route("Sets a limit of a user")});
  router.add({"DELETE", "/api/user-limits/{user}/{name}", kAdmin, delete_user_limit,
              rabbit_route("Removes a limit of a user")});
}

}  // namespace ringtail::broker::http
