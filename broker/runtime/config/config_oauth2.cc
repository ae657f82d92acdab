// auth_oauth2.*: resource servers and identity providers.
#include "broker/runtime/config/config_oauth2.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <map>
#include <set>
#include <utility>

#include "broker/runtime/config/config_key.h"
#include "broker/runtime/config/token_algorithms.h"
#include "broker/runtime/text/web_url.h"

namespace ringtail::runtime {

namespace {

template <bool OAuth2Config::*kFlag>
std::string apply_oauth2_flag(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.auth.oauth2.*kFlag, value);
}

std::string apply_default_provider(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.auth.oauth2.default_provider, value);
}

// --- resource servers ---

GroupedKey audience_key(const ConfigDraft& draft) { return {draft.key, "resource_servers"}; }

TokenAudience& audience_of_key(ConfigDraft& draft) {
  const std::string name = audience_key(draft).name;
  return draft.config.auth.oauth2.audiences.try_emplace(name, TokenAudience{.id = name})
      .first->second;
}

template <std::string TokenAudience::*kText>
std::string apply_audience_text(ConfigDraft& draft, std::string_view value) {
  return apply_text(audience_of_key(draft).*kText, value);
}

std::string apply_scope_prefix(ConfigDraft& draft, std::string_view value) {
  audience_of_key(draft).scope_prefix = value;
  return {};
}

std::string apply_username_claim(ConfigDraft& draft, std::string_view value) {
  return apply_text(audience_of_key(draft).username_claims[audience_key(draft).entry()], value);
}

std::string apply_scope_alias(ConfigDraft& draft, std::string_view value) {
  const std::vector<std::string> setting = audience_key(draft).setting;
  ScopeAlias& alias = audience_of_key(draft).scope_aliases[setting[1]];
  if (setting.size() > 2 && setting[2] == "alias") return apply_text(alias.alias, value);
  if (alias.alias.empty()) alias.alias = setting[1];
  return apply_text(alias.scopes, value);
}

// Settings outside resource_servers are the defaults of those inside.
void inherit_audience_defaults(OAuth2Config& oauth2) {
  const TokenAudience root = oauth2.audiences[""];
  if (root.id.empty()) oauth2.audiences.erase("");
  for (auto& [name, audience] : oauth2.audiences) {
    if (audience.provider.empty()) audience.provider = oauth2.default_provider;
    if (!audience.scope_prefix) audience.scope_prefix = root.scope_prefix;
    if (audience.additional_scopes_key.empty()) {
      audience.additional_scopes_key = root.additional_scopes_key;
    }
    if (audience.username_claims.empty()) audience.username_claims = root.username_claims;
    if (audience.scope_aliases.empty()) audience.scope_aliases = root.scope_aliases;
  }
}

void drop_repeated_audiences(ConfigDraft& draft) {
  auto& audiences = draft.config.auth.oauth2.audiences;
  std::set<std::string> ids;
  for (auto at = audiences.begin(); at != audiences.end();) {
    if (ids.insert(at->second.id).second) {
      ++at;
      continue;
    }
    draft.config.warnings.push_back(fmt::format(
        "auth_oauth2.resource_servers.{} has no effect: another resource server has the id '{}'",
        at->first, at->second.id));
    at = audiences.erase(at);
  }
}

// --- providers ---

GroupedKey provider_key(const ConfigDraft& draft) { return {draft.key, "oauth_providers"}; }

TokenProvider& provider_of_key(ConfigDraft& draft) {
  const std::string name = provider_key(draft).name;
  TokenProvider& provider = draft.config.auth.oauth2.providers[name];
  provider.key_prefix = name.empty() ? "auth_oauth2" : "auth_oauth2.oauth_providers." + name;
  return provider;
}

template <std::string TokenProvider::*kText>
std::string apply_provider_text(ConfigDraft& draft, std::string_view value) {
  return apply_text(provider_of_key(draft).*kText, value);
}

template <std::string TokenProvider::*kUrl>
std::string apply_provider_endpoint(ConfigDraft& draft, std::string_view value) {
  return apply_provider_url(provider_of_key(draft).*kUrl, value);
}

template <std::map<std::string, std::string> TokenProvider::*kEntries>
std::string apply_provider_entry(ConfigDraft& draft, std::string_view value) {
  return apply_text((provider_of_key(draft).*kEntries)[provider_key(draft).entry()], value);
}

std::string apply_provider_tls(ConfigDraft& draft, std::string_view value) {
  return apply_client_tls(provider_of_key(draft).tls, draft, value);
}

std::string apply_verify_issuer(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(provider_of_key(draft).verify_issuer.emplace(), value);
}

std::string apply_accepted_issuer(ConfigDraft& draft, std::string_view value) {
  return apply_text(provider_of_key(draft).accepted_issuers.emplace_back(), value);
}

std::string apply_token_algorithm(ConfigDraft& draft, std::string_view value) {
  if (!is_token_algorithm(value)) {
    return fmt::format("is not a supported algorithm ({})", fmt::join(kTokenAlgorithms, ", "));
  }
  provider_of_key(draft).algorithms.emplace_back(value);
  return {};
}

