// management.oauth_*: the logins that the management UI offers.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <utility>

#include "broker/runtime/config/config_key.h"
#include "broker/runtime/config/config_oauth2.h"

namespace ringtail::runtime {

namespace {

GroupedKey login_key(const ConfigDraft& draft) { return {draft.key, "oauth_resource_servers"}; }

BrowserLogin& login_of_key(ConfigDraft& draft) {
  const std::string name = login_key(draft).name;
  return draft.config.auth.browser.given.try_emplace(name, BrowserLogin{.audience = name})
      .first->second;
}

template <std::string BrowserLogin::*kText>
std::string apply_login_text(ConfigDraft& draft, std::string_view value) {
  return apply_text(login_of_key(draft).*kText, value);
}

template <std::string BrowserLogin::*kUrl>
std::string apply_login_url(ConfigDraft& draft, std::string_view value) {
  return apply_provider_url(login_of_key(draft).*kUrl, value);
}

template <std::map<std::string, std::string> BrowserLogin::*kParameters>
std::string apply_login_parameter(ConfigDraft& draft, std::string_view value) {
  return apply_text((login_of_key(draft).*kParameters)[login_key(draft).entry()], value);
}

std::string apply_login_disabled(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(login_of_key(draft).disabled, value);
}

template <bool BrowserLoginConfig::*kFlag>
std::string apply_browser_flag(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.auth.browser.*kFlag, value);
}

std::string apply_disable_basic_auth(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.auth.basic_auth_disabled, value);
}

// What management.oauth_resource_servers has for this resource server, if anything.
BrowserLogin given_login(const BrowserLoginConfig& browser, const std::string& audience) {
  for (const auto& [name, login] : browser.given) {
    if (login.audience == audience) return login;
  }
  return {.audience = audience};
}

BrowserLogin with_login_defaults(BrowserLogin login, const BrowserLogin& shared,
                                 const TokenProvider& provider) {
  for (const auto text : {&BrowserLogin::client_id, &BrowserLogin::scopes,
                          &BrowserLogin::provider_url, &BrowserLogin::metadata_url}) {
    if ((login.*text).empty()) login.*text = shared.*text;
  }
  for (const auto parameters :
       {&BrowserLogin::authorization_parameters, &BrowserLogin::token_parameters}) {
    if ((login.*parameters).empty()) login.*parameters = shared.*parameters;
  }
  if (login.scopes.empty()) login.scopes = "openid profile";
  if (login.provider_url.empty()) login.provider_url = provider.issuer;
  if (login.metadata_url.empty()) login.metadata_url = provider.discovery_url(login.provider_url);
  return login;
}

// A login that differs from an earlier one only in its resource server would get the same token.
bool repeats_a_login(const BrowserLoginConfig& browser, const BrowserLogin& login) {
  return std::any_of(browser.offered.begin(), browser.offered.end(), [&login](BrowserLogin other) {
    other.audience = login.audience;
    return other == login;
  });
}

void offer_login(ConfigDraft& draft, const TokenAudience& audience) {
  AuthConfig& auth = draft.config.auth;
  TokenProvider& provider = auth.oauth2.providers.at(audience.provider);
  const BrowserLogin given = given_login(auth.browser, audience.id);
  if (given.disabled) return;
  BrowserLogin login = with_login_defaults(given, given_login(auth.browser, ""), provider);
  login.provider = audience.provider;
  if (login.client_id.empty() || login.provider_url.empty()) {
    draft.config.warnings.push_back(
        fmt::format("the management UI offers no login for the resource server '{}': it has no {}",
                    audience.id, login.client_id.empty() ? "oauth_client_id" : "issuer"));
    return;
  }
  // Some providers name themselves in `iss` as the browser has reached them. A URL that several
  // providers share does not say whose name it is.
  if (provider.checks_issuer() &&
      (!given.provider_url.empty() || auth.oauth2.providers.size() == 1)) {
    provider.accepted_issuers.push_back(login.provider_url);
  }
  if (!repeats_a_login(auth.browser, login)) auth.browser.offered.push_back(std::move(login));
}

