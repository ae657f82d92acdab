#include "tools/ctl/node_facts.h"

#include <fmt/format.h>

#include <charconv>
#include <ostream>

#include "broker/runtime/config/protocols.h"

namespace ringtail::ctl {

namespace {

std::string purpose_of(const std::string& protocol) {
  if (protocol == "amqp") return "AMQP 0-9-1 and AMQP 1.0";
  if (protocol == "amqp/ssl") return "AMQP 0-9-1 and AMQP 1.0 over TLS";
  for (const runtime::Service& service : runtime::kServices) {
    if (protocol == service.plain_name) return std::string(service.title);
    if (protocol == service.tls_name) return std::string(service.title) + " over TLS";
  }
  if (protocol == "http") return "HTTP API";
  if (protocol == "https") return "HTTP API over TLS (HTTPS)";
  if (protocol == "http/prometheus") return "Prometheus exporter API over HTTP";
  if (protocol == "clustering") return "inter-node and CLI tool communication";
  return "";
}

std::string text_of(const Json& value) { return value.is_string() ? value.get<std::string>() : ""; }

// Every node says for itself which version it is; one that only lists another does not know.
Json version_of(const NodeFacts& facts, const Json& node) {
  for (const Json& application : field(node, "applications")) {
    if (field(application, "name") == "rabbit") return field(application, "version");
  }
  const bool asked = text_of(field(node, "name")) == facts.name;
  return asked ? field(facts.overview, "rabbitmq_version") : Json();
}

// One that does not says nothing of its cluster.
bool app_serves(Context& context, Json& app, int& code) {
  if (!read_app(context, app, code)) return false;
  const std::string state = text_of(field(app, "state"));
  if (state != "starting" && state != "stopped") return true;
  code = state == "stopped" ? context.needs_app_running()
                            : context.fail(kExitUnavailable, app_text(app));
  return false;
}

// ["memory", "disk"], as far as they ring.
Json alarms_of(const Json& node) {
  Json alarms = Json::array();
  if (field(node, "mem_alarm") == true) alarms.push_back("memory");
  if (field(node, "disk_free_alarm") == true) alarms.push_back("disk");
  return alarms;
}

}  // namespace

Json answer_or_null(Context& context, const std::string& path) {
  const auto reply = context.api.call({"GET", path});
  return reply.ok() && reply.value().good() ? reply.value().json() : Json();
}

bool read_app(Context& context, Json& app, int& code) {
  Reply reply;
  if (!context.send({"GET", "app"}, reply, code)) return false;
  if (reply.good()) {
    app = reply.json();
  } else if (reply.status == 404) {
    app = {{"state", "running"}};
  } else {
    code = context.refused(reply);
  }
  return code == kExitOk;
}

bool app_runs(Context& context, std::string& text, int& code) {
  Json app;
  if (!read_app(context, app, code)) return false;
  const bool running = field(app, "state") == "running";
  text =
      fmt::format("RabbitMQ on node {} {}", context.node(),
                  running ? "is fully booted and running"
                          : "is not running or has not fully booted yet (check with is_booting)");
  return running;
}

std::string app_text(const Json& app) {
  const std::string awaited = text_of(field(app, "awaited"));
  const std::string text = "the app is " + cell_text(field(app, "state"));
  return awaited.empty() ? text : text + ", and waits for " + awaited;
}

bool read_node_facts(Context& context, NodeFacts& facts, int& code) {
  Json vhosts;
  if (!app_serves(context, facts.app, code)) return false;
  if (!context.get({"overview"}, facts.overview, code) ||
      !context.get({"nodes"}, facts.nodes, code) || !context.get({"vhosts"}, vhosts, code)) {
    return false;
  }
  facts.name = text_of(field(facts.overview, "node"));
  facts.vhosts = vhosts.size();
  for (const Json& node : facts.nodes) {
    if (text_of(field(node, "name")) == facts.name) facts.node = node;
  }
  return true;
}

void section(Context& context, std::string_view title) { context.out << '\n' << title << "\n\n"; }

void list_or_none(Context& context, const Json& items, std::string_view mark) {
  if (!items.is_array() || items.empty()) {
    context.out << "(none)\n";
    return;
  }
  for (const Json& item : items) context.out << mark << cell_text(item) << '\n';
}

Json listeners_of(const Json& overview, const std::string& node) {
  Json listeners = Json::array();
  for (const Json& listener : field(overview, "listeners")) {
    if (text_of(field(listener, "node")) != node) continue;
    const std::string protocol = text_of(field(listener, "protocol"));
    const std::string address = text_of(field(listener, "ip_address"));
    listeners.push_back(
        {{"node", node},
         {"interface", address.find(':') == std::string::npos ? address : "[" + address + "]"},
         {"port", field(listener, "port")},
         {"protocol", protocol},
         {"purpose", purpose_of(protocol)}});
  }
  return listeners;
}

std::string listener_text(const Json& listener) {
  return fmt::format("Interface: {}, port: {}, protocol: {}, purpose: {}",
                     cell_text(field(listener, "interface")), cell_text(field(listener, "port")),
                     cell_text(field(listener, "protocol")), cell_text(field(listener, "purpose")));
}

Json cluster_alarms(const Json& nodes) {
  Json alarms = Json::array();
  for (const Json& node : nodes) {
    for (const Json& resource : alarms_of(node)) {
      alarms.push_back(
          {{"resource", resource}, {"node", field(node, "name")}, {"type", "resource_limit"}});
    }
  }
  return alarms;
}

std::string alarm_text(const Json& alarm) {
  return fmt::format("{} alarm on node {}",
                     field(alarm, "resource") == "disk" ? "Free disk space" : "Memory",
                     cell_text(field(alarm, "node")));
}

void print_alarms(Context& context, const Json& alarms) {
  if (alarms.empty()) context.out << "(none)\n";
  for (const Json& alarm : alarms) context.out << alarm_text(alarm) << '\n';
}

Json cluster_json(const NodeFacts& facts, const Json& flags) {
  Json disk = Json::array();
  Json running = Json::array();
  Json versions = Json::object();
  Json cores = Json::object();
  Json maintenance = Json::object();
  Json partitions = Json::object();
  Json cut_off = Json::array();
  Json listeners = Json::object();
  for (const Json& node : facts.nodes) {
    const std::string name = text_of(field(node, "name"));
    disk.push_back(name);
    if (field(node, "running") != true) continue;
    running.push_back(name);
    if (const Json version = version_of(facts, node); !version.is_null()) {
      versions[name] = {{"rabbitmq_name", "RabbitMQ"},
                        {"rabbitmq_version", version},
                        {"erlang_version", field(facts.overview, "erlang_version")}};
      if (node.contains("product_version"))
        versions[name]["product_version"] = field(node, "product_version");
    }
    if (node.contains("processors")) cores[name] = field(node, "processors");
    maintenance[name] =
        field(node, "being_drained") == true ? "marked for maintenance" : "not under maintenance";
    if (!field(node, "partitions").empty()) partitions[name] = field(node, "partitions");
    if (field(node, "cut_off") == true) cut_off.push_back(name);
    listeners[name] = listeners_of(facts.overview, name);
  }
  return {{"cluster_name", field(facts.overview, "cluster_name")},
          {"disk_nodes", disk},
          {"ram_nodes", Json::array()},
          {"running_nodes", running},
          {"versions", versions},
          {"cpu_cores", cores},
          {"maintenance_status", maintenance},
          {"alarms", cluster_alarms(facts.nodes)},
          {"feature_flags", flags.is_array() ? flags : Json::array()},
          {"partitions", partitions},
          {"cut_off", cut_off},
          {"listeners", listeners}};
}

Json number_in(const Json& value) {
  if (value.is_number()) return value;
  const std::string text = text_of(value);
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? Json(number) : Json();
}

}  // namespace ringtail::ctl