Status check_provider(const TokenProvider& provider) {
  const std::string& prefix = provider.key_prefix;
  if (provider.issuer.empty() && provider.jwks_uri.empty() && provider.signing_keys.empty() &&
      provider.inline_keys.empty()) {
    return {Code::kInvalid,
            fmt::format("the back end 'oauth2' needs {}.issuer, .jwks_uri or .signing_keys.ID",
                        prefix)};
  }
  if (provider.checks_issuer()) return {};
  if (provider.verify_issuer.value_or(false)) {
    return {
        Code::kInvalid,
        fmt::format("{0}.verify_issuer = true needs {0}.issuer or .accepted_issuers.1", prefix)};
  }
  if (provider.accepted_issuers.empty()) return {};
  return {
      Code::kInvalid,
      fmt::format("{0}.verify_issuer = false and {0}.accepted_issuers exclude each other", prefix)};
}

// Keeps only the providers that a resource server uses.
Status resolve_providers(ConfigDraft& draft) {
  OAuth2Config& oauth2 = draft.config.auth.oauth2;
  const auto unknown = [](const std::string& key, const std::string& name) {
    return Status(Code::kInvalid,
                  fmt::format("{}: '{}' is not one of auth_oauth2.oauth_providers", key, name));
  };
  if (!oauth2.default_provider.empty() && !oauth2.providers.contains(oauth2.default_provider)) {
    return unknown("auth_oauth2.default_oauth_provider", oauth2.default_provider);
  }
  std::map<std::string, TokenProvider> used;
  for (const auto& [name, audience] : oauth2.audiences) {
    const auto found = oauth2.providers.find(audience.provider);
    if (found == oauth2.providers.end() && audience.provider.empty()) {
      return check_provider({.key_prefix = "auth_oauth2"});
    }
    if (found == oauth2.providers.end()) {
      return unknown(fmt::format("auth_oauth2.resource_servers.{}.oauth_provider_id", name),
                     audience.provider);
    }
    RT_TRY(check_provider(found->second));
    used.insert(*found);
  }
  for (const auto& [name, provider] : oauth2.providers) {
    if (used.contains(name)) continue;
    draft.config.warnings.push_back(fmt::format(
        "the provider settings directly under {} have no effect: no resource server uses them",
        provider.key_prefix));
  }
  oauth2.providers = std::move(used);
  return {};
}

