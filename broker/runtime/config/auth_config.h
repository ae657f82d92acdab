// The settings of the authentication and authorisation back ends (docs/operate/authentication.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace ringtail::runtime {

enum class AuthBackendKind : unsigned char { kInternal, kLdap, kOAuth2, kHttp };

// As in auth_backends.
constexpr std::string_view name_of(AuthBackendKind kind) {
  switch (kind) {
    case AuthBackendKind::kLdap:
      return "ldap";
    case AuthBackendKind::kOAuth2:
      return "oauth2";
    case AuthBackendKind::kHttp:
      return "http";
    case AuthBackendKind::kInternal:
      break;
  }
  return "internal";
}

struct AuthSource {
  AuthBackendKind kind = AuthBackendKind::kInternal;
  bool cached = false;

  bool internal() const { return kind == AuthBackendKind::kInternal; }
};

// One entry of auth_backends.
struct AuthStep {
  AuthSource authn;
  AuthSource authz;
};
using AuthChain = std::vector<AuthStep>;

// For the node's connections to a back end.
struct ClientTlsConfig {
  std::string ca_file = {};  // empty: the system's authorities
  std::string cert_file = {};
  std::string key_file = {};
  bool verify = true;
};

inline constexpr std::uint64_t kAuthTimeoutMs = 5000;

struct LdapBind {
  enum class As : unsigned char { kUser, kAnonymous, kAccount };
  As as = As::kUser;
  std::string dn = {};
  std::string password = {};
};

struct LdapConfig {
  std::map<std::string, std::string> servers;  // by the last part of their keys
  std::uint64_t port = 0;                      // 0: 389, or 636 with use_ssl
  bool use_ssl = false;
  bool use_starttls = false;
  ClientTlsConfig tls;
  std::vector<std::string> tls_versions;  // empty: tlsv1.2 and tlsv1.3
  std::uint64_t timeout_ms = kAuthTimeoutMs;
  std::uint64_t refusal_delay_ms = 30'000;  // 0: every login reaches the directory
  std::uint64_t idle_timeout_ms = 300'000;
  std::uint64_t pool_size = 16;
  std::string user_dn_pattern = "${username}";
  std::string user_bind_pattern;  // empty: user_dn_pattern
  std::string lookup_attribute;   // empty: DNs are not looked up
  std::string lookup_base;
  std::string group_lookup_base;  // empty: lookup_base
  LdapBind lookup_bind;
  LdapBind other_bind;
  // Erlang terms. An empty query allows everything, or gives no tags.
  std::string vhost_query;
  std::string resource_query;
  std::string topic_query;
  std::string tag_queries;

  bool allows_tls(std::string_view version) const {
    for (const std::string& one : tls_versions) {
      if (one == version) return true;
    }
    return tls_versions.empty();
  }
};

struct ScopeAlias {
  std::string alias = {};
  std::string scopes = {};  // separated by spaces
};

// A resource server: a name under which tokens are issued for this cluster.
struct TokenAudience {
  std::string id = {};
  std::string provider = {};                     // a key of OAuth2Config::providers
  std::optional<std::string> scope_prefix = {};  // none: the id and a dot
  std::string additional_scopes_key = {};
  std::map<std::string, std::string> username_claims = {};
  std::map<std::string, ScopeAlias> scope_aliases = {};
};

// An identity provider: who signs the tokens, and where its keys are.
struct TokenProvider {
  std::string key_prefix = {};  // of its configuration keys
  std::string issuer = {};
  std::optional<bool> verify_issuer = {};
  std::vector<std::string> accepted_issuers = {};  // further values of the claim iss
  std::string discovery_path = ".well-known/openid-configuration";
  std::map<std::string, std::string> discovery_parameters = {};
  std::string jwks_uri = {};
  ClientTlsConfig tls = {};
  std::vector<std::string> algorithms = {};              // empty: all that fit the key
  std::map<std::string, std::string> signing_keys = {};  // key id to file
  std::map<std::string, std::string> inline_keys = {};   // key id to PEM text or JWK
  std::string default_key = {};
  // For the management UI; empty: from discovery.
  std::string authorization_endpoint = {};
  std::string token_endpoint = {};

  bool checks_issuer() const {
    return verify_issuer.value_or(true) && !(issuer.empty() && accepted_issuers.empty());
  }
  // Without the parameters. `base` is the issuer, as the node or a browser reaches it.
  std::string discovery_url(const std::string& base) const {
    const std::string_view path = discovery_path;
    return base + (base.ends_with('/') ? "" : "/") +
           std::string(path.substr(path.starts_with('/') ? 1 : 0));
  }
};

// In both maps, the settings directly under auth_oauth2 have the key "". In a complete
// configuration each audience has its defaults filled in, and each provider is in use.
struct OAuth2Config {
  std::map<std::string, TokenAudience> audiences;
  std::map<std::string, TokenProvider> providers;
  std::string default_provider;
  bool verify_aud = true;
  bool require_exp = false;
};

struct HttpAuthConfig {
  bool post = false;
  std::string user_url = "http://localhost:8000/auth/user";
  std::string vhost_url = "http://localhost:8000/auth/vhost";
  std::string resource_url = "http://localhost:8000/auth/resource";
  std::string topic_url = "http://localhost:8000/auth/topic";
  std::uint64_t timeout_ms = kAuthTimeoutMs;
  std::uint64_t connect_timeout_ms = kAuthTimeoutMs;
  ClientTlsConfig tls;
};

// How the management UI gets a token for one resource server.
struct BrowserLogin {
  std::string audience = {};
  std::string label = {};
  bool disabled = false;
  std::string provider = {};  // a key of OAuth2Config::providers
  std::string client_id = {};
  std::string scopes = {};
  std::string provider_url = {};
  std::string metadata_url = {};
  std::map<std::string, std::string> authorization_parameters = {};
  std::map<std::string, std::string> token_parameters = {};

  bool operator==(const BrowserLogin&) const = default;
};

// management.oauth_*.
struct BrowserLoginConfig {
  bool enabled = false;
  bool hide_password_form = true;
  std::map<std::string, BrowserLogin> given;  // the settings for all resource servers: ""
  std::vector<BrowserLogin> offered;          // with their defaults filled in
};

struct AuthConfig {
  AuthChain chain = {AuthStep{}};
  AuthChain http_chain = {AuthStep{}};  // for the HTTP API
  std::uint64_t cache_ttl_ms = 15'000;
  bool cache_refusals = false;
  std::uint64_t recheck_interval_ms = 60'000;  // 0: never
  bool basic_auth_disabled = false;
  LdapConfig ldap;
  OAuth2Config oauth2;
  HttpAuthConfig http;
  BrowserLoginConfig browser;

  bool uses(AuthBackendKind kind) const {
    for (const AuthChain* steps : {&chain, &http_chain}) {
      for (const AuthStep& step : *steps) {
        if (step.authn.kind == kind || step.authz.kind == kind) return true;
      }
    }
    return false;
  }
  bool uses_external() const {
    return uses(AuthBackendKind::kLdap) || uses(AuthBackendKind::kOAuth2) ||
           uses(AuthBackendKind::kHttp);
  }
  // After this time a request to that back end counts as failed.
  std::uint64_t timeout_ms(AuthBackendKind kind) const {
    if (kind == AuthBackendKind::kLdap) return ldap.timeout_ms;
    return kind == AuthBackendKind::kHttp ? http.timeout_ms : kAuthTimeoutMs;
  }
};

}  // namespace ringtail::runtime
