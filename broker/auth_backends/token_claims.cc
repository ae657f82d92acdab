#include "broker/auth_backends/token_claims.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/auth_backends/signing_key.h"
#include "broker/auth_backends/words.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kTokenScopesMax = 2048;
// A claim that scopes repeat is at most a name.
constexpr std::size_t kClaimInScopeMax = 255;
// The issuer's clock may be ahead.
constexpr double kNotBeforeLeewayS = 60;
constexpr double kLatestExpiryS = 1e11;

using Texts = std::set<std::string>;

runtime::Status refused_claims(std::string why) {
  return {runtime::Code::kInvalid, std::move(why)};
}

// A list of texts, or one text of words.
void add_claim_texts(const Json& value, const std::string& prefix, Texts& texts) {
  if (value.is_string()) {
    for (const std::string& word : split_words(value.get_ref<const std::string&>()))
      texts.insert(prefix + word);
  } else if (value.is_array()) {
    for (const Json& item : value) {
      if (item.is_string()) texts.insert(prefix + item.get<std::string>());
    }
  }
}

// A list on the way stands for each of its items. An object at the end has the unprefixed scopes
// of each resource server.
void add_scopes_at(const Json& value, std::span<const std::string> path,
                   const std::string& audience, Texts& scopes) {
  if (path.empty()) {
    const auto own = value.find(audience);
    own == value.end() ? add_claim_texts(value, "", scopes)
                       : add_claim_texts(*own, audience + '.', scopes);
  } else if (value.is_array()) {
    for (const Json& item : value) add_scopes_at(item, path, audience, scopes);
  } else if (const auto found = value.find(path.front()); found != value.end()) {
    add_scopes_at(*found, path.subspan(1), audience, scopes);
  }
}

Texts scopes_of_claims(const Json& claims, const runtime::TokenAudience& audience) {
  Texts scopes;
  // The second is where Keycloak puts them.
  for (const std::string& key :
       split_words("scope authorization.permissions.scopes " + audience.additional_scopes_key)) {
    add_scopes_at(claims, claims.contains(key) ? std::vector{key} : split_words(key, "."),
                  audience.id, scopes);
  }
  Texts expanded = scopes;
  for (const auto& [key, alias] : audience.scope_aliases) {
    if (scopes.contains(alias.alias)) add_claim_texts(alias.scopes, "", expanded);
  }
  return expanded;
}

runtime::Status read_lifetime(const Json& claims, bool must_expire, std::uint64_t now_ms,
                              Principal& user) {
  const double now_s = static_cast<double>(now_ms) / 1000;
  const Json begin = claims.value("nbf", Json(0));
  if (!begin.is_number() || begin.get<double>() > now_s + kNotBeforeLeewayS)
    return refused_claims("the token is not valid yet");
  const auto end = claims.find("exp");
  if (end == claims.end())
    return must_expire ? refused_claims("the token has no exp claim") : runtime::Status();
  if (!end->is_number()) return refused_claims("the token's exp claim is not a number");
  if (end->get<double>() <= now_s) {
    return refused_claims(
        fmt::format("the token expired {:.0f} s ago", now_s - end->get<double>()));
  }
  user.expires_at_ms =
      static_cast<std::uint64_t>(std::min(end->get<double>(), kLatestExpiryS) * 1000);
  return {};
}

std::string name_of_claims(const Json& claims, const runtime::TokenAudience& audience) {
  std::vector<std::string> sources;
  sources.reserve(audience.username_claims.size() + 2);
  for (const auto& [position, claim] : audience.username_claims) sources.push_back(claim);
  sources.insert(sources.end(), {"sub", "client_id"});
  for (const std::string& claim : sources) {
    if (std::string name = text_member(claims, claim); !name.empty()) return name;
  }
  return "unknown";
}

}  // namespace

runtime::Result<const runtime::TokenAudience*> audience_of(const Json& claims,
                                                           const runtime::OAuth2Config& config) {
  if (!config.verify_aud) return &config.audiences.begin()->second;
  Texts named;
  add_claim_texts(claims.value("aud", Json()), "", named);
  const runtime::TokenAudience* chosen = nullptr;
  std::vector<std::string_view> ids;
  for (const auto& [key, audience] : config.audiences) {
    ids.emplace_back(audience.id);
    if (!named.contains(audience.id)) continue;
    if (chosen != nullptr)
      return refused_claims("the token's audience names several resource servers");
    chosen = &audience;
  }
  if (chosen != nullptr) return chosen;
  return refused_claims(fmt::format("the token's audience [{}] does not include '{}'",
                                    fmt::to_string(fmt::join(named, ", ")).substr(0, 100),
                                    fmt::join(ids, "' or '")));
}

runtime::Result<Principal> principal_of_claims(const Json& claims,
                                               const runtime::TokenAudience& audience,
                                               bool must_expire, std::uint64_t now_ms) {
  Principal user{.name = name_of_claims(claims, audience)};
  RT_TRY(read_lifetime(claims, must_expire, now_ms, user));
  const std::string prefix = audience.scope_prefix.value_or(audience.id + '.');
  const auto claim_text = [&claims](const std::string& name) -> std::optional<std::string> {
    std::string text = text_member(claims, name);
    if (text.empty() || text.size() > kClaimInScopeMax) return std::nullopt;
    return text;
  };
  user.scopes.set_prefix(prefix);
  std::size_t count = 0;
  for (const std::string& prefixed : scopes_of_claims(claims, audience)) {
    if (!prefixed.starts_with(prefix)) continue;
    if (++count > kTokenScopesMax)
      return refused_claims(fmt::format("the token has more than {} scopes", kTokenScopesMax));
    const std::string_view scope = std::string_view(prefixed).substr(prefix.size());
    if (scope.starts_with("tag:")) user.tags.emplace_back(scope.substr(4));
    user.scopes.add(scope, claim_text);
  }
  return user;
}

}  // namespace ringtail::broker
