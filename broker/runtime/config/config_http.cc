// The settings of the management interface and of the metrics: management.*, prometheus.*.
#include <algorithm>
#include <array>
#include <utility>

#include "broker/runtime/config/config_key.h"

namespace ringtail::runtime {

namespace {

constexpr std::uint64_t kAgeLargest = 86400;

// "none" opens none; kept apart from 0, which is any free port.
std::string apply_http_port(bool& enabled, std::uint16_t& target, std::string_view value) {
  std::uint64_t port = 0;
  if (value != "none" && (!parse_whole_number(value, port) || port > 65535)) {
    return "is not a port (0 to 65535; 0 takes any free one, none opens none)";
  }
  enabled = value != "none";
  if (enabled) target = static_cast<std::uint16_t>(port);
  return {};
}

template <std::string HttpConfig::*Address>
std::string apply_http_address(ConfigDraft& draft, std::string_view value) {
  draft.plain_management_given |= Address == &HttpConfig::address;
  draft.plain_metrics_given |= Address == &HttpConfig::metrics_address;
  return parse_numeric_address(value, draft.config.http.*Address) ? "" : "is not a numeric address";
}

template <std::uint16_t HttpConfig::*Port>
std::string apply_tls_port(ConfigDraft& draft, std::string_view value) {
  std::uint64_t port = 0;
  if (value != "none" && (!parse_whole_number(value, port) || port > 65535)) {
    return "is not a port (1 to 65535; 0 or none opens none)";
  }
  draft.config.http.*Port = static_cast<std::uint16_t>(port);
  return {};
}

std::string apply_legacy_port(ConfigDraft& draft, std::string_view value) {
  bool enabled = false;
  std::uint16_t port = 0;
  draft.legacy_http_port = value;
  return apply_http_port(enabled, port, value);
}

std::string apply_legacy_address(ConfigDraft& draft, std::string_view value) {
  return parse_numeric_address(value, draft.legacy_http_address) ? "" : "is not a numeric address";
}

std::string apply_legacy_tls(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.legacy_http_is_tls, value);
}

std::string apply_metrics_listener(ConfigDraft& draft, std::string_view value) {
  const std::size_t colon = value.rfind(':');
  if (colon == std::string_view::npos) return apply_metrics_port(draft, value);
  if (!parse_numeric_address(value.substr(0, colon), draft.config.http.metrics_address)) {
    return "is not none, or a numeric address and port";
  }
  return apply_metrics_port(draft, value.substr(colon + 1));
}

template <bool HttpConfig::*kSwitch>
std::string apply_http_switch(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.http.*kSwitch, value);
}

std::string apply_header(ConfigDraft& draft, std::string_view value) {
  constexpr std::array<std::pair<std::string_view, const char*>, 5> kHeaders = {{
      {"csp.policy", "Content-Security-Policy"},
      {"hsts.policy", "Strict-Transport-Security"},
      {"content_type_options", "X-Content-Type-Options"},
      {"frame_options", "X-Frame-Options"},
      {"xss_protection", "X-XSS-Protection"},
  }};
  if (std::any_of(value.begin(), value.end(),
                  [](char c) { return static_cast<unsigned char>(c) < ' '; })) {
    return "has a control character, which a header cannot hold";
  }
  for (const auto& [key, header] : kHeaders) {
    if (draft.key.ends_with(key)) draft.config.http.headers[header] = value;
  }
  return {};
}

std::string apply_cors_origin(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.http.cors_origins.emplace_back(), value);
}

std::string apply_no_origins(ConfigDraft& draft, std::string_view value) {
  draft.config.http.cors_origins.clear();
  return value == "none" ? "" : "is not 'none' (origins go to management.cors.allow_origins.N)";
}

std::string apply_cors_age(ConfigDraft& draft, std::string_view value) {
  std::uint64_t seconds = 0;
  if (!parse_whole_number(value, seconds) || seconds > kAgeLargest) {
    return "is not a time of up to 86400 seconds";
  }
  draft.config.http.cors_max_age_s = static_cast<std::uint32_t>(seconds);
  return {};
}

template <std::string HttpConfig::*kPath>
std::string apply_path(ConfigDraft& draft, std::string_view value) {
  const auto in_path = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-_.~/").find(c) != std::string_view::npos;
  };
  while (value.ends_with('/')) value.remove_suffix(1);
  if (!value.empty() &&
      (!value.starts_with('/') || !std::all_of(value.begin(), value.end(), in_path))) {
    return "is not the beginning of a path (/broker)";
  }
  draft.config.http.*kPath = value;
  return {};
}

