// Prints the tables of routes, commands and queue settings as JSON, from which
// tools/gen_reference.py writes the pages of docs/reference/.
#include <cstdio>
#include <string>
#include <string_view>

#include "broker/http/gateway.h"
#include "broker/http/node_facts.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "cluster/metadata/queue_settings.h"
#include "tools/ctl/command.h"

namespace ringtail::reference {

namespace {

namespace http = broker::http;
using cluster::metadata::QueueSetting;
using ctl::Json;

// The gateway of a router that serves no request.
class NoShards final : public broker::Gateway {
 public:
  std::uint16_t shards() const override { return 0; }
  runtime::Status on_shard(runtime::ShardId,
                           const std::function<void(broker::BrokerShard&)>&) override {
    return {runtime::Code::kClosed, "there are no shards"};
  }
  runtime::Status on_shard_later(
      runtime::ShardId shard,
      const std::function<void(broker::BrokerShard&, std::function<void()>)>&) override {
    return on_shard(shard, {});
  }
};

// http-api.md.in defines these words.
const char* access_name(http::Access access) {
  switch (access) {
    case http::Access::kEverybody:
    case http::Access::kProbe:
      return "no login";
    case http::Access::kManagement:
      return "any tag";
    case http::Access::kVhost:
      return "member";
    case http::Access::kVhostVisible:
      return "viewer";
    case http::Access::kVhostTotals:
      return "member or monitoring";
    case http::Access::kPolicymaker:
      return "policymaker";
    case http::Access::kMonitoring:
      return "monitoring";
    case http::Access::kAdministrator:
      break;
  }
  return "administrator";
}

Json route_rows(void (*add)(http::Router&)) {
  NoShards gateway;
  const http::NodeFacts facts;
  http::Router router(gateway, facts);
  add(router);
  Json rows = Json::array();
  for (const http::Route& route : router.routes()) {
    rows.push_back({{"method", route.method},
                    {"path", route.path},
                    {"access", access_name(route.access)},
                    {"summary", route.help.summary},
                    {"details", route.help.details},
                    {"in_rabbitmq", route.help.in_rabbitmq},
                    {"body_limit", route.body_limit == http::kBodyMax ? 0 : route.body_limit}});
  }
  return rows;
}

Json command_rows(std::string_view program) {
  Json rows = Json::array();
  for (const ctl::Command* command : ctl::all_commands(program)) {
    rows.push_back({{"group", command->group},
                    {"name", command->name},
                    {"synopsis", command->synopsis},
                    {"help", command->help},
                    {"details", command->details},
                    {"example", command->example}});
  }
  return rows;
}

Json option_rows() {
  Json rows = Json::array();
  for (const ctl::Option& option : ctl::all_options()) {
    if (option.help.empty()) continue;
    rows.push_back({{"name", option.name},
                    {"short", std::string(option.letter == 0 ? 0 : 1, option.letter)},
                    {"argument", option.argument},
                    {"help", option.help}});
  }
  return rows;
}

Json absent_command_rows() {
  Json rows = Json::array();
  for (const ctl::Absent& absent : ctl::absent_commands()) {
    rows.push_back({{"name", absent.name}, {"instead", absent.instead}});
  }
  return rows;
}

Json setting_rows() {
  Json rows = Json::array();
  for (const QueueSetting& setting : cluster::metadata::queue_settings()) {
    rows.push_back({{"name", setting.name},
                    {"key", setting.key()},
                    {"summary", setting.summary},
                    {"argument", setting.is_argument()},
                    {"policy", setting.is_policy_key()},
                    {"operator_policy", setting.is_policy_key(true)},
                    {"values", setting.values.describe()},
                    {"argument_values", setting.argument_values().describe()},
                    {"milliseconds", setting.values.milliseconds},
                    {"types", setting.types.names()},
                    {"for_exchanges", setting.policy.for_exchanges},
                    {"checks_apply_to", setting.policy.checks_apply_to},
                    {"precedence", describe_precedence(setting.precedence)},
                    {"flag", runtime::kLevelFlags[setting.level]},
                    {"refused_by", setting.argument.refused_by.names()},
                    {"compared_by", setting.argument.compared_by.names()},
                    {"changeable_on", setting.argument.changeable_on.names()},
                    {"stomp", setting.argument.stomp},
                    {"stream_protocol", setting.argument.stream_protocol},
                    {"skipped_by", setting.policy.skipped_by.names()},
                    {"operator_skipped_by", setting.policy.operator_skipped_by.names()}});
  }
  return rows;
}

std::string tables() {
  const auto add_metrics = [](http::Router& router) { http::add_metrics_routes(router, {}); };
  const Json all = {{"routes", route_rows(http::add_routes)},
                    {"metrics_routes", route_rows(add_metrics)},
                    {"commands", command_rows("ringtailctl")},
                    {"plugin_commands", command_rows(ctl::kPluginsProgram)},
                    {"absent_commands", absent_command_rows()},
                    {"options", option_rows()},
                    {"settings", setting_rows()}};
  return all.dump();
}

}  // namespace

}  // namespace ringtail::reference

int main() { return std::puts(ringtail::reference::tables().c_str()) < 0 ? 1 : 0; }
