// auth_backends and auth_cache: which back ends are asked, and in which order.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>

#include "broker/runtime/config/config_key.h"

namespace ringtail::runtime {

namespace {

void name_backend(BackendNames& names, std::string_view key, std::string_view value) {
  const std::string_view alias = name_behind(value, "rabbit_auth_backend_");
  std::string_view name = alias.empty() ? value : alias;
  if (name == "oauth") name = "oauth2";
  if (key.ends_with(".authn") || (!key.ends_with(".authz") && names.authn.empty())) {
    names.authn = name;
  }
  if (key.ends_with(".authz") || names.authz.empty()) names.authz = name;
}

std::string apply_backend(ConfigDraft& draft, std::string_view value) {
  std::uint64_t position = 0;
  if (!parse_whole_number(draft.part, position)) return "needs a number in its key";
  const std::string chain = draft.key.substr(0, draft.key.find("." + draft.part));
  name_backend(draft.auth_chains[chain][position], draft.key, value);
  return {};
}

std::string apply_cached_backend(ConfigDraft& draft, std::string_view value) {
  name_backend(draft.cached_backend, draft.key, value);
  return {};
}

template <std::uint64_t AuthConfig::*kTime>
std::string apply_auth_interval(ConfigDraft& draft, std::string_view value) {
  std::uint64_t& time_ms = draft.config.auth.*kTime;
  const bool valid = parse_whole_number(value, time_ms) && time_ms <= UINT32_MAX;
  return valid ? "" : "is not a time in milliseconds";
}

std::string apply_cache_refusals(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.auth.cache_refusals, value);
}

// `cached` is what "cache" stands for. An error says why the back end cannot be used.
Result<AuthSource> source_named(const AuthConfig& auth, const std::string& given,
                                const std::string& cached) {
  const bool via_cache = given == "cache";
  const std::string& name = via_cache ? cached : given;
  const auto unusable = [&name](std::string_view why) {
    return Status(Code::kInvalid, fmt::format("the back end '{}' {}", name, why));
  };
  if (name.empty() || name == "internal") return AuthSource{};
  if (name == "http") return AuthSource{AuthBackendKind::kHttp, via_cache};
  if (name == "ldap") {
    if (auth.ldap.servers.empty()) return unusable("needs auth_ldap.servers.1");
    return AuthSource{AuthBackendKind::kLdap, via_cache};
  }
  if (name != "oauth2") return unusable("is not supported (internal, ldap, oauth2, http, cache)");
  if (auth.oauth2.audiences.empty()) return unusable("needs auth_oauth2.resource_server_id");
  return AuthSource{AuthBackendKind::kOAuth2, false};  // tokens are checked locally
}

// An entry that cannot be used is skipped, unless that would admit nobody or widen permissions.
Result<AuthChain> resolve_chain(ConfigDraft& draft, const std::string& key,
                                const NamedChain& named) {
  AuthChain chain;
  Status skipped;
  bool restricts = false;  // a skipped entry would have limited users who can log in
  for (const auto& [position, names] : named) {
    const auto authn = source_named(draft.config.auth, names.authn, draft.cached_backend.authn);
    const auto authz = source_named(draft.config.auth, names.authz, draft.cached_backend.authz);
    if (authn.ok() && authz.ok()) {
      if (restricts) return skipped.within(key);
      chain.push_back({authn.value(), authz.value()});
      continue;
    }
    if (!restricts) skipped = authn.ok() ? authz.status() : authn.status();
    restricts = restricts || authn.ok();
    draft.config.warnings.push_back(fmt::format("{}.{} is skipped: {}", key, position,
                                                (authn.ok() ? authz : authn).status().text()));
  }
  if (chain.empty()) return skipped.within(key);
  return chain;
}

constexpr std::array kAuthChainKeys = {
    applied("auth_backends.* auth_backends.*.authn auth_backends.*.authz", apply_backend,
            "[back ends](../operate/authentication.md) in the order in which they are tried: "
            "`internal` "
            "(default), `ldap`, `oauth2`, `http` or `cache`"),
    applied("http_dispatch.auth_backends.* http_dispatch.auth_backends.*.authn "
            "http_dispatch.auth_backends.*.authz",
            apply_backend, "the same for the HTTP API (default: `auth_backends`)"),
    applied("auth_cache.cached_backend auth_cache.cached_backend.authn "
            "auth_cache.cached_backend.authz",
            apply_cached_backend,
            "back end that `cache` refers to in `auth_backends` (default: `internal`)"),
    applied("auth_cache.cache_ttl", apply_auth_interval<&AuthConfig::cache_ttl_ms>,
            "milliseconds for which `cache` keeps an answer (default: 15000)"),
    applied("auth_cache.cache_refusals", apply_cache_refusals,
            "`true` caches refusals too (default: `false`)"),
    ignored("auth_cache.**", "there is one kind of cache"),
    applied("auth_recheck_interval", apply_auth_interval<&AuthConfig::recheck_interval_ms>,
            "milliseconds after which a connection's LDAP or HTTP permissions are checked again; "
            "0 keeps them (default: 60000)"),
};

}  // namespace

std::span<const ConfigKey> auth_chain_keys() { return kAuthChainKeys; }

Status auth_chains_done(ConfigDraft& draft) {
  AuthConfig& auth = draft.config.auth;
  // "auth_backends" sorts first, so it is the default of the other chain.
  for (const auto& [key, named] : draft.auth_chains) {
    auto chain = resolve_chain(draft, key, named);
    RT_TRY(chain.status());
    auth.http_chain = chain.value();
    if (key == "auth_backends") auth.chain = std::move(chain).value();
  }
  return auth_backends_done(draft);
}

}  // namespace ringtail::runtime
