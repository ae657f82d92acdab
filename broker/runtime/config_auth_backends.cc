// auth_ldap.*, auth_oauth2.*, auth_http.* and management.oauth_*.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <type_traits>

#include "broker/runtime/config_key.h"
#include "broker/runtime/web_url.h"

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

// Whoever can change the keys in transit can make tokens.
template <auto... kPath>
std::string set_issuer_url(ConfigDraft& draft, std::string_view value) {
  const auto url = parse_web_url(value);
  if (!url || !url->is_private()) return "is not an https:// URL (http:// needs a loopback host)";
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

std::string apply_client_tls(ConfigDraft& draft, std::string_view value) {
  AuthConfig& auth = draft.config.auth;
  const std::string& key = draft.key;
  ClientTlsConfig& tls = key.starts_with("auth_ldap")   ? auth.ldap.tls
                         : key.starts_with("auth_http") ? auth.http.tls
                                                        : auth.oauth2.tls;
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
        "auth_ldap.queries.vhost_access or .resource_access (advanced.config is not read)");
  }
  return {};
}

// --- OAuth 2 ---

std::string apply_audience(ConfigDraft& draft, std::string_view value) {
  TokenAudience& audience = draft.config.auth.oauth2.audiences[draft.part];
  if (audience.id.empty()) audience.id = draft.part;
  if (draft.key.ends_with("id")) return apply_text(audience.id, value);
  if (draft.key.ends_with("_key")) return apply_text(audience.additional_scopes_key, value);
  audience.scope_prefix = value;
  audience.scope_prefix_given = true;
  return {};
}

std::string apply_scope_alias(ConfigDraft& draft, std::string_view value) {
  ScopeAlias& alias = draft.config.auth.oauth2.scope_aliases[draft.part];
  if (draft.key.ends_with("." + draft.part + ".alias")) return apply_text(alias.alias, value);
  if (alias.alias.empty()) alias.alias = draft.part;
  return apply_text(alias.scopes, value);
}

std::string apply_token_algorithm(ConfigDraft& draft, std::string_view value) {
  const bool family = value.starts_with("RS") || value.starts_with("ES") || value.starts_with("HS");
  const bool size = value.ends_with("256") || value.ends_with("384") || value.ends_with("512");
  if (value.size() != 5 || !family || !size) {
    return "is not a supported algorithm (RS, ES or HS followed by 256, 384 or 512)";
  }
  draft.config.auth.oauth2.algorithms.emplace_back(value);
  return {};
}

// Settings outside resource_servers are the defaults of those inside.
Status oauth2_done(OAuth2Config& oauth2) {
  const auto root = oauth2.audiences.find("");
  if (root != oauth2.audiences.end()) {
    for (auto& [key, audience] : oauth2.audiences) {
      if (!audience.scope_prefix_given) {
        audience.scope_prefix = root->second.scope_prefix;
        audience.scope_prefix_given = root->second.scope_prefix_given;
      }
      if (audience.additional_scopes_key.empty()) {
        audience.additional_scopes_key = root->second.additional_scopes_key;
      }
    }
    if (root->second.id.empty()) oauth2.audiences.erase(root);
  }
  if (oauth2.audiences.empty()) {
    return {Code::kInvalid, "the back end 'oauth2' needs auth_oauth2.resource_server_id"};
  }
  if (!oauth2.verify_aud && oauth2.audiences.size() > 1) {
    return {Code::kInvalid, "auth_oauth2.verify_aud = false needs a single resource server"};
  }
  if (oauth2.issuer.empty() && oauth2.jwks_uri.empty() && oauth2.signing_keys.empty()) {
    return {Code::kInvalid,
            "the back end 'oauth2' needs auth_oauth2.issuer, .jwks_uri or .signing_keys.ID"};
  }
  return {};
}

