// The configuration that the node runs with, under the keys of RabbitMQ's application environment;
// and its log's level. Routes of our own, for ringtailctl. No secret is in the answer.
#include "broker/http/body.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/session/alarms.h"
#include "broker/shard/broker_shard.h"
#include "queue/store/store_shard.h"

namespace ringtail::broker::http {

namespace {

const char* name_of(runtime::LogLevel level) {
  switch (level) {
    case runtime::LogLevel::kDebug:
      return "debug";
    case runtime::LogLevel::kInfo:
      return "info";
    case runtime::LogLevel::kWarning:
      return "warning";
    case runtime::LogLevel::kError:
      return "error";
    case runtime::LogLevel::kNone:
      break;
  }
  return "none";
}

const char* name_of(runtime::PartitionHandling handling) {
  switch (handling) {
    case runtime::PartitionHandling::kPauseMinority:
      return "pause_minority";
    case runtime::PartitionHandling::kPauseIfAllDown:
      return "pause_if_all_down";
    case runtime::PartitionHandling::kAutoheal:
      return "autoheal";
    case runtime::PartitionHandling::kIgnore:
      break;
  }
  return "ignore";
}

Json ports_of(const NodeFacts& facts, std::string_view protocol) {
  Json ports = Json::array();
  for (const ListenerFact& listener : facts.listeners) {
    if (listener.protocol == protocol) {
      ports.push_back({{"ip", listener.address}, {"port", listener.port}});
    }
  }
  return ports;
}

Response environment(Call& call) {
  const runtime::Config& config = call.config();
  if (call.part(0) != config.node_name) return not_found();
  // Both can change while the node runs.
  std::uint64_t budget = 0;
  std::uint64_t watermark = 0;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    budget = shard.stores().memory().bytes();
    watermark = shard.alarms().memory_limit();
  });
  const Json rabbit = {{"tcp_listeners", ports_of(call.facts(), "amqp")},
                       {"ssl_listeners", ports_of(call.facts(), "amqp/ssl")},
                       {"data_dir", config.data_dir},
                       {"config_file", config.config_file},
                       {"load_definitions", config.definitions_file},
                       {"log_level", name_of(config.log_level)},
                       {"heartbeat", config.heartbeat_s},
                       {"frame_max", config.frame_max},
                       {"channel_max", config.channel_max},
                       {"connection_max", config.connection_max},
                       {"consumer_timeout", config.consumer_timeout_ms},
                       {"handshake_timeout", config.handshake_timeout_ms},
                       {"max_message_size", config.max_message_size},
                       {"vm_memory_high_watermark", watermark},
                       {"vm_memory_high_watermark_paging_ratio", config.paging_ratio},
                       {"queue_memory_budget", budget},
                       {"disk_free_limit", config.disk_free_limit},
                       {"loopback_users", config.loopback_users},
                       {"auth_mechanisms", config.auth_mechanisms},
                       {"default_user", config.default_user},
                       {"default_vhost", config.default_vhost},
                       {"cluster_nodes", config.cluster.peers},
                       {"cluster_partition_handling", name_of(config.cluster.partition_handling)},
                       {"queue_master_locator", config.queue_master_locator}};
  return json_response({{"rabbit", rabbit}});
}

Response put_log_level(Call& call) {
  if (call.part(0) != call.config().node_name) return not_found();
  Body body(call.request());
  if (!body.ok()) return body.fault();
  const Json* const wanted = body.find("level");
  if (wanted == nullptr || !wanted->is_string()) return bad_request("a level is needed");
  const auto level = runtime::parse_log_level(wanted->get<std::string>());
  if (!level.ok()) return bad_request(level.status().text());
  runtime::set_log_level(level.value());
  return no_content();
}

}  // namespace

void add_environment_routes(Router& router) {
  constexpr Access kAdmin = Access::kAdministrator;
  router.add({"GET", "/api/nodes/{node}/environment", kAdmin, environment,
              own_route("Shows the configuration under RabbitMQ's keys, without passwords")});
  router.add(
      {"PUT", "/api/nodes/{node}/log-level", kAdmin, put_log_level,
       own_route("Sets the log level until the node stops", "Body: `level`, such as `debug`.")});
}

}  // namespace ringtail::broker::http
