// Health checks, for load balancers, probes and monitoring.
#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <set>

#include "broker/definitions/definitions_item.h"
#include "broker/http/declaring.h"
#include "broker/http/listing.h"
#include "broker/http/losses.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/node_description.h"
#include "broker/http/views/queue_health.h"
#include "broker/http/views/queue_rows.h"
#include "broker/runtime/text/pattern.h"
#include "broker/session/alarms.h"
#include "broker/session/connection/connection_registry.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/listener.h"

namespace ringtail::broker::http {

using cluster::metadata::QueueRecord;
using cluster::metadata::View;

namespace {

Response ok(Json also = Json::object()) {
  also["status"] = "ok";
  return json_response(also);
}

Response unhealthy(const char* reason, Json also) {
  also["status"] = "failed";
  also["reason"] = reason;
  return json_response(also, 503);
}

// What some shard knows of.
Shortage own_shortage(Call& call) {
  Shortage shortage;
  call.on_every_shard([&](BrokerShard& shard) {
    shortage.memory = shortage.memory || shard.alarms().memory();
    shortage.disk = shortage.disk || shard.alarms().disk();
  });
  return shortage;
}

void put_alarms(Json& list, const std::string& node, const Shortage& shortage) {
  if (shortage.memory) list.push_back({{"node", node}, {"resource", "memory"}});
  if (shortage.disk) list.push_back({{"node", node}, {"resource", "disk"}});
}

std::optional<Response> failed_disk(Call& call) {
  if (call.facts().disk_failed == nullptr || !*call.facts().disk_failed) return std::nullopt;
  const Json alarm = {{"node", call.config().node_name}, {"resource", "disk"}};
  return unhealthy("The disk of the data directory hangs or fails",
                   {{"alarms", Json::array({alarm})}});
}

bool holds_lease(Call& call) {
  bool leased = false;
  call.on_shard(runtime::ShardId{0},
                [&leased](BrokerShard& shard) { leased = shard.holds_lease(); });
  return leased;
}

const char* reason_for_troubles(const Json& queues) {
  if (queues.empty()) return "There are queues that may have lost messages";
  const auto only = [&queues](QueueTrouble trouble) {
    return std::all_of(queues.begin(), queues.end(), [trouble](const Json& one) {
      return one.contains("trouble") && one["trouble"] == name_of(trouble);
    });
  };
  if (only(QueueTrouble::kNoRoom)) {
    return "There are queues with a replica that cannot be placed for lack of disk space";
  }
  return only(QueueTrouble::kSyncStalled)
             ? "There are queues with a replica whose synchronisation makes no progress"
             : "There are queues that are down, damaged or under repair";
}

// Only its own node knows that an unmirrored queue is damaged, or that a catch-up has stalled.
Response queue_health(Call& call) {
  Json queues = Json::array();
  for (const TroubledQueue& one : troubled_queues(call)) {
    const bool local =
        one.trouble == QueueTrouble::kDamaged || one.trouble == QueueTrouble::kSyncStalled;
    if (call.for_peer() && !local) continue;
    queues.push_back({{"name", one.record->name},
                      {"virtual_host", one.record->vhost},
                      {"trouble", name_of(one.trouble)}});
  }
  // A failing status would count as no answer.
  if (call.for_peer()) return json_response({{"queues", queues}});
  std::set<std::string> listed;
  for (const Json& one : queues) listed.insert(one.dump());
  for (const Call::Share& share : call.ask_others()) {
    if (!share.json.contains("queues")) continue;
    for (const Json& one : share.json["queues"]) {
      if (listed.insert(one.dump()).second) queues.push_back(one);
    }
  }
  const char* const reason = reason_for_troubles(queues);
  // A check that no operator can clear would block the upgrade that brings acknowledgements.
  Json warnings = Json::array();
  Json& losses = has_loss_protection(call) ? queues : warnings;
  for (const Call::QueuePtr& queue : unacknowledged_losses(call)) {
    losses.push_back(
        {{"name", queue->name}, {"virtual_host", queue->vhost}, {"trouble", "possible_loss"}});
  }
  Json details = Json::object();
  if (!warnings.empty()) details["warnings"] = warnings;
  if (queues.empty()) {
    if (holds_lease(call)) return ok(details);
    return unhealthy("The node is not in contact with a majority of nodes", details);
  }
  details["queues"] = queues;
  return unhealthy(reason, details);
}

Response local_alarms(Call& call) {
  if (auto failed = failed_disk(call)) return *failed;
  Json list = Json::array();
  put_alarms(list, call.config().node_name, own_shortage(call));
  if (list.empty()) return ok();
  return unhealthy("There are alarms in effect on the node", {{"alarms", list}});
}

// Nodes tell each other of theirs, so that nobody need be asked.
Response alarms(Call& call) {
  if (auto failed = failed_disk(call)) return *failed;
  Json list = Json::array();
  const ClusterNodes nodes(call);
  for (const ClusterNode& node : nodes.all()) {
    put_alarms(list, node.name, node.own ? own_shortage(call) : node.shortage);
  }
  if (list.empty()) return ok();
  return unhealthy("There are alarms in effect in the cluster", {{"alarms", list}});
}

// A vhost that exists runs; that a shard answers shows that the node does.
Response virtual_hosts(Call& call) {
  call.on_every_shard([](BrokerShard&) {});
  return ok();
}

// The ports of AMQP are closed while the node is drained or they are suspended.
bool takes_clients(Call& call) {
  bool closed = false;
  call.on_shard(runtime::ShardId{0}, [&closed](BrokerShard& shard) {
    closed = shard.listener() != nullptr && shard.listener()->listening().empty();
  });
  return !closed;
}

std::vector<ListenerFact> open_listeners(Call& call) {
  std::vector<ListenerFact> listeners = all_listeners(call);
  if (takes_clients(call)) return listeners;
  std::erase_if(listeners, [](const auto& one) { return one.protocol.starts_with("amqp"); });
  return listeners;
}

Response port_listener(Call& call) {
  const std::string& text = call.part(0);
  std::uint16_t port = 0;
  const char* const end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, port);
  if (error != std::errc() || at != end || text.empty()) return bad_request("Invalid port");
  Json ports = Json::array();
  for (const ListenerFact& listener : open_listeners(call)) {
    if (listener.port == port) return ok({{"port", port}});
    if (std::find(ports.begin(), ports.end(), Json(listener.port)) == ports.end()) {
      ports.push_back(listener.port);
    }
  }
  return unhealthy("No active listener", {{"missing", port}, {"ports", ports}});
}

// A listener's protocol for any of the names that RabbitMQ takes for it.
std::string plain_protocol(std::string name) {
  constexpr std::pair<std::string_view, std::string_view> kAliases[] = {
      {"amqp(0[._-]?9[._-]?1|1[._-]?0)", "amqp"},
      {"amqps", "amqp/ssl"},
      {"mqtt(3[._]?1([._]?1)?|5([._]?0)?)", "mqtt"},
      {"mqtt(s|\\+tls|\\+ssl)", "mqtt/ssl"},
      {"stomp1[._]?[012]", "stomp"},
      {"stomp(s|\\+tls|\\+ssl)", "stomp/ssl"},
      {"streams", "stream"},
      {"streams?[+_](tls|ssl)", "stream/ssl"},
      {"http(1|1\\.1|_api|/management)|management(_ui)?|ui", "http"},
      {"cli|distribution", "clustering"},
      {"(cli|distribution)/(ssl|tls)", "clustering/ssl"},
      {"web[_-]?mqtt", "http/web-mqtt"},
      {"web[_-]?mqtt[/+](tls|ssl)", "https/web-mqtt"},
      {"web[_-]?stomp", "http/web-stomp"},
      {"web[_-]?stomp[/+](tls|ssl)", "https/web-stomp"},
      {"web-amqp", "http/web-amqp"},
  };
  for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  for (const auto& [names, protocol] : kAliases) {
    const auto pattern = runtime::Pattern::compile(fmt::format("^({})$", names));
    if (pattern.value().matches(name)) return std::string(protocol);
  }
  return name;
}

// For one protocol, `protocol` and the text in `missing` are those of RabbitMQ 3.
Response protocol_listener(Call& call) {
  constexpr std::size_t kProtocolsMax = 32;
  const std::vector<std::string> wanted = words_of(call.part(0));
  if (wanted.empty() || wanted.size() > kProtocolsMax) {
    return bad_request(fmt::format("name 1 to {} protocols, separated by commas", kProtocolsMax));
  }
  std::vector<std::string> open;
  for (const ListenerFact& listener : open_listeners(call)) {
    if (std::ranges::count(open, listener.protocol) == 0) open.push_back(listener.protocol);
  }
  Json missing = Json::array();
  for (const std::string& name : wanted) {
    if (std::ranges::count(open, plain_protocol(name)) == 0) missing.push_back(name);
  }
  Json details = {{"protocols", open}};
  if (missing.empty()) {
    if (wanted.size() == 1) details["protocol"] = plain_protocol(wanted.front());
    return ok(details);
  }
  details["missing"] = wanted.size() == 1 ? missing.front() : missing;
  return unhealthy("No active listener", details);
}

Response in_service(Call& call) {
  if (!ClusterNodes(call).own().drained) return ok();
  return unhealthy("The node is drained for maintenance", Json::object());
}

Response below_connection_limit(Call& call) {
  std::uint64_t connections = 0;
  call.on_shard(runtime::ShardId{0},
                [&](BrokerShard& shard) { connections = shard.registry()->connections(); });
  const std::uint64_t limit = call.config().connection_max;
  if (limit == 0 || connections < limit) return ok();
  return unhealthy("The node has as many connections as connection_max allows",
                   {{"limit", limit}, {"connections", connections}});
}

Response ready_for_clients(Call& call) {
  if (auto failed = failed_disk(call)) return *failed;
  if (call.config().cluster.witness) {
    return unhealthy("The node is a witness and serves no clients", Json::object());
  }
  if (Response service = in_service(call); service.status != 200) return service;
  if (!takes_clients(call)) return unhealthy("No listener for AMQP is open", Json::object());
  bool cut_off = false;
  call.on_shard(runtime::ShardId{0},
                [&](BrokerShard& shard) { cut_off = shard.peers().is_cut_off(); });
  if (cut_off) return unhealthy("The node reaches no majority of its cluster", Json::object());
  return below_connection_limit(call);
}

// Why a node does not serve is only for management users.
template <Handler Check>
Response probe(Call& call) {
  Response response = Check(call);
  if (response.status == 200 || !call.is_anonymous()) return response;
  return unhealthy(Check == below_connection_limit
                       ? "node connection limit is reached"
                       : "this node is not currently available to serve",
                   Json::object());
}

// Stopped members count, as in RabbitMQ. Otherwise one absent pod would fail the others' startup.
Response reached_target_size(Call& call) {
  const ClusterNodes nodes(call);
  const std::uint32_t target = call.config().cluster.discovery.size_hint;
  if (nodes.all().size() >= target) return ok();
  const auto online = std::ranges::count_if(nodes.all(), &ClusterNode::running);
  const std::string reason =
      fmt::format("target cluster size not reached: {} of {} nodes are online", online, target);
  return unhealthy(reason.c_str(), {{"online", online}, {"target", target}});
}

// As the user: what he may not do fails, as it does in RabbitMQ. The queue stays for the next time.
Refusal refuse_trial(const Declarer& who, QueueRecord& queue) {
  using amqp::Permission;
  if (auto refusal = refuse_queue(who, queue)) return refusal;
  if (auto refusal = refuse_permission(who, Permission::kWrite, "exchange", "")) return refusal;
  return refuse_permission(who, Permission::kRead, "queue", queue.name);
}

// A queue is declared, a message is published to it and taken from it.
Response aliveness(Call& call) {
  QueueRecord wanted;
  wanted.vhost = call.part(0);
  wanted.name = "aliveness-test";
  const auto refused = refusal_of(call, wanted.vhost,
                                  [&](const Declarer& who) { return refuse_trial(who, wanted); });
  if (refused) return *refused;
  const auto result =
      call.propose(cluster::metadata::DeclareQueue{wanted, runtime::ShardId{0}, false});
  if (result.queue == nullptr) return unhealthy("the queue was not declared", Json::object());
  const QueueAnswer answer =
      call.ask_queue(*result.queue, QueueQuestion{.what = QueueQuestion::What::kTry});
  if (answer.answer != queue::Answer::kOk) {
    return unhealthy("the queue did not answer", Json::object());
  }
  if (answer.messages == 0) {
    return unhealthy("a message published to the queue did not come out of it", Json::object());
  }
  return ok();
}

Response legacy_node(Call& call) {
  const std::string& own = call.config().node_name;
  if (call.request().segments.size() > 3 && call.part(0) != own) {
    const ClusterNodes nodes(call);
    const ClusterNode* const other = nodes.named(call.part(0));
    if (other == nullptr) return not_found();
    if (other->running) {
      if (const auto share = call.ask_node(other->name)) {
        return json_response(share->json, share->status);
      }
    }
    return json_response({{"status", "failed"}, {"reason", "nodedown"}});
  }
  const Shortage shortage = own_shortage(call);
  if (!shortage.any()) return ok();
  const std::string list = shortage.memory && shortage.disk ? "memory,disk"
                           : shortage.memory                ? "memory"
                                                            : "disk";
  return json_response(
      {{"status", "failed"}, {"reason", "resource alarm(s) in effect:[" + list + "]"}});
}

}  // namespace