Status browser_login_done(ConfigDraft& draft) {
  AuthConfig& auth = draft.config.auth;
  const bool takes_tokens =
      std::any_of(auth.http_chain.begin(), auth.http_chain.end(),
                  [](const AuthStep& step) { return step.authn.kind == AuthBackendKind::kOAuth2; });
  if (auth.basic_auth_disabled && !takes_tokens) {
    return {Code::kInvalid, "management.disable_basic_auth = true needs 'oauth2' in auth_backends"};
  }
  BrowserLoginConfig& browser = auth.browser;
  if (!browser.enabled) return {};
  if (!takes_tokens) {
    browser.enabled = false;
    draft.config.warnings.emplace_back(
        "management.oauth_enabled has no effect without 'oauth2' in auth_backends");
    return {};
  }
  if (browser.provider_url.empty()) browser.provider_url = auth.oauth2.issuer;
  if (!browser.client_id.empty() && !browser.provider_url.empty()) return {};
  return {Code::kInvalid,
          "management.oauth_enabled needs management.oauth_client_id, and auth_oauth2.issuer or "
          "management.oauth_provider_url"};
}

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
constexpr auto kOAuthKeys = &AuthConfig::oauth2;
constexpr auto kWebKeys = &AuthConfig::http;
constexpr auto kBrowserKeys = &AuthConfig::browser;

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
            "milliseconds before a [refused password](AUTHENTICATION.md#account-lockout) is sent "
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
            "[query](AUTHENTICATION.md#queries) for virtual hosts (default: allow all)"),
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

    applied("auth_oauth2.resource_server_id auth_oauth2.resource_servers.*.id", apply_audience,
            "audience that tokens must name"),
    applied("auth_oauth2.scope_prefix auth_oauth2.resource_servers.*.scope_prefix", apply_audience,
            "prefix of the scopes that count (default: the id and a dot)"),
    applied(
        "auth_oauth2.additional_scopes_key auth_oauth2.resource_servers.*.additional_scopes_key",
        apply_audience,
        "further claims that hold scopes, separated by spaces; dots select nested claims"),
    applied("auth_oauth2.scope_aliases.* auth_oauth2.scope_aliases.*.alias "
            "auth_oauth2.scope_aliases.*.scope",
            apply_scope_alias, "the scopes, separated by spaces, that an alias stands for"),
    applied("auth_oauth2.verify_aud", set_auth<kOAuthKeys, &OAuth2Config::verify_aud>,
            "`false` accepts any audience"),
    applied("auth_oauth2.require_exp", set_auth<kOAuthKeys, &OAuth2Config::require_exp>,
            "`true` refuses tokens that never expire (default: `false`)"),
    applied("auth_oauth2.preferred_username_claims.*",
            set_auth<kOAuthKeys, &OAuth2Config::username_claims>,
            "claims to take the username from, before `sub` and `client_id`"),
    applied("auth_oauth2.algorithms.*", apply_token_algorithm,
            "accepted signature algorithms (default: all that fit the key)"),
    applied("auth_oauth2.signing_keys.**", set_auth<kOAuthKeys, &OAuth2Config::signing_keys>,
            "file with the key of this id: a PEM public key, a certificate or a JWK"),
    applied("auth_oauth2.default_key", set_auth<kOAuthKeys, &OAuth2Config::default_key>,
            "key id for tokens without `kid`"),
    applied("auth_oauth2.issuer", set_issuer_url<kOAuthKeys, &OAuth2Config::issuer>,
            "URL for OpenID Connect discovery"),
    applied("auth_oauth2.discovery_endpoint_path",
            set_auth<kOAuthKeys, &OAuth2Config::discovery_path>,
            "path below the issuer (default: `.well-known/openid-configuration`)"),
    applied("auth_oauth2.discovery_endpoint_params.*",
            set_auth<kOAuthKeys, &OAuth2Config::discovery_parameters>,
            "query parameter of the discovery request"),
    applied("auth_oauth2.jwks_uri auth_oauth2.jwks_url",
            set_issuer_url<kOAuthKeys, &OAuth2Config::jwks_uri>,
            "URL of the signing keys (default: from discovery)"),
    applied("auth_oauth2.authorization_endpoint",
            set_issuer_url<kOAuthKeys, &OAuth2Config::authorization_endpoint>,
            "the issuer's login page (default: from discovery)"),
    applied("auth_oauth2.token_endpoint", set_issuer_url<kOAuthKeys, &OAuth2Config::token_endpoint>,
            "where the management UI gets its token (default: from discovery)"),
    refused("auth_oauth2.scope_pattern_syntax", "scopes are wildcard patterns", "wildcard"),
    refused("auth_oauth2.oauth_providers.** auth_oauth2.default_oauth_provider "
            "auth_oauth2.resource_servers.**",
            "there is one issuer, and resource servers share the settings under `auth_oauth2`"),
    ignored("auth_oauth2.resource_server_type", "rich authorisation requests grant nothing"),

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

    applied("auth_ldap.ssl_options.cacertfile auth_http.ssl_options.cacertfile "
            "auth_oauth2.https.cacertfile",
            apply_client_tls,
            "PEM file with the CAs to trust for the back end (default: the system's)"),
    applied("auth_ldap.ssl_options.certfile auth_ldap.ssl_options.keyfile "
            "auth_http.ssl_options.certfile auth_http.ssl_options.keyfile",
            apply_client_tls, "client certificate and its unencrypted key"),
    applied(
        "auth_ldap.ssl_options.verify auth_http.ssl_options.verify auth_oauth2.https.verify "
        "auth_oauth2.https.peer_verification",
        apply_client_tls,
        "`verify_peer` (default) checks the server's certificate and name; `verify_none` does not"),
    refused("auth_ldap.ssl_options.crl_check auth_http.ssl_options.crl_check "
            "auth_oauth2.https.crl_check",
            "revocation lists are not checked for back ends", "false"),
    ignored("auth_ldap.** auth_oauth2.** auth_http.**", "the back end has no such setting"),

    applied("management.disable_basic_auth", set_auth<&AuthConfig::basic_auth_disabled>,
            "`true` makes the HTTP API accept bearer tokens only"),
    applied("management.oauth_enabled", set_auth<kBrowserKeys, &BrowserLoginConfig::enabled>,
            "`true` offers login to the management UI through the issuer"),
    applied("management.oauth_client_id", set_auth<kBrowserKeys, &BrowserLoginConfig::client_id>,
            "the UI's client id at the issuer"),
    applied("management.oauth_scopes", set_auth<kBrowserKeys, &BrowserLoginConfig::scopes>,
            "scopes that the UI requests (default: `openid profile`)"),
    applied("management.oauth_provider_url",
            set_issuer_url<kBrowserKeys, &BrowserLoginConfig::provider_url>,
            "the issuer as browsers reach it (default: `auth_oauth2.issuer`)"),
    applied("management.oauth_metadata_url",
            set_issuer_url<kBrowserKeys, &BrowserLoginConfig::metadata_url>,
            "the discovery document as browsers reach it"),
    applied("management.oauth_authorization_endpoint_params.*",
            set_auth<kBrowserKeys, &BrowserLoginConfig::authorization_parameters>,
            "further parameter of the login request, such as `audience`"),
    applied("management.oauth_token_endpoint_params.*",
            set_auth<kBrowserKeys, &BrowserLoginConfig::token_parameters>,
            "further parameter of the token request"),
    applied("management.oauth_disable_basic_auth",
            set_auth<kBrowserKeys, &BrowserLoginConfig::hide_password_form>,
            "`false` shows the password form too (default: `true`)"),
    ignored("management.oauth_client_secret management.oauth_response_type "
            "management.oauth_initiated_logon_type management.oauth_resource_servers.**",
            "the UI is one public client that uses the authorisation code flow with PKCE"),
};

}  // namespace

std::span<const ConfigKey> auth_backend_keys() { return kAuthBackendKeys; }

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
    RT_TRY(oauth2_done(auth.oauth2));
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