void note_unknown_logins(ConfigDraft& draft) {
  const AuthConfig& auth = draft.config.auth;
  for (const auto& [name, login] : auth.browser.given) {
    bool known = name.empty();
    for (const auto& [key, audience] : auth.oauth2.audiences) {
      known = known || audience.id == login.audience;
    }
    if (known) continue;
    draft.config.warnings.push_back(fmt::format(
        "management.oauth_resource_servers.{} has no effect: no resource server has the id '{}'",
        name, login.audience));
  }
}

constexpr std::array kBrowserLoginKeys = {
    applied("management.disable_basic_auth", apply_disable_basic_auth,
            "`true` makes the HTTP API accept bearer tokens only"),
    applied("management.oauth_enabled", apply_browser_flag<&BrowserLoginConfig::enabled>,
            "`true` offers login to the management UI through the issuer"),
    applied("management.oauth_disable_basic_auth",
            apply_browser_flag<&BrowserLoginConfig::hide_password_form>,
            "`false` shows the password form too (default: `true`)"),
    applied("management.oauth_resource_servers.*.id", apply_login_text<&BrowserLogin::audience>,
            "the resource server that these settings are for (default: the name in the key)"),
    applied("management.oauth_resource_servers.*.label", apply_login_text<&BrowserLogin::label>,
            "its name on the login page (default: its id)"),
    applied("management.oauth_resource_servers.*.disabled", apply_login_disabled,
            "`true` leaves it off the login page"),
    applied("management.oauth_client_id management.oauth_resource_servers.*.oauth_client_id",
            apply_login_text<&BrowserLogin::client_id>, "the UI's client id at the issuer"),
    applied("management.oauth_scopes management.oauth_resource_servers.*.oauth_scopes",
            apply_login_text<&BrowserLogin::scopes>,
            "scopes that the UI requests (default: `openid profile`)"),
    applied("management.oauth_provider_url management.oauth_resource_servers.*.oauth_provider_url",
            apply_login_url<&BrowserLogin::provider_url>,
            "the issuer as browsers reach it (default: the provider's `issuer`)"),
    applied("management.oauth_metadata_url management.oauth_resource_servers.*.oauth_metadata_url",
            apply_login_url<&BrowserLogin::metadata_url>,
            "the discovery document as browsers reach it"),
    applied("management.oauth_authorization_endpoint_params.* "
            "management.oauth_resource_servers.*.oauth_authorization_endpoint_params.*",
            apply_login_parameter<&BrowserLogin::authorization_parameters>,
            "further parameter of the login request, such as `audience`"),
    applied("management.oauth_token_endpoint_params.* "
            "management.oauth_resource_servers.*.oauth_token_endpoint_params.*",
            apply_login_parameter<&BrowserLogin::token_parameters>,
            "further parameter of the token request"),
    ignored("management.oauth_client_secret management.oauth_response_type "
            "management.oauth_initiated_logon_type management.oauth_resource_servers.**",
            "the UI is a public client that uses the authorisation code flow with PKCE"),
};

}  // namespace

std::span<const ConfigKey> browser_login_keys() { return kBrowserLoginKeys; }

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
  note_unknown_logins(draft);
  browser.offered.clear();
  for (const auto& [name, audience] : auth.oauth2.audiences) offer_login(draft, audience);
  if (!browser.offered.empty()) return {};
  // RabbitMQ starts too, and its own example for Entra ID has no issuer.
  browser.enabled = false;
  draft.config.warnings.emplace_back(
      "management.oauth_enabled has no effect: it needs a resource server that is not disabled, "
      "with management.oauth_client_id, and auth_oauth2.issuer or management.oauth_provider_url");
  return {};
}

}  // namespace ringtail::runtime
