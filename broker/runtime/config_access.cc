// Who may log in, and how: RabbitMQ's keys.
#include <algorithm>
#include <array>
#include <limits>

#include "broker/runtime/config_key.h"

namespace ringtail::runtime {

namespace {

constexpr std::uint64_t kCountLargest = std::numeric_limits<std::uint32_t>::max();

std::string apply_loopback_user(ConfigDraft& draft, std::string_view value) {
  bool local = false;
  if (std::string rule = apply_boolean(local, value); !rule.empty()) return rule;
  auto& users = draft.config.loopback_users;
  std::erase(users, draft.part);
  if (local) users.push_back(draft.part);
  return {};
}

std::string apply_none_loopback(ConfigDraft& draft, std::string_view value) {
  if (value != "none") return "is not 'none' (users go to loopback_users.NAME = true or false)";
  draft.loopback_none = true;
  return {};
}

std::string apply_mechanism(ConfigDraft& draft, std::string_view value) {
  if (value != "PLAIN" && value != "AMQPLAIN" && value != "EXTERNAL" && value != "ANONYMOUS") {
    return "is not a mechanism of this node (PLAIN, AMQPLAIN, EXTERNAL, ANONYMOUS)";
  }
  auto& mechanisms = draft.config.auth_mechanisms;
  if (!draft.mechanisms_given) mechanisms.clear();
  draft.mechanisms_given = true;
  std::erase(mechanisms, value);
  mechanisms.emplace_back(value);
  return {};
}

std::string apply_anonymous_user(ConfigDraft& draft, std::string_view value) {
  std::string rule = apply_text(draft.config.anonymous_user, value);
  if (value == "none") draft.config.anonymous_user.clear();
  return rule;
}

std::string apply_anonymous_pass(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.anonymous_pass, value);
}

// --- passwords ---

std::string apply_validator(ConfigDraft& draft, std::string_view value) {
  const std::string_view name = name_behind(value, "rabbit_credential_validator_");
  if (name != "accept_everything" && name != "min_password_length" && name != "password_regexp") {
    return "is not a known validator (rabbit_credential_validator_ followed by accept_everything, "
           "min_password_length or password_regexp)";
  }
  draft.validator = name;
  return {};
}

std::string apply_password_length(ConfigDraft& draft, std::string_view value) {
  if (parse_whole_number(value, draft.config.passwords.min_length)) return {};
  return "is not a length";
}

std::string apply_password_pattern(ConfigDraft& draft, std::string_view value) {
  return apply_pattern(draft.config.passwords.pattern, value);
}

std::string apply_hashing(ConfigDraft& draft, std::string_view value) {
  const std::string_view name = name_behind(value, "rabbit_password_hashing_");
  if (name != "sha256" && name != "sha512" && name != "md5") {
    return "is not a known algorithm (rabbit_password_hashing_ followed by sha256, sha512 or md5)";
  }
  draft.config.passwords.hashing = value;
  return {};
}

// Only the parameter of the chosen validator counts.
Status validator_done(ConfigDraft& draft) {
  constexpr std::uint64_t kUsualMinimum = 5;
  PasswordRules& rules = draft.config.passwords;
  if (draft.validator.empty() && (rules.min_length != 0 || !rules.pattern.empty())) {
    draft.config.warnings.emplace_back(
        "credential_validator.validation_backend is not set: passwords are not validated");
  }
  if (draft.validator != "password_regexp") {
    rules.pattern.clear();
  } else if (rules.pattern.empty()) {
    return {Code::kInvalid, "the password validator needs credential_validator.regexp"};
  }
  if (draft.validator != "min_password_length") {
    rules.min_length = 0;
  } else if (rules.min_length == 0) {
    rules.min_length = kUsualMinimum;
  }
  return {};
}

// --- back ends ---

void set_backend(AuthBackend& backend, std::string_view key, std::string_view value) {
  const std::string_view alias = name_behind(value, "rabbit_auth_backend_");
  const std::string_view name = alias.empty() ? value : alias;
  if (key.ends_with(".authn") || (!key.ends_with(".authz") && backend.authn.empty())) {
    backend.authn = name;
  }
  if (key.ends_with(".authz") || backend.authz.empty()) backend.authz = name;
}

std::string apply_backend(ConfigDraft& draft, std::string_view value) {
  std::uint64_t position = 0;
  if (!parse_whole_number(draft.part, position)) return "needs a number in its key";
  const std::string chain = draft.key.substr(0, draft.key.find("." + draft.part));
  set_backend(draft.auth_chains[chain][position], draft.key, value);
  return {};
}

std::string apply_cached_backend(ConfigDraft& draft, std::string_view value) {
  set_backend(draft.cached_backend, draft.key, value);
  return {};
}

bool is_internal_backend(const std::string& name, const std::string& cached) {
  const std::string& effective = name == "cache" ? cached : name;
  return effective.empty() || effective == "internal";
}

// Only internal users can log in here, with their internal permissions. That is safe if the first
// back end that checks their passwords also uses those permissions.
Status chain_done(ConfigDraft& draft, const std::string& key, const AuthChain& chain) {
  const AuthBackend& cached = draft.cached_backend;
  const auto first = std::find_if(chain.begin(), chain.end(), [&](const auto& entry) {
    return is_internal_backend(entry.second.authn, cached.authn);
  });
  if (first == chain.end() || !is_internal_backend(first->second.authz, cached.authz)) {
    return {Code::kInvalid,
            key +
                ": external back ends are not supported, and this chain would not admit internal "
                "users with their internal permissions; add 'internal' to it if that is intended"};
  }
  for (const auto& [position, backend] : chain) {
    if (is_internal_backend(backend.authn, cached.authn)) continue;
    draft.config.warnings.push_back(key + "." + std::to_string(position) + ": the back end '" +
                                    backend.authn + "' is not supported: its users cannot log in");
  }
  return {};
}

constexpr std::array kAccessKeys = {
    applied("loopback_users.**", apply_loopback_user,
            "`true` restricts the named user to loopback connections (default: only `guest` is "
            "restricted)"),
    applied("loopback_users", apply_none_loopback,
            "`none` lets every user connect from any address"),
    applied("auth_mechanisms.**", apply_mechanism,
            "SASL mechanisms to offer: `PLAIN`, `AMQPLAIN`, `EXTERNAL`, `ANONYMOUS` (default: "
            "`PLAIN` and `AMQPLAIN`)"),
    applied("anonymous_login_user", apply_anonymous_user,
            "user for `ANONYMOUS` logins; `none` refuses them (default: `guest`)"),
    applied("anonymous_login_pass", apply_anonymous_pass,
            "password for `ANONYMOUS` logins (default: `guest`)"),
    applied("auth_backends.* auth_backends.*.authn auth_backends.*.authz "
            "http_dispatch.auth_backends.* http_dispatch.auth_backends.*.authn "
            "http_dispatch.auth_backends.*.authz",
            apply_backend,
            "must include `internal` for both authentication and authorisation; users of other "
            "backends cannot log in"),
    applied("auth_cache.cached_backend auth_cache.cached_backend.authn "
            "auth_cache.cached_backend.authz",
            apply_cached_backend,
            "backend that `cache` refers to in `auth_backends` (default: `internal`)"),
    ignored("auth_cache.** auth_http.** auth_ldap.** auth_oauth2.**",
            "external back ends are not used"),
    applied("credential_validator.validation_backend", apply_validator,
            "validator for passwords set through the HTTP API, `ringtailctl` or imported "
            "definitions: `rabbit_credential_validator_min_password_length`, `..._password_regexp` "
            "or `..._accept_everything`"),
    applied("credential_validator.min_length", apply_password_length,
            "minimum password length in bytes (default: 5)"),
    applied("credential_validator.regexp", apply_password_pattern,
            "regular expression that passwords must match"),
    ignored("credential_validator.**", "no built-in validator uses it"),
    applied("password_hashing_module", apply_hashing,
            "hashing algorithm for new passwords: `rabbit_password_hashing_sha256` (default), "
            "`..._sha512` or `..._md5`"),
    refused("trust_store.directory trust_store.url trust_store.providers.**",
            "certificate allow-lists are not supported; use `ssl_options.cacertfile` with "
            "`verify_peer` and `fail_if_no_peer_cert`"),
    ignored("trust_store.**", "there is no trust store"),
};

}  // namespace

std::span<const ConfigKey> access_keys() { return kAccessKeys; }

Status access_done(ConfigDraft& draft) {
  for (const auto& [key, chain] : draft.auth_chains) RT_TRY(chain_done(draft, key, chain));
  return validator_done(draft);
}

std::string apply_definitions(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.definitions_file, value);
}

std::string apply_consumer_timeout(ConfigDraft& draft, std::string_view value) {
  std::uint64_t time_ms = 0;
  if (value != "infinity" && value != "undefined" &&
      (!parse_whole_number(value, time_ms) || time_ms > kCountLargest)) {
    return "is not a time (in milliseconds; 0 is none)";
  }
  draft.config.consumer_timeout_ms = time_ms;
  return {};
}

std::string apply_sync_interval(ConfigDraft& draft, std::string_view value) {
  std::uint64_t time_ms = 0;
  if (!parse_whole_number(value, time_ms) || time_ms > 1000) {
    return "is not a time of up to 1000 milliseconds (0 is none)";
  }
  draft.config.sync_interval_ms = static_cast<std::uint32_t>(time_ms);
  return {};
}

}  // namespace ringtail::runtime
