// The nodes of the cluster: each tells its own figures; of one that does not there is what the
// metadata knows.
#include <algorithm>
#include <map>

#include "broker/http/history/traffic_history.h"
#include "broker/http/listing.h"
#include "broker/http/losses.h"
#include "broker/http/metrics/sample.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/versions.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/connection_rows.h"
#include "broker/http/views/machine_facts.h"
#include "broker/http/views/memory_parts.h"
#include "broker/http/views/node_description.h"
#include "broker/http/views/shapes.h"
#include "broker/runtime/config/plugins.h"
#include "broker/runtime/log/log_output.h"
#include "broker/runtime/version.h"

namespace ringtail::broker::http {

namespace {

Json mechanisms_json(Call& call) {
  Json mechanisms = Json::array();
  for (const std::string& name : call.config().auth_mechanisms) {
    mechanisms.push_back(
        {{"name", name}, {"description", "SASL " + name + " mechanism"}, {"enabled", true}});
  }
  return mechanisms;
}

void put_limits(Json& json, const NodeSample& node) {
  json["cut_off"] = node.cut_off;
  json["mem_limit"] = node.memory_limit;
  json["mem_counted"] = node.counted_bytes;
  json["mem_definitions"] = node.definition_bytes;
  json["mem_definitions_limit"] = node.definition_limit;
  json["mem_connections"] = node.connection_bytes;
  json["mem_connections_limit"] = node.connection_limit;
  json["mem_alarm"] = node.memory_alarm;
  json["disk_free_limit"] = node.disk_limit;
  json["disk_free_alarm"] = node.disk_alarm;
}

// Milliseconds of a journal's write with its sync, since the node began.
void put_sync_time(Json& json, const queue::store::JournalStatistics& journal) {
  const auto writes = static_cast<double>(std::max<std::uint64_t>(journal.batches, 1));
  json["io_sync_avg_time"] = static_cast<double>(journal.write_times.sum) / 1000 / writes;
  json["io_sync_avg_time_details"] = {{"rate", 0.0}};
}

void put_machine(Json& json, Call& call) {
  const MachineFacts machine = machine_facts(call.config().data_dir);
  const std::uint64_t started = call.facts().started_ms;
  json["os_pid"] = std::to_string(machine.process);
  json["uptime"] = machine.now_ms > started ? machine.now_ms - started : 0;
  json["processors"] = machine.processors;
  json["mem_calculation_strategy"] = "rss";
  json["fd_total"] = machine.files_limit;
  json["sockets_total"] = machine.files_limit;
  json["proc_total"] = 1048576;
  json["run_queue"] = 0;
  put_count(json, "mem_used", machine.memory);
  put_count(json, "disk_free", machine.disk_free);
  put_count(json, "fd_used", machine.files_used);
  put_count(json, "proc_used", call.gateway().shards());
}

// While a majority is there, who is not reached is declared down before long, and is no partition.
Json partitions_json(const ClusterNodes& nodes) {
  Json names = Json::array();
  for (const ClusterNode& node : nodes.all()) {
    if (node.unreached) names.push_back(node.name);
  }
  return names;
}

Json config_files_json(const runtime::Config& config) {
  Json files = config.config_files;
  if (!config.advanced_config_file.empty()) files.push_back(config.advanced_config_file);
  return files;
}

Json plugins_json(Call& call) {
  Json names = Json::array();
  for (const runtime::BuiltInPlugin& plugin : runtime::kBuiltInPlugins)
    names.push_back(plugin.name);
  const std::vector<ListenerFact> listeners = all_listeners(call);
  for (const runtime::Service& service : runtime::kServices) {
    const auto serves = [&service](const ListenerFact& one) {
      return one.protocol == service.plain_name || one.protocol == service.tls_name;
    };
    if (std::none_of(listeners.begin(), listeners.end(), serves)) continue;
    names.push_back(service.plugin());
    if (service.protocol == runtime::Protocol::kStream)
      names.push_back(runtime::kStreamManagementPlugin);
  }
  return names;
}

void put_role(Json& json, const ClusterNode& node) {
  json["witness"] = node.witness;
  json["zone"] = node.zone.empty() ? Json() : Json(node.zone);
  json["being_decommissioned"] = node.decommissioning;
}

Json own_node_json(Call& call, const ClusterNodes& nodes) {
  std::uint64_t connections = 0;
  for_each_connection(call, [&](ClientConnection&) { ++connections; });
  Json json = {{"name", call.config().node_name},
               {"type", "disc"},
               {"running", true},
               {"being_drained", nodes.own().drained},
               {"partitions", partitions_json(nodes)},
               {"rates_mode", "basic"},
               {"net_ticktime", 60},
               {"exchange_types", exchange_types()},
               {"auth_mechanisms", mechanisms_json(call)},
               {"contexts", contexts_json(call)},
               {"log_files", runtime::log_locations()},
               {"config_files", config_files_json(call.config())},
               {"db_dir", call.config().data_dir},
               {"enabled_plugins", plugins_json(call)},
               {"ra_open_file_metrics", Json::object()},
               {"cluster_links", Json::array()},
               {"metrics_gc_queue_length", Json::object()}};
  json["rabbitmq_version"] = kRabbitVersion;
  json["crypto_lib_version"] = crypto_library_version();
  json["product_name"] = runtime::kProductName;
  json["product_version"] = runtime::kVersion;
  json["applications"] = Json::array();
  json["applications"].push_back({{"name", "rabbit"},
                                  {"description", std::string(runtime::kProductName)},
                                  {"version", kRabbitVersion}});
  put_role(json, nodes.own());
  put_machine(json, call);
  const NodeSample node = sample_node(call);
  put_limits(json, node);
  put_sync_time(json, node.journal);
  put_node_history(json, call);
  put_count(json, "sockets_used", connections);
  if (call.request().flag("memory")) json["memory"] = memory_in_bytes(call);
  return json;
}

// What RabbitMQ shows of a node whose statistics it does not have.
Json silent_node_json(Call& call, const ClusterNode& node) {
  Json json = {{"name", node.name},           {"type", "disc"},
               {"running", node.running},     {"being_drained", node.drained},
               {"partitions", Json::array()}, {"cluster_links", Json::array()}};
  put_role(json, node);
  if (call.request().flag("memory")) json["memory"] = "not_available";
  if (node.running || call.facts().history == nullptr) return json;
  const auto since_ms = call.facts().history->outages().down_since_ms(node.id);
  if (since_ms) json["down_since"] = *since_ms;
  return json;
}

Response list_nodes(Call& call) {
  const ClusterNodes nodes(call);
  if (call.for_peer()) return object_response(call.request(), own_node_json(call, nodes));
  std::map<std::string, Json> told;
  for (Call::Share& share : call.ask_others()) told[share.node] = std::move(share.json);
  std::vector<Json> rows;
  for (const ClusterNode& node : nodes.all()) {
    if (node.own) {
      rows.push_back(own_node_json(call, nodes));
    } else {
      Json& share = told[node.name];
      rows.push_back(share.is_object() ? std::move(share) : silent_node_json(call, node));
    }
  }
  return list_response(call.request(), rows);
}

Response get_node(Call& call) {
  const ClusterNodes nodes(call);
  const ClusterNode* const node = nodes.named(call.part(0));
  if (node == nullptr) return not_found();
  if (node->own) return object_response(call.request(), own_node_json(call, nodes));
  auto share = call.ask_node(node->name);
  const bool told = share && share->json.is_object();
  return object_response(call.request(),
                         told ? std::move(share->json) : silent_node_json(call, *node));
}

template <Json (*Parts)(Call&)>
Response get_node_memory(Call& call) {
  if (call.part(0) == call.config().node_name) {
    return object_response(call.request(), {{"memory", Parts(call)}});
  }
  if (ClusterNodes(call).named(call.part(0)) == nullptr) return not_found();
  auto share = call.ask_node(call.part(0));
  const bool told = share && share->status == 200 && share->json.is_object();
  return object_response(call.request(),
                         told ? std::move(share->json) : Json{{"memory", "not_available"}});
}

Response reset_own_samples(Call& call) {
  if (call.facts().history != nullptr) call.facts().history->reset();
  return no_content();
}

Response reset_all_samples(Call& call) {
  call.ask_others();
  return reset_own_samples(call);
}

Response reset_samples_of_node(Call& call) {
  const std::string& name = call.part(0);
  if (name == call.config().node_name) return reset_own_samples(call);
  if (ClusterNodes(call).named(name) == nullptr) return not_found();
  if (call.ask_node(name)) return no_content();
  return failure(503, "service_unavailable", "node " + name + " does not answer");
}

}  // namespace

void add_node_routes(Router& router) {
  router.add({"GET", "/api/nodes", Access::kMonitoring, list_nodes,
              rabbit_route("Lists the [nodes](#clusters)")});
  router.add({"GET", "/api/nodes/{node}", Access::kMonitoring, get_node,
              rabbit_route("Shows a node",
                           "Unless a node has that name, `rabbit@HOST` means `ringtail@HOST`.")});
  router.add({"GET", "/api/nodes/{node}/memory", Access::kMonitoring,
              get_node_memory<memory_in_bytes>,
              rabbit_route("Shows the parts of a node's memory in bytes")});
  router.add({"GET", "/api/nodes/{node}/memory/relative", Access::kMonitoring,
              get_node_memory<memory_in_percent>,
              rabbit_route("Shows the parts of a node's memory in percent")});
  router.add({"DELETE", "/api/reset", Access::kAdministrator, reset_all_samples,
              rabbit_route("Discards the samples of all nodes, but no counters")});
  router.add({"DELETE", "/api/reset/{node}", Access::kAdministrator, reset_samples_of_node,
              rabbit_route("Discards the samples of one node")});
  add_node_removal_routes(router);
}

}  // namespace ringtail::broker::http
