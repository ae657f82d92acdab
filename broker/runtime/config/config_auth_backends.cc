// auth_ldap.* and auth_http.*.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <type_traits>

#include "broker/runtime/config/config_key.h"
#include "broker/runtime/config/config_oauth2.h"
#include "broker/runtime/text/web_url.h"

namespace ringtail::runtime {

namespace {

constexpr std::uint64_t kAuthTimeoutLargestMs = 60'000;
constexpr std::uint64_t kLdapPoolLargest = 256;

// The member that a path of member pointers leads to from AuthConfig.
template <auto... kPath>
auto& auth_field(ConfigDraft& draft) {
  return (draft.config.auth.*....*kPath);
}

template <auto... kPath>
std::string set_auth(ConfigDraft& draft, std::string_view value) {
  auto& field = auth_field<kPath...>(draft);
  using Field = std::remove_reference_t<decltype(field)>;
  if constexpr (std::is_same_v<Field, bool>) {
    return apply_boolean(field, value);
  } else if constexpr (std::is_same_v<Field, std::string>) {
    return apply_text(field, value);
  } else {
    return apply_text(field[draft.part], value);
  }
}

// "none" clears it.
template <auto... kPath>
std::string set_auth_optional(ConfigDraft& draft, std::string_view value) {
  if (value != "none") return set_auth<kPath...>(draft, value);
  auth_field<kPath...>(draft).clear();
  return {};
}

template <auto... kPath>
std::string set_auth_url(ConfigDraft& draft, std::string_view value) {
  if (!parse_web_url(value)) return "is not an http:// or https:// URL";
  return set_auth<kPath...>(draft, value);
}

template <auto... kPath>
std::string set_auth_timeout(ConfigDraft& draft, std::string_view value) {
  std::uint64_t time_ms = UINT64_MAX;
  if (value != "infinity" && (!parse_whole_number(value, time_ms) || time_ms == 0)) {
    return "is not a time (in milliseconds, at least 1)";
  }
  if (time_ms > kAuthTimeoutLargestMs) {
    draft.config.warnings.push_back(
        fmt::format("{}: {} is lowered to {} ms", draft.key, value, kAuthTimeoutLargestMs));
  }
  auth_field<kPath...>(draft) = std::min(time_ms, kAuthTimeoutLargestMs);
  return {};
}

std::string apply_backend_tls(ConfigDraft& draft, std::string_view value) {
  AuthConfig& auth = draft.config.auth;
  return apply_client_tls(draft.key.starts_with("auth_ldap") ? auth.ldap.tls : auth.http.tls, draft,
                          value);
}

// --- LDAP ---

template <std::uint64_t LdapConfig::*kNumber, std::uint64_t kLargest>
std::string apply_ldap_number(ConfigDraft& draft, std::string_view value) {
  std::uint64_t& number = draft.config.auth.ldap.*kNumber;
  if (parse_whole_number(value, number) && number >= 1 && number <= kLargest) return {};
  return fmt::format("is not a number from 1 to {}", kLargest);
}

std::string apply_ldap_idle_timeout(ConfigDraft& draft, std::string_view value) {
  std::uint64_t& time_ms = draft.config.auth.ldap.idle_timeout_ms;
  time_ms = UINT32_MAX;
  if (value == "infinity" || (parse_whole_number(value, time_ms) && time_ms <= UINT32_MAX))
    return {};
  return "is not a time (in milliseconds; or infinity)";
}

std::string apply_ldap_refusal_delay(ConfigDraft& draft, std::string_view value) {
  std::uint64_t& time_ms = draft.config.auth.ldap.refusal_delay_ms;
  if (parse_whole_number(value, time_ms) && time_ms <= UINT32_MAX) return {};
  return "is not a time in milliseconds";
}

std::string apply_ldap_tls_version(ConfigDraft& draft, std::string_view value) {
  if (value == "tlsv1.1" || value == "tlsv1" || value == "sslv3") {
    draft.config.warnings.push_back(
        fmt::format("{}: {} is skipped (tlsv1.2 and tlsv1.3 are supported)", draft.key, value));
  } else if (value != "tlsv1.2" && value != "tlsv1.3") {
    return "is not a TLS version (tlsv1.2, tlsv1.3)";
  }
  draft.config.auth.ldap.tls_versions.emplace_back(value);
  return {};
}

std::string apply_ldap_server(ConfigDraft& draft, std::string_view value) {
  const bool ipv6 = std::count(value.begin(), value.end(), ':') > 1;
  const auto url =
      parse_web_url(fmt::format("http://{}{}{}:1", ipv6 ? "[" : "", value, ipv6 ? "]" : ""));
  if (!url || url->host != value)
    return "is not a host name or address (the port is auth_ldap.port)";
  return apply_text(draft.config.auth.ldap.servers[draft.part], value);
}

template <LdapBind LdapConfig::*kBind>
std::string apply_ldap_bind(ConfigDraft& draft, std::string_view value) {
  LdapBind& bind = draft.config.auth.ldap.*kBind;
  if (draft.key.ends_with("_bind")) {
    if (value != "as_user" && value != "anon") return "is not as_user or anon";
    if (bind.as != LdapBind::As::kAccount && value == "anon") bind.as = LdapBind::As::kAnonymous;
    return {};
  }
  bind.as = LdapBind::As::kAccount;
  return apply_text(draft.key.ends_with(".password") ? bind.password : bind.dn, value);
}

Status ldap_done(ConfigDraft& draft) {
  const AuthConfig& auth = draft.config.auth;
  const LdapConfig& ldap = auth.ldap;
  if (ldap.use_ssl && ldap.use_starttls) {
    return {Code::kInvalid, "auth_ldap.use_ssl and auth_ldap.use_starttls exclude each other"};
  }
  if ((ldap.use_ssl || ldap.use_starttls) && !ldap.allows_tls("tlsv1.2") &&
      !ldap.allows_tls("tlsv1.3")) {
    return {Code::kInvalid, "auth_ldap.ssl_options.versions needs tlsv1.2 or tlsv1.3"};
  }
  if (!ldap.lookup_attribute.empty() && ldap.lookup_base.empty()) {
    return {Code::kInvalid, "auth_ldap.dn_lookup_attribute needs auth_ldap.dn_lookup_base"};
  }
  for (const LdapBind* bind : {&ldap.lookup_bind, &ldap.other_bind}) {
    if (bind->as != LdapBind::As::kAccount || (!bind->dn.empty() && !bind->password.empty()))
      continue;
    return {Code::kInvalid,
            fmt::format("auth_ldap.{} needs both user_dn and password",
                        bind == &ldap.other_bind ? "other_bind" : "dn_lookup_bind")};
  }
  const auto authorises = [](const AuthChain& chain) {
    return std::any_of(chain.begin(), chain.end(), [](const AuthStep& step) {
      return step.authz.kind == AuthBackendKind::kLdap;
    });
  };
  if ((authorises(auth.chain) || authorises(auth.http_chain)) && ldap.vhost_query.empty() &&
      ldap.resource_query.empty()) {
    draft.config.warnings.emplace_back(
        "every LDAP user has all permissions in all virtual hosts: set "
        "auth_ldap.queries.vhost_access or .resource_access");
  }
  return {};
}

// --- HTTP ---

void note_default_paths(ConfigDraft& draft) {
  const HttpAuthConfig& given = draft.config.auth.http;
  const HttpAuthConfig defaults;
  if (given.user_url == defaults.user_url) return;
  for (const auto url :
       {&HttpAuthConfig::vhost_url, &HttpAuthConfig::resource_url, &HttpAuthConfig::topic_url}) {
    if (given.*url != defaults.*url) continue;
    draft.config.warnings.push_back(
        "auth_http.user_path is set, but another request still goes to " + defaults.*url);
  }
}

std::string apply_http_auth_method(ConfigDraft& draft, std::string_view value) {
  draft.config.auth.http.post = value == "post";
  return value == "get" || value == "post" ? "" : "is not get or post";
}

constexpr auto kLdapKeys = &AuthConfig::ldap;
constexpr auto kWebKeys = &AuthConfig::http;

constexpr std::array kAuthBackendKeys = {
    applied("auth_ldap.servers.*", apply_ldap_server, "LDAP servers, tried in order"),
    applied("auth_ldap.port", apply_ldap_number<&LdapConfig::port, UINT16_MAX>,
            "port of the LDAP servers (default: 389, or 636 with `use_ssl`)"),
    applied("auth_ldap.use_ssl", set_auth<kLdapKeys, &LdapConfig::use_ssl>,
            "`true` connects with TLS"),
    applied("auth_ldap.use_starttls", set_auth<kLdapKeys, &LdapConfig::use_starttls>,
            "`true` requires StartTLS"),
    applied("auth_ldap.ssl_options.versions.**", apply_ldap_tls_version,
            "TLS versions to use: `tlsv1.2`, `tlsv1.3` (default: both); older versions are "
            "skipped with a warning"),
    applied("auth_ldap.refusal_delay", apply_ldap_refusal_delay,
            "milliseconds before a [refused "
            "password](../operate/authentication.md#account-lockout) is sent "
            "to the directory again; 0 sends it at every login (default: 30000)"),
    applied("auth_ldap.timeout", set_auth_timeout<kLdapKeys, &LdapConfig::timeout_ms>,
            "milliseconds for one login or permission check (default: 5000; at most 60000)"),
    applied("auth_ldap.idle_timeout", apply_ldap_idle_timeout,
            "milliseconds after which an unused connection is not reused (default: 300000)"),
    applied("auth_ldap.connection_pool_size",
            apply_ldap_number<&LdapConfig::pool_size, kLdapPoolLargest>,
            "maximum number of concurrent LDAP connections (default: 16)"),
    applied("auth_ldap.user_dn_pattern", set_auth<kLdapKeys, &LdapConfig::user_dn_pattern>,
            "a user's DN, or the value to look up (default: `${username}`)"),
    applied("auth_ldap.user_bind_pattern",
            set_auth_optional<kLdapKeys, &LdapConfig::user_bind_pattern>,
            "name to bind with, if it differs from `user_dn_pattern`"),
    applied("auth_ldap.dn_lookup_attribute",
            set_auth_optional<kLdapKeys, &LdapConfig::lookup_attribute>,
            "attribute by which a user's DN is looked up"),
    applied("auth_ldap.dn_lookup_base", set_auth_optional<kLdapKeys, &LdapConfig::lookup_base>,
            "DN below which users are looked up"),
    applied("auth_ldap.group_lookup_base",
            set_auth_optional<kLdapKeys, &LdapConfig::group_lookup_base>,
            "DN below which `in_group_nested` searches (default: `dn_lookup_base`)"),
    applied("auth_ldap.dn_lookup_bind auth_ldap.dn_lookup_bind.user_dn "
            "auth_ldap.dn_lookup_bind.password",
            apply_ldap_bind<&LdapConfig::lookup_bind>,
            "identity for the DN look-up: `as_user` (default), `anon` or an account"),
    applied("auth_ldap.other_bind auth_ldap.other_bind.user_dn auth_ldap.other_bind.password",
            apply_ldap_bind<&LdapConfig::other_bind>,
            "identity for queries: `as_user` (default), `anon` or an account"),
    applied("auth_ldap.queries.vhost_access", set_auth<kLdapKeys, &LdapConfig::vhost_query>,
            "[query](../operate/authentication.md#queries) for virtual hosts (default: allow all)"),
    applied("auth_ldap.queries.resource_access", set_auth<kLdapKeys, &LdapConfig::resource_query>,
            "query for queues and exchanges (default: allow all)"),
    applied("auth_ldap.queries.topic_access", set_auth<kLdapKeys, &LdapConfig::topic_query>,
            "query for the routing keys of topic exchanges (default: allow all)"),
    applied("auth_ldap.queries.tags", set_auth<kLdapKeys, &LdapConfig::tag_queries>,
            "list of `{tag, query}` (default: no tags)"),
    refused("auth_ldap.queries.** auth_ldap.query.** auth_ldap.vhost_access_query "
            "auth_ldap.resource_access_query auth_ldap.topic_access_query auth_ldap.tag_queries",
            "the keys are `auth_ldap.queries.vhost_access`, `.resource_access`, `.topic_access` "
            "and `.tags`"),
    ignored("auth_ldap.log", "`ringtailctl explain_access` shows how a decision is reached"),

    applied("auth_http.http_method", apply_http_auth_method,
            "`get` (default), or `post`, which keeps passwords out of URLs"),
    applied("auth_http.user_path", set_auth_url<kWebKeys, &HttpAuthConfig::user_url>,
            "URL for logins (default: `http://localhost:8000/auth/user`)"),
    applied("auth_http.vhost_path", set_auth_url<kWebKeys, &HttpAuthConfig::vhost_url>,
            "URL for virtual hosts (default: `.../auth/vhost`)"),
    applied("auth_http.resource_path", set_auth_url<kWebKeys, &HttpAuthConfig::resource_url>,
            "URL for queues and exchanges (default: `.../auth/resource`)"),
    applied("auth_http.topic_path", set_auth_url<kWebKeys, &HttpAuthConfig::topic_url>,
            "URL for routing keys (default: `.../auth/topic`)"),
    applied("auth_http.request_timeout", set_auth_timeout<kWebKeys, &HttpAuthConfig::timeout_ms>,
            "milliseconds for one request (default: 5000; at most 60000)"),
    applied("auth_http.connection_timeout",
            set_auth_timeout<kWebKeys, &HttpAuthConfig::connect_timeout_ms>,
            "the part of that time for connecting (default: 5000)"),

    applied("auth_ldap.ssl_options.cacertfile auth_http.ssl_options.cacertfile", apply_backend_tls,
            "PEM file with the CAs to trust for the back end (default: the system's)"),
    applied("auth_ldap.ssl_options.certfile auth_ldap.ssl_options.keyfile "
            "auth_http.ssl_options.certfile auth_http.ssl_options.keyfile",
            apply_backend_tls, "client certificate and its unencrypted key"),
    applied(
        "auth_ldap.ssl_options.verify auth_http.ssl_options.verify", apply_backend_tls,
        "`verify_peer` (default) checks the server's certificate and name; `verify_none` does not"),
    refused("auth_ldap.ssl_options.crl_check auth_http.ssl_options.crl_check",
            "revocation lists are not checked for back ends", "false"),
    ignored("auth_ldap.** auth_http.**", "the back end has no such setting"),
};

}  // namespace

std::span<const ConfigKey> auth_backend_keys() { return kAuthBackendKeys; }

std::string apply_client_tls(ClientTlsConfig& tls, ConfigDraft& draft, std::string_view value) {
  const std::string& key = draft.key;
  if (key.ends_with(".cacertfile")) return apply_text(tls.ca_file, value);
  if (key.ends_with(".certfile")) return apply_text(tls.cert_file, value);
  if (key.ends_with(".keyfile")) return apply_text(tls.key_file, value);
  if (value != "verify_peer" && value != "verify_none") return "is not verify_peer or verify_none";
  tls.verify = value == "verify_peer";
  if (!tls.verify) {
    draft.config.warnings.push_back(key + " = verify_none: the server's identity is not checked");
  }
  return {};
}

Status auth_backends_done(ConfigDraft& draft) {
  AuthConfig& auth = draft.config.auth;
  const auto note_unused = [&draft](std::string_view name) {
    draft.config.warnings.push_back(
        fmt::format("auth_{0}.* has no effect: auth_backends does not name '{0}'", name));
  };
  if (auth.uses(AuthBackendKind::kLdap)) {
    RT_TRY(ldap_done(draft));
  } else if (!auth.ldap.servers.empty()) {
    note_unused("ldap");
  }
  if (auth.uses(AuthBackendKind::kOAuth2)) {
    RT_TRY(oauth2_done(draft));
  } else if (!auth.oauth2.audiences.empty()) {
    note_unused("oauth2");
  }
  if (!auth.uses(AuthBackendKind::kHttp) && auth.http.user_url != HttpAuthConfig().user_url) {
    note_unused("http");
  }
  if (auth.uses(AuthBackendKind::kHttp)) note_default_paths(draft);
  return browser_login_done(draft);
}

}  // namespace ringtail::runtime