constexpr std::array kHttpKeys = {
    applied("management.tcp.port", apply_management_port, "same as `--management-port`"),
    applied("management.tcp.ip", apply_http_address<&HttpConfig::address>,
            "IP address of the management HTTP listener; overrides `bind`"),
    applied("management.ssl.port", apply_tls_port<&HttpConfig::tls_port>,
            "HTTPS port for the management UI and API; disables plain HTTP unless its port or "
            "address is also set"),
    applied("management.ssl.ip", apply_http_address<&HttpConfig::tls_address>,
            "IP address of the management HTTPS listener"),
    applied("management.listener.port", apply_legacy_port,
            "legacy form of `management.tcp.port` or `management.ssl.port`"),
    applied("management.listener.ip", apply_legacy_address, "IP address of the legacy listener"),
    applied("management.listener.ssl", apply_legacy_tls,
            "`true` makes the legacy listener serve HTTPS"),
    applied("management.path_prefix", apply_path<&HttpConfig::path_prefix>,
            "URL path prefix of the management UI and the [HTTP API](http-api.md)"),
    applied("management.cors.allow_origins.**", apply_cors_origin,
            "an origin allowed by CORS, or `*` for any origin"),
    applied("management.cors.allow_origins", apply_no_origins,
            "`none` allows no cross-origin requests (default)"),
    applied("management.cors.max_age", apply_cors_age,
            "seconds for which browsers may cache a CORS preflight response (default: 1800)"),
    applied("management.csp.policy management.hsts.policy management.headers.content_type_options "
            "management.headers.frame_options management.headers.xss_protection",
            apply_header, "value of the corresponding header, sent with every response"),
    applied("management.restrictions.operator_policy_changes.disabled",
            apply_http_switch<&HttpConfig::operator_policies_locked>,
            "`true` allows operator policy changes only from `ringtailctl` on the control socket"),
    applied("management.restrictions.quorum_queue_replica_operations.disabled",
            apply_http_switch<&HttpConfig::quorum_replicas_locked>,
            "`true` allows adding or removing quorum queue replicas only from `ringtailctl` on the "
            "control socket"),
    ignored("management.login_session_timeout",
            "the node keeps no sessions: every request carries its password"),
    applied("prometheus.tcp.port", apply_metrics_port, "same as `--metrics-port`"),
    applied("prometheus.tcp.ip", apply_http_address<&HttpConfig::metrics_address>,
            "IP address of the metrics HTTP listener"),
    applied("prometheus.tcp.listener", apply_metrics_listener,
            "metrics listener as `address:port`, or `none` to disable it"),
    applied("prometheus.ssl.port", apply_tls_port<&HttpConfig::metrics_tls_port>,
            "HTTPS port for metrics; disables plain HTTP unless its port or address is also set"),
    applied("prometheus.ssl.ip", apply_http_address<&HttpConfig::metrics_tls_address>,
            "IP address of the metrics HTTPS listener"),
    applied("prometheus.path", apply_path<&HttpConfig::metrics_path>,
            "URL path of the metrics (default: `/metrics`)"),
    applied("prometheus.return_per_object_metrics",
            apply_http_switch<&HttpConfig::metrics_per_object>,
            "`true` returns per-queue metrics instead of aggregated ones"),
    applied("prometheus.authentication.enabled", apply_http_switch<&HttpConfig::metrics_need_login>,
            "`true` requires scrapers to log in as a user with the `monitoring` tag"),
};

}  // namespace

std::span<const ConfigKey> http_keys() { return kHttpKeys; }

void resolve_legacy_listener(ConfigDraft& draft) {
  HttpConfig& http = draft.config.http;
  const std::string& port = draft.legacy_http_port;
  const std::string& address = draft.legacy_http_address;
  if (draft.legacy_http_is_tls) {
    apply_tls_port<&HttpConfig::tls_port>(draft, port.empty() ? "15672" : port);
    http.tls = draft.legacy_http_tls;
    http.tls_address = address;
    return;
  }
  if (!port.empty()) apply_management_port(draft, port);
  if (!address.empty()) apply_http_address<&HttpConfig::address>(draft, address);
}

std::string apply_management_port(ConfigDraft& draft, std::string_view value) {
  draft.plain_management_given = true;
  return apply_http_port(draft.config.management_enabled, draft.config.management_port, value);
}

std::string apply_metrics_port(ConfigDraft& draft, std::string_view value) {
  draft.plain_metrics_given = true;
  return apply_http_port(draft.config.http.metrics_enabled, draft.config.http.metrics_port, value);
}

Status http_done(ConfigDraft& draft) {
  HttpConfig& http = draft.config.http;
  if (http.tls_port != 0) {
    if (!draft.plain_management_given) draft.config.management_enabled = false;
    RT_TRY(listener_tls_done(
        http.tls, draft.legacy_http_is_tls ? "management.listener.ssl" : "management.ssl.port"));
  }
  if (http.metrics_tls_port == 0) return {};
  if (!draft.plain_metrics_given) http.metrics_enabled = false;
  return listener_tls_done(http.metrics_tls, "prometheus.ssl.port");
}

}  // namespace ringtail::runtime