constexpr std::array kOAuth2Keys = {
    applied("auth_oauth2.resource_server_id auth_oauth2.resource_servers.*.id",
            apply_audience_text<&TokenAudience::id>, "audience that tokens must name"),
    applied("auth_oauth2.resource_servers.*.oauth_provider_id",
            apply_audience_text<&TokenAudience::provider>,
            "the [provider](../operate/oauth2.md#several-providers) that signs "
            "this resource server's tokens"),
    applied("auth_oauth2.default_oauth_provider", apply_default_provider,
            "the provider of all other resource servers (default: the settings directly under "
            "`auth_oauth2`)"),
    applied("auth_oauth2.scope_prefix auth_oauth2.resource_servers.*.scope_prefix",
            apply_scope_prefix, "prefix of the scopes that count (default: the id and a dot)"),
    applied(
        "auth_oauth2.additional_scopes_key auth_oauth2.resource_servers.*.additional_scopes_key",
        apply_audience_text<&TokenAudience::additional_scopes_key>,
        "further claims that hold scopes, separated by spaces; dots select nested claims"),
    applied("auth_oauth2.scope_aliases.* auth_oauth2.scope_aliases.*.alias "
            "auth_oauth2.scope_aliases.*.scope auth_oauth2.resource_servers.*.scope_aliases.* "
            "auth_oauth2.resource_servers.*.scope_aliases.*.alias "
            "auth_oauth2.resource_servers.*.scope_aliases.*.scope",
            apply_scope_alias, "the scopes, separated by spaces, that an alias stands for"),
    applied("auth_oauth2.preferred_username_claims.* "
            "auth_oauth2.resource_servers.*.preferred_username_claims.*",
            apply_username_claim, "claims to take the username from, before `sub` and `client_id`"),
    applied("auth_oauth2.verify_aud", apply_oauth2_flag<&OAuth2Config::verify_aud>,
            "`false` accepts any audience, if there is only one resource server"),
    applied("auth_oauth2.require_exp", apply_oauth2_flag<&OAuth2Config::require_exp>,
            "`true` refuses tokens that never expire (default: `false`)"),

    applied("auth_oauth2.issuer auth_oauth2.oauth_providers.*.issuer",
            apply_provider_endpoint<&TokenProvider::issuer>,
            "URL for OpenID Connect discovery, which tokens must name in `iss`"),
    applied("auth_oauth2.accepted_issuers.* auth_oauth2.oauth_providers.*.accepted_issuers.*",
            apply_accepted_issuer, "further [values of `iss`](../operate/oauth2.md#the-issuer)"),
    applied("auth_oauth2.verify_issuer auth_oauth2.oauth_providers.*.verify_issuer",
            apply_verify_issuer, "`false` accepts any `iss`"),
    applied("auth_oauth2.discovery_endpoint_path "
            "auth_oauth2.oauth_providers.*.discovery_endpoint_path",
            apply_provider_text<&TokenProvider::discovery_path>,
            "path below the issuer (default: `.well-known/openid-configuration`)"),
    applied("auth_oauth2.discovery_endpoint_params.* "
            "auth_oauth2.oauth_providers.*.discovery_endpoint_params.*",
            apply_provider_entry<&TokenProvider::discovery_parameters>,
            "query parameter of the discovery request"),
    applied("auth_oauth2.jwks_uri auth_oauth2.jwks_url auth_oauth2.oauth_providers.*.jwks_uri",
            apply_provider_endpoint<&TokenProvider::jwks_uri>,
            "URL of the signing keys (default: from discovery)"),
    applied("auth_oauth2.signing_keys.** auth_oauth2.oauth_providers.*.signing_keys.**",
            apply_provider_entry<&TokenProvider::signing_keys>,
            "file with the key of this id: a PEM public key, a certificate or a JWK"),
    applied("auth_oauth2.inline_signing_keys.** "
            "auth_oauth2.oauth_providers.*.inline_signing_keys.**",
            apply_provider_entry<&TokenProvider::inline_keys>, "the same key as text"),
    applied("auth_oauth2.default_key auth_oauth2.oauth_providers.*.default_key",
            apply_provider_text<&TokenProvider::default_key>, "key id for tokens without `kid`"),
    applied("auth_oauth2.algorithms.* auth_oauth2.oauth_providers.*.algorithms.*",
            apply_token_algorithm, "accepted signature algorithms (default: all that fit the key)"),
    applied("auth_oauth2.authorization_endpoint "
            "auth_oauth2.oauth_providers.*.authorization_endpoint",
            apply_provider_endpoint<&TokenProvider::authorization_endpoint>,
            "the issuer's login page (default: from discovery)"),
    applied("auth_oauth2.token_endpoint auth_oauth2.oauth_providers.*.token_endpoint",
            apply_provider_endpoint<&TokenProvider::token_endpoint>,
            "where the management UI gets its token (default: from discovery)"),
    applied("auth_oauth2.https.cacertfile auth_oauth2.oauth_providers.*.https.cacertfile",
            apply_provider_tls,
            "PEM file with the CAs to trust for the provider (default: the system's)"),
    applied(
        "auth_oauth2.https.verify auth_oauth2.https.peer_verification "
        "auth_oauth2.oauth_providers.*.https.verify",
        apply_provider_tls,
        "`verify_peer` (default) checks the server's certificate and name; `verify_none` does not"),

    refused("auth_oauth2.https.crl_check auth_oauth2.oauth_providers.*.https.crl_check",
            "revocation lists are not checked for back ends", "false"),
    refused("auth_oauth2.scope_pattern_syntax auth_oauth2.resource_servers.*.scope_pattern_syntax",
            "scopes are wildcard patterns", "wildcard"),
    ignored("auth_oauth2.resource_server_type auth_oauth2.resource_servers.*.resource_server_type",
            "rich authorisation requests grant nothing"),
    ignored("auth_oauth2.end_session_endpoint auth_oauth2.oauth_providers.*.end_session_endpoint",
            "logging out of the UI leaves the session at the issuer"),
    ignored("auth_oauth2.oauth_providers.*.https.depth "
            "auth_oauth2.oauth_providers.*.https.hostname_verification",
            "`verify_peer` always checks the whole chain and the name"),
    refused("auth_oauth2.oauth_providers.** auth_oauth2.resource_servers.**",
            "a provider or resource server has no such setting"),
    ignored("auth_oauth2.**", "the back end has no such setting"),
};

}  // namespace

std::span<const ConfigKey> oauth2_keys() { return kOAuth2Keys; }

// Whoever can change the keys in transit can make tokens.
std::string apply_provider_url(std::string& target, std::string_view value) {
  const auto url = parse_web_url(value);
  if (!url || !url->is_private()) return "is not an https:// URL (http:// needs a loopback host)";
  return apply_text(target, value);
}

Status oauth2_done(ConfigDraft& draft) {
  OAuth2Config& oauth2 = draft.config.auth.oauth2;
  inherit_audience_defaults(oauth2);
  drop_repeated_audiences(draft);
  if (oauth2.audiences.empty()) {
    return {Code::kInvalid, "the back end 'oauth2' needs auth_oauth2.resource_server_id"};
  }
  if (!oauth2.verify_aud && oauth2.audiences.size() > 1) {
    oauth2.verify_aud = true;
    draft.config.warnings.emplace_back(
        "auth_oauth2.verify_aud = false has no effect: the audience chooses among several "
        "resource servers");
  }
  return resolve_providers(draft);
}

}  // namespace ringtail::runtime