void add_health_routes(Router& router) {
  constexpr Access kAny = Access::kManagement;
  router.add({"GET", "/api/health/checks/alarms", kAny, alarms,
              rabbit_route("Fails if any node has an alarm")});
  router.add({"GET", "/api/health/checks/local-alarms", kAny, local_alarms,
              rabbit_route("Fails if this node has an alarm")});
  router.add({"GET", "/api/health/checks/queues", Access::kMonitoring, queue_health,
              own_route("Fails if a queue is down, damaged or under repair, or has an "
                        "unacknowledged possible loss")});
  router.add({"GET", "/api/health/checks/virtual-hosts", kAny, virtual_hosts,
              rabbit_route("Fails if a shard does not reply")});
  router.add({"GET", "/api/health/checks/port-listener/{port}", kAny, port_listener,
              rabbit_route("Fails if no listener has that port")});
  router.add({"GET", "/api/health/checks/protocol-listener/{protocols}", kAny, protocol_listener,
              rabbit_route("Fails if one of the comma-separated protocols has no listener")});
  add_stop_check_routes(router);
  constexpr Access kProbe = Access::kProbe;
  router.add({"GET", "/api/health/checks/is-in-service", kProbe, probe<in_service>,
              rabbit_route("Fails if the node is drained")});
  router.add({"GET", "/api/health/checks/below-node-connection-limit", kProbe,
              probe<below_connection_limit>,
              rabbit_route("Fails if the node has `connection_max` connections")});
  router.add({"GET", "/api/health/checks/ready-to-serve-clients", kProbe, probe<ready_for_clients>,
              rabbit_route("Fails if the node is drained, is at its connection limit, has a failed "
                           "disk or reaches no majority")});
  router.add({"GET", "/api/health/checks/reached-target-cluster-size", Access::kEverybody,
              reached_target_size,
              rabbit_route("Fails if the cluster has fewer members, running or not, than "
                           "`cluster_formation.target_cluster_size_hint`")});
  router.add({"GET", "/api/health/checks/metadata-store/initialized", kAny, virtual_hosts,
              rabbit_route("Fails if a shard does not reply")});
  router.add({"GET", "/api/health/checks/metadata-store/initialized/with-data", kAny, virtual_hosts,
              rabbit_route("Fails if a shard does not reply")});
  router.add({"GET", "/api/aliveness-test/{vhost}", Access::kVhost, aliveness,
              rabbit_route("Sends a message through the queue `aliveness-test`",
                           "Declares and keeps the queue. Needs configure and read permission on "
                           "it, and write permission on the default exchange.")});
  router.add({"GET", "/api/healthchecks/node", kAny, legacy_node,
              rabbit_route("Reports this node's alarms, always with status 200")});
  router.add({"GET", "/api/healthchecks/node/{node}", kAny, legacy_node,
              rabbit_route("Reports a node's alarms, or `nodedown`, always with status 200")});
}

}  // namespace ringtail::broker::http
