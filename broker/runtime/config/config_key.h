// The table of configuration keys. It drives the parser and docs/reference/configuration.md; each
// section stands in the file that implements its keys.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/config/config_settings.h"

namespace ringtail::runtime {

enum class KeyEffect : unsigned char { kApplied, kIgnored, kRefused };

struct ConfigKey {
  // Separated by spaces. "*" matches one part of a key, and a final "**" the rest. A leading "TLS"
  // matches the prefix of any listener's TLS options.
  std::string_view patterns;
  KeyEffect effect = KeyEffect::kApplied;
  // The meaning, or why the key is ignored or refused.
  std::string_view note;
  ApplyValue apply = nullptr;
  // Of a refused key: the value that asks for nothing, and is accepted.
  std::string_view harmless = {};
};

constexpr ConfigKey applied(std::string_view patterns, ApplyValue apply, std::string_view note) {
  return {patterns, KeyEffect::kApplied, note, apply};
}
constexpr ConfigKey ignored(std::string_view patterns, std::string_view note) {
  return {patterns, KeyEffect::kIgnored, note};
}
constexpr ConfigKey refused(std::string_view patterns, std::string_view note,
                            std::string_view harmless = {}) {
  return {patterns, KeyEffect::kRefused, note, nullptr, harmless};
}

std::span<const ConfigKey> node_keys();
std::span<const ConfigKey> protocol_keys();
std::span<const ConfigKey> stream_keys();
std::span<const ConfigKey> access_keys();
std::span<const ConfigKey> auth_chain_keys();
std::span<const ConfigKey> auth_backend_keys();
std::span<const ConfigKey> oauth2_keys();
std::span<const ConfigKey> browser_login_keys();
std::span<const ConfigKey> default_keys();
std::span<const ConfigKey> cluster_keys();
std::span<const ConfigKey> http_keys();
std::span<const ConfigKey> tls_keys();
std::span<const ConfigKey> log_keys();
std::span<const ConfigKey> ignored_keys();

// The first row that matches, or null. Sets `draft.part` and `draft.tls` for its ApplyValue.
const ConfigKey* find_key(ConfigDraft& draft, std::string_view key);

// A key such as "auth_oauth2.oauth_providers.NAME.signing_keys.ID", which also exists without its
// group and name: "auth_oauth2.signing_keys.ID".
struct GroupedKey {
  GroupedKey(std::string_view key, std::string_view group);

  // What follows the setting's first part: "ID".
  std::string entry() const;

  std::string name;                  // empty outside the group
  std::vector<std::string> setting;  // the remaining parts, unescaped
};

// For cacertfile, certfile, keyfile and verify of a back end.
std::string apply_client_tls(ClientTlsConfig& tls, ConfigDraft& draft, std::string_view value);

// The text of docs/reference/configuration.md.
std::string key_reference();

}  // namespace ringtail::runtime
