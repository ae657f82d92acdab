#include "broker/config_check.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <vector>

#include "broker/auth_backends/backend_workers.h"
#include "broker/control_options.h"
#include "broker/definitions/definitions_loader.h"
#include "broker/definitions/vhost_defaults.h"
#include "broker/http/transport/listen_socket.h"
#include "broker/runtime/tls/tls_reloader.h"
#include "broker/runtime/uv/uv_side_env.h"
#include "broker/shovel/static_shovel.h"
#include "cluster/data_directory.h"

namespace ringtail::broker {

namespace {

std::vector<const runtime::TlsConfig*> tls_in_use(const runtime::Config& config) {
  std::vector<const runtime::TlsConfig*> used;
  if (config.amqps_port != 0 || !config.extra_amqps_listeners.empty()) used.push_back(&config.tls);
  for (std::size_t at = 0; at < config.services.size(); ++at) {
    const runtime::TlsConfig* const tls = &runtime::tls_of_service(config, at);
    if (!config.services.at(at).tls_listeners.empty() &&
        std::find(used.begin(), used.end(), tls) == used.end()) {
      used.push_back(tls);
    }
  }
  if (config.http.tls_port != 0) used.push_back(&config.http.tls);
  if (config.http.metrics_tls_port != 0) used.push_back(&config.http.metrics_tls);
  if (!config.cluster.tls.cert_file.empty()) used.push_back(&config.cluster.tls);
  return used;
}

runtime::Status check_definitions(runtime::Config& config) {
  if (config.definitions_file.empty()) return {};
  ImportOptions options = import_options(config);
  options.hash_password = [](std::string_view) { return std::string(); };
  const auto files = definition_files(config.definitions_file);
  RT_TRY(files.status());
  for (const std::string& file : files.value()) {
    const auto imported = read_definitions_file(file, options);
    RT_TRY(imported.status());
    const ImportedDefinitions& found = imported.value();
    if (!found.errors.empty()) {
      return {runtime::Code::kInvalid,
              fmt::format("definitions file {}: a start would skip these items:\n{}", file,
                          fmt::join(found.errors, "\n"))};
    }
    for (const std::string& line : found.problems) {
      config.warnings.push_back(fmt::format("{}: {}", file, line));
    }
  }
  return {};
}

// The user who runs the check may not be allowed to read the node's secrets.
runtime::Status check_cookies(runtime::Config& config) {
  runtime::UvSideEnv side;
  runtime::Status status =
      cluster::read_cookies(side.env().disk(), config.data_dir, config.cluster.cookie_file,
                            config.cluster.previous_cookie_file)
          .status();
  if (status.ok() || status.code() == runtime::Code::kNotFound ||
      status.code() == runtime::Code::kInvalid)
    return status;
  config.warnings.push_back("the cookie was not checked: " + status.text());
  return {};
}

// Leaves out the shovels that cannot run. As for other entries, an invalid one in a named file is
// an error, and one that only uses an unsupported feature is not.
runtime::Status check_static_shovels(runtime::Config& config) {
  std::vector<std::string> errors;
  std::erase_if(config.static_shovels, [&](const runtime::StaticShovelConfig& shovel) {
    const runtime::Status status = parse_static_shovel(shovel.terms).status();
    if (status.ok()) return false;
    const bool is_error =
        config.advanced_config_is_named && status.code() != runtime::Code::kUnsupported;
    (is_error ? errors : config.warnings)
        .push_back(fmt::format("the static shovel '{}' {}: {} {}", shovel.name,
                               is_error ? "is refused" : "does not run",
                               config.advanced_config_file, status.text()));
    return true;
  });
  if (errors.empty()) return {};
  return {runtime::Code::kInvalid, fmt::to_string(fmt::join(errors, "\n"))};
}

// An empty address stands for every address of `bind`.
std::vector<runtime::ListenAddress> client_listeners(const runtime::Config& config) {
  std::vector<runtime::ListenAddress> all = config.extra_amqp_listeners;
  const auto add = [&all](const std::vector<runtime::ListenAddress>& more) {
    all.insert(all.end(), more.begin(), more.end());
  };
  const runtime::HttpConfig& web = config.http;
  add(config.extra_amqps_listeners);
  add({{"", config.amqps_port},
       {web.tls_address, web.tls_port},
       {web.metrics_tls_address, web.metrics_tls_port}});
  if (config.amqp_listener_enabled) add({{"", config.amqp_port}});
  if (config.management_enabled) add({{web.address, config.management_port}});
  if (web.metrics_enabled) add({{web.metrics_address, web.metrics_port}});
  for (const runtime::ServiceConfig& service : config.services) {
    add(service.listeners);
    add(service.tls_listeners);
  }
  std::erase_if(all, [](const runtime::ListenAddress& one) { return one.port == 0; });
  return all;
}

}  // namespace

runtime::Status check_settings(runtime::Config& config) {
  RT_TRY(check_static_shovels(config));
  for (const runtime::TlsConfig* tls : tls_in_use(config)) {
    const std::vector<std::string> missing = runtime::unavailable_ciphers(*tls);
    if (missing.empty()) continue;
    config.warnings.push_back(fmt::format("{}.ciphers: not available in OpenSSL and left out: {}",
                                          tls->keys, fmt::join(missing, ", ")));
  }
  const runtime::DiscoveryConfig& discovery = config.cluster.discovery;
  if (discovery.backend != runtime::DiscoveryConfig::Backend::kList && discovery.size_hint == 0) {
    config.warnings.emplace_back(
        "cluster_formation.target_cluster_size_hint is not set: a first node that loses its disk "
        "while its peers are missing from DNS would found a second cluster");
  }
  return check_vhost_defaults(config.vhost_defaults);
}

runtime::Status check_named_files(runtime::Config& config) {
  for (const runtime::TlsConfig* tls : tls_in_use(config)) {
    const auto files = runtime::read_tls_files(*tls);
    if (!files.ok()) return files.status().within(tls->keys);
    const auto context = runtime::TlsContext::server(*tls, files.value());
    if (!context.ok()) return context.status().within(tls->keys);
    const auto role =
        tls == &config.cluster.tls ? runtime::TlsRole::kLink : runtime::TlsRole::kListener;
    RT_TRY(runtime::review_tls_files(*tls, role, files.value(), runtime::tls_clock_s())
               .within(tls->keys));
  }
  RT_TRY(BackendWorkers::create(config.auth, nullptr).status());
  RT_TRY(check_formation(config, {}));
  RT_TRY(check_cookies(config));
  return check_definitions(config);
}

runtime::Status check_start_files(const runtime::Config& config) {
  for (const runtime::TlsConfig* tls : tls_in_use(config)) {
    const auto files = runtime::read_tls_files(*tls);
    RT_TRY(files.status().within(tls->keys));
    RT_TRY(runtime::TlsContext::server(*tls, files.value()).status().within(tls->keys));
  }
  RT_TRY(BackendWorkers::create(config.auth, nullptr).status());
  return check_vhost_defaults(config.vhost_defaults);
}

runtime::Status check_start(const runtime::Config& config) {
  RT_TRY(check_start_files(config));
  std::vector<http::ListenSocket> sockets;  // they stay open, so that two listeners can collide
  for (const runtime::ListenAddress& listener : client_listeners(config)) {
    const bool everywhere = listener.address.empty();
    for (const std::string& address : everywhere ? config.bind : std::vector{listener.address}) {
      auto opened = http::ListenSocket::open(address, listener.port);
      // A start skips an address of `bind` that the machine does not have, such as ::1.
      if (everywhere && opened.status().code() == runtime::Code::kInvalid) continue;
      if (!opened.ok()) {
        const std::string& why = opened.status().text();  // it would call any listener HTTP
        return {opened.status().code(), why.substr(why.find(' ') + 1)};
      }
      sockets.push_back(std::move(opened).value());
    }
  }
  return {};
}

}  // namespace ringtail::broker
