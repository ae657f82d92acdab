// The overview, and what else is asked of the node as a whole.
#include <set>

#include "broker/http/history/sample_sum.h"
#include "broker/http/history/traffic_history.h"
#include "broker/http/listing.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/versions.h"
#include "broker/http/views/cluster_listing.h"
#include "broker/http/views/connection_rows.h"
#include "broker/http/views/node_description.h"
#include "broker/http/views/queue_rows.h"
#include "broker/http/views/shapes.h"
#include "broker/runtime/text/parse_number.h"
#include "broker/runtime/version.h"

namespace ringtail::broker::http {

using cluster::metadata::QueueRecord;
using cluster::metadata::View;

namespace {

// Of what the user may see. Queues and exchanges are the cluster's; what is in queues, connections
// and channels are this node's, to which those of the others are added (add_share()).
struct Totals {
  QueueTotals in_queues;
  std::uint64_t queues = 0;
  std::uint64_t exchanges = 0;
  std::uint64_t connections = 0;
  std::uint64_t channels = 0;
};

Totals totals_of(Call& call) {
  Totals totals;
  std::vector<std::string> names;
  call.read([&](const View& view) {
    view.for_each_vhost([&](const auto& vhost) {
      if (call.may_monitor(view, vhost->name)) names.push_back(vhost->name);
    });
  });
  const std::set<std::string_view> visible(names.begin(), names.end());
  for_each_queue(call, [&](const QueueRecord& queue, const queue::QueueStats& stats) {
    if (visible.contains(queue.vhost)) totals.in_queues.add(stats);
  });
  for (const std::string& vhost : names) {
    call.read([&](const View& view) {
      view.for_each_exchange(vhost, [&](const auto&) { ++totals.exchanges; });
      totals.queues += view.queue_count(vhost);
    });
  }
  for (const ConnectionRow& row : connection_rows(call, false)) {
    ++totals.connections;
    totals.channels += row.info.channels;
  }
  return totals;
}

void put_versions(Json& json, Call& call) {
  json["management_version"] = kRabbitVersion;
  json["rabbitmq_version"] = kRabbitVersion;
  json["product_name"] = call.config().product;
  json["product_version"] = std::string(runtime::kVersion);
  // Tools want one; no Erlang is here.
  json["erlang_version"] = "25";
  json["erlang_full_version"] = "none (" + std::string(runtime::kVersionLine) + ")";
  json["crypto_lib_version"] = crypto_library_version();
  json["release_series_support_status"] = "supported";
}

// Queues and exchanges are the same everywhere; everything else is of one node.
void add_share(Json& json, Json& share) {
  for (const char* const name : {"connections", "channels", "consumers"}) {
    add_numbers(json["object_totals"][name], share["object_totals"][name]);
  }
  for (const char* const name : {"listeners", "contexts"}) {
    for (Json& one : share[name]) json[name].push_back(std::move(one));
  }
}

// `saved`: see saved_cluster_samples().
void add_shares(Json& json, std::vector<Call::Share> shares, Json saved) {
  std::erase_if(shares, [](const Call::Share& share) { return !share.json.is_object(); });
  for (Call::Share& share : shares) add_share(json, share.json);
  for (const char* const name : {"queue_totals", "message_stats", "churn_rates"}) {
    std::vector<Json> parts;
    parts.push_back(json[name]);
    for (Call::Share& share : shares) {
      add_numbers(json[name], share.json[name]);
      parts.push_back(std::move(share.json[name]));
    }
    put_summed_samples(json[name], parts, saved[name]);
  }
}

Response overview(Call& call) {
  const Totals totals = totals_of(call);
  Json depth = Json::object();
  put_depth(depth, totals.in_queues);
  Json json = {{"cluster_name", cluster_name(call)},
               {"cluster_tags", Json::object()},
               {"node_tags", call.config().cluster.node_tags},
               {"default_queue_type", node_default_queue_type(call)},
               {"rates_mode", "basic"},
               {"sample_retention_policies",
                {{"global", {600, 3600, 28800, 86400}},
                 {"basic", {600, 3600}},
                 {"detailed", Json::array({600})}}},
               {"exchange_types", exchange_types()},
               {"disable_stats", false},
               {"enable_queue_totals", false},
               {"is_op_policy_updating_enabled", true},
               {"statistics_db_event_queue", 0},
               {"message_stats", message_stats_json(totals.in_queues)},
               {"churn_rates", Json::object()},
               {"queue_totals", depth},
               {"object_totals",
                {{"connections", totals.connections},
                 {"channels", totals.channels},
                 {"consumers", totals.in_queues.consumers},
                 {"exchanges", totals.exchanges},
                 {"queues", totals.queues}}}};
  put_versions(json, call);
  // What the node does as a whole, and where it runs, is the operators' business.
  if (call.is_monitor()) {
    const TrafficHistory* const history = call.facts().history;
    const std::vector<HistoryPoint> past =
        history == nullptr ? std::vector<HistoryPoint>() : history->points();
    put_history(json, call.request(), read_point(call, totals.in_queues), past);
    json["node"] = call.config().node_name;
    json["listeners"] = listeners_json(call);
    json["contexts"] = contexts_json(call);
  }
  if (!call.for_peer()) {
    add_shares(json, call.ask_others(), call.is_monitor() ? saved_cluster_samples(call) : Json());
  }
  return object_response(call.request(), std::move(json));
}

Response overview_samples(Call& call) {
  const std::string_view after = call.request().parameter("after");
  std::uint64_t after_ms = 0;
  if (!after.empty() && !runtime::parse_number(after, after_ms)) {
    return bad_request("after must be a number of milliseconds, not '" + std::string(after) + "'");
  }
  const TrafficHistory* const history = call.facts().history;
  return json_response(shared_samples_json(history == nullptr ? SharedSamples()
                                                              : history->shared_samples(after_ms)));
}

Response empty_list(Call& call) { return list_response(call.request(), std::vector<Json>{}); }

Response rabbitmq_version(Call&) { return json_response(kRabbitVersion); }

Response extensions(Call&) {
  Json list = Json::array();
  list.push_back({{"javascript", "dispatcher.js"}});
  return json_response(list);
}

}  // namespace

void add_overview_routes(Router& router) {
  constexpr Access kAny = Access::kManagement;
  router.add({"GET", "/api/overview", kAny, overview,
              rabbit_route("Shows the cluster's versions, totals and rates")});
  router.add({"GET", "/api/overview/samples", Access::kMonitoring, overview_samples,
              own_route("Returns the samples that nodes exchange",
                        "Parameter: `after`, in milliseconds since 1970.")});
  router.add({"GET", "/api/version", Access::kEverybody, rabbitmq_version,
              rabbit_route("Names the RabbitMQ release whose API this is")});
  router.add({"GET", "/api/extensions", kAny, extensions,
              rabbit_route("Lists the management extensions")});
  router.add(
      {"GET", "/api/deprecated-features/used", Access::kAdministrator, empty_list,
       rabbit_route("Returns an empty list", "Ringtail plans to remove none of these features.")});
}

void add_routes(Router& router) {
  add_overview_routes(router);
  add_node_routes(router);
  add_node_limit_routes(router);
  add_environment_routes(router);
  add_admission_routes(router);
  add_feature_routes(router);
  add_replica_routes(router);
  add_quorum_status_routes(router);
  add_stream_client_routes(router);
  add_stream_routes(router);
  add_import_routes(router);
  add_backup_routes(router);
  add_stream_history_routes(router);
  add_deleted_queue_routes(router);
  add_health_routes(router);
  add_cookie_routes(router);
  add_certificate_routes(router);
  add_user_routes(router);
  add_explain_routes(router);
  add_permission_routes(router);
  add_vhost_routes(router);
  add_standby_routes(router);
  add_policy_routes(router);
  add_parameter_routes(router);
  add_queue_routes(router);
  add_queue_explanation_routes(router);
  add_usage_routes(router);
  add_message_routes(router);
  add_browse_routes(router);
  add_delayed_message_routes(router);
  add_move_routes(router);
  add_queue_argument_routes(router);
  add_pause_routes(router);
  add_rebalance_routes(router);
  add_exchange_routes(router);
  add_binding_routes(router);
  add_connection_routes(router);
  add_definition_routes(router);
  add_app_routes(router);
  add_page_routes(router);
}

}  // namespace ringtail::broker::http
