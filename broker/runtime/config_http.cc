// The settings of the management interface and of the metrics: management.*, prometheus.*.
#include <algorithm>
#include <array>

#include "broker/runtime/config_settings.h"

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

// What would be served in the clear must not look like TLS.
std::string apply_old_tls(ConfigDraft&, std::string_view value) {
  return value == "false" ? "" : "is not supported (management.ssl.port is)";
}

std::string apply_per_object(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.http.metrics_per_object, value);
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

Status check_https_files(std::uint16_t port, const TlsConfig& tls) {
  if (port == 0) return {};
  const auto needs = [keys = std::string(tls.keys)](const char* what, const char* key) {
    return Status(Code::kInvalid, keys + ".port needs " + what + ": " + keys + '.' + key);
  };
  if (tls.cert_file.empty()) return needs("a certificate", "certfile");
  if (tls.key_file.empty()) return needs("its key", "keyfile");
  if (tls.verify_peer && tls.ca_file.empty())
    return needs("the authorities to trust", "cacertfile");
  return {};
}

struct HttpKey {
  std::string_view key;
  ApplyValue apply;
};

constexpr std::array kHttpKeys = {
    HttpKey{"management.tcp.port", apply_management_port},
    HttpKey{"management.listener.port", apply_management_port},
    HttpKey{"management.tcp.ip", apply_http_address<&HttpConfig::address>},
    HttpKey{"management.listener.ip", apply_http_address<&HttpConfig::address>},
    HttpKey{"management.listener.ssl", apply_old_tls},
    HttpKey{"management.ssl.port", apply_tls_port<&HttpConfig::tls_port>},
    HttpKey{"management.ssl.ip", apply_http_address<&HttpConfig::tls_address>},
    HttpKey{"management.cors.max_age", apply_cors_age},
    HttpKey{"management.path_prefix", apply_path<&HttpConfig::path_prefix>},
    HttpKey{"prometheus.path", apply_path<&HttpConfig::metrics_path>},
    HttpKey{"prometheus.tcp.port", apply_metrics_port},
    HttpKey{"prometheus.tcp.ip", apply_http_address<&HttpConfig::metrics_address>},
    HttpKey{"prometheus.ssl.port", apply_tls_port<&HttpConfig::metrics_tls_port>},
    HttpKey{"prometheus.ssl.ip", apply_http_address<&HttpConfig::metrics_tls_address>},
    HttpKey{"prometheus.return_per_object_metrics", apply_per_object},
};

}  // namespace

bool apply_http_key(ConfigDraft& draft, std::string_view key, std::string_view value,
                    std::string& rule) {
  for (const HttpKey& known : kHttpKeys) {
    if (known.key != key) continue;
    rule = known.apply(draft, value);
    return true;
  }
  if (!name_behind(key, "management.cors.allow_origins.").empty()) {
    rule = value.empty() ? "is empty" : "";
    draft.config.http.cors_origins.emplace_back(value);
    return true;
  }
  for (TlsConfig* tls : {&draft.config.http.tls, &draft.config.http.metrics_tls}) {
    const std::string_view name = name_behind(key, std::string(tls->keys) + '.');
    if (!name.empty()) return apply_tls_option(*tls, name, value, rule);
  }
  return false;
}

std::string apply_management_port(ConfigDraft& draft, std::string_view value) {
  return apply_http_port(draft.config.management_enabled, draft.config.management_port, value);
}

std::string apply_metrics_port(ConfigDraft& draft, std::string_view value) {
  return apply_http_port(draft.config.http.metrics_enabled, draft.config.http.metrics_port, value);
}

Status http_done(const HttpConfig& http) {
  RT_TRY(check_https_files(http.tls_port, http.tls));
  return check_https_files(http.metrics_tls_port, http.metrics_tls);
}

}  // namespace ringtail::runtime
