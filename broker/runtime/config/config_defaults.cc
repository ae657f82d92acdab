// What a new cluster, virtual host or queue starts with, and the definitions to load.
#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "broker/runtime/config/config_key.h"

namespace ringtail::runtime {

namespace {

constexpr std::uint64_t kGroupSizeLargest = 255;
constexpr std::uint64_t kUsualGroupSize = 3;
constexpr auto kPolicyNumberLargest = std::uint64_t{std::numeric_limits<std::int64_t>::max()};

template <std::string Config::*kText>
std::string apply_first_name(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.*kText, value);
}

// Empty is allowed: it gives no permission.
template <std::string Config::*kPattern>
std::string apply_first_permission(ConfigDraft& draft, std::string_view value) {
  return apply_pattern(draft.config.*kPattern, value, "a permission (a regular expression)");
}

std::string apply_user_tag(ConfigDraft& draft, std::string_view value) {
  bool on = false;
  if (std::string rule = apply_boolean(on, value); !rule.empty()) return rule;
  auto& tags = draft.config.default_user_tags;
  if (!std::exchange(draft.user_tags_given, true)) tags.clear();
  std::erase(tags, draft.part);
  if (on) tags.push_back(draft.part);
  return {};
}

std::string apply_import_backend(ConfigDraft&, std::string_view value) {
  constexpr std::array<std::string_view, 4> kLocal = {"local_filesystem", "local", "filesystem",
                                                      "rabbit_definitions_import_local_filesystem"};
  if (std::find(kLocal.begin(), kLocal.end(), value) != kLocal.end()) return {};
  return "is not supported (local_filesystem is; its file goes to definitions.local.path)";
}

// --- queues ---

std::string apply_default_queue_type(ConfigDraft& draft, std::string_view value) {
  const bool quorum = value == "quorum" || value == "rabbit_quorum_queue";
  const bool stream = value == "stream" || value == "rabbit_stream_queue";
  if (!quorum && !stream && value != "classic" && value != "rabbit_classic_queue") {
    return "is not a supported queue type (classic, quorum, stream)";
  }
  draft.config.default_queue_type = quorum ? "quorum" : stream ? "stream" : "classic";
  return {};
}

std::string apply_accept_quorum(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.accept_quorum_queues, value);
}

std::string apply_group_size(ConfigDraft& draft, std::string_view value) {
  std::uint64_t size = 0;
  if (!parse_whole_number(value, size) || size < 1 || size > kGroupSizeLargest) {
    return "is not a number of replicas (1 to 255)";
  }
  draft.config.quorum_group_size = static_cast<std::uint32_t>(size);
  return {};
}

std::string apply_target_group_size(ConfigDraft&, std::string_view value) {
  std::uint64_t size = 0;
  if (parse_whole_number(value, size) && size <= kUsualGroupSize) return {};
  return "is not supported (1 to 3): set quorum_queue.initial_cluster_size for new queues, and run "
         "ringtailctl grow for existing ones";
}

std::string apply_ha_policy_argument(ConfigDraft& draft, std::string_view value) {
  if (value != "honour" && value != "honor" && value != "ignore") return "is not honour or ignore";
  draft.config.honor_ha_policy_argument = value != "ignore";
  return {};
}

// --- virtual hosts ---

// "max_length" of "default_policies.operator.a.max_length", as policies spell it.
std::string field_of_key(const ConfigDraft& draft) {
  std::string field = draft.key.substr(draft.key.rfind('.') + 1);
  std::replace(field.begin(), field.end(), '_', '-');
  return field;
}

// Milliseconds, or parts with units such as "1h30m".
bool parse_duration(std::string_view text, std::uint64_t& milliseconds) {
  constexpr std::array<std::pair<std::string_view, std::uint64_t>, 7> kUnits = {{
      {"ms", 1},
      {"s", 1000},
      {"m", 60'000},
      {"h", 3'600'000},
      {"d", 86'400'000},
      {"w", 604'800'000},
      {"f", 1'209'600'000},
  }};
  if (parse_whole_number(text, milliseconds)) return true;
  milliseconds = 0;
  if (text.empty()) return false;
  while (!text.empty()) {
    const std::size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
    std::uint64_t count = 0;
    if (!parse_whole_number(text.substr(0, digits), count)) return false;
    text.remove_prefix(digits);
    const auto* unit = std::find_if(kUnits.begin(), kUnits.end(), [text](const auto& one) {
      return text.starts_with(one.first);
    });
    if (unit == kUnits.end() || count > (kPolicyNumberLargest - milliseconds) / unit->second) {
      return false;
    }
    milliseconds += count * unit->second;
    text.remove_prefix(unit->first.size());
  }
  return true;
}

std::vector<std::string> comma_separated(std::string_view text) {
  std::vector<std::string> words;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of(", "), text.size());
    if (end > 0) words.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return words;
}

DefaultPolicy& policy_of_key(ConfigDraft& draft) {
  return draft.config.vhost_defaults.policies[draft.part];
}

template <std::string DefaultPolicy::*kPattern>
std::string apply_policy_pattern(ConfigDraft& draft, std::string_view value) {
  return apply_pattern(policy_of_key(draft).*kPattern, value);
}

std::string apply_policy_target(ConfigDraft& draft, std::string_view value) {
  return apply_text(policy_of_key(draft).apply_to, value);
}

template <bool (*kParse)(std::string_view, std::uint64_t&)>
std::string apply_policy_number(ConfigDraft& draft, std::string_view value) {
  std::uint64_t number = 0;
  if (!kParse(value, number) || number > kPolicyNumberLargest) {
    return "is not a whole number (sizes and times take units: 1GB, 30m)";
  }
  policy_of_key(draft).definition[field_of_key(draft)] = static_cast<std::int64_t>(number);
  return {};
}

std::string apply_policy_word(ConfigDraft& draft, std::string_view value) {
  policy_of_key(draft).definition[field_of_key(draft)] = std::string(value);
  return {};
}

std::string apply_policy_nodes(ConfigDraft& draft, std::string_view value) {
  if (apply_policy_number<parse_whole_number>(draft, value).empty()) return {};
  policy_of_key(draft).definition[field_of_key(draft)] = comma_separated(value);
  return {};
}

std::string apply_limits_pattern(ConfigDraft& draft, std::string_view value) {
  return apply_pattern(draft.config.vhost_defaults.limits[draft.part].vhost_pattern, value);
}

template <std::optional<std::uint64_t> DefaultLimits::*kLimit>
std::string apply_default_limit(ConfigDraft& draft, std::string_view value) {
  std::uint64_t limit = 0;
  if (value != "-1" && !parse_whole_number(value, limit)) return "is not a limit (-1 is none)";
  DefaultLimits& limits = draft.config.vhost_defaults.limits[draft.part];
  if (value != "-1") limits.*kLimit = limit;
  return {};
}

template <std::string DefaultUser::*kPattern>
std::string apply_default_user_pattern(ConfigDraft& draft, std::string_view value) {
  return apply_pattern(draft.config.vhost_defaults.users[draft.part].*kPattern, value);
}

std::string apply_default_user_password(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.vhost_defaults.users[draft.part].password, value);
}

std::string apply_default_user_tags(ConfigDraft& draft, std::string_view value) {
  draft.config.vhost_defaults.users[draft.part].tags = comma_separated(value);
  return {};
}

constexpr std::array kDefaultKeys = {
    applied("default_user", apply_first_name<&Config::default_user>,
            "user created at the first start, unless definitions are loaded (default: `guest`)"),
    applied("default_pass", apply_first_name<&Config::default_pass>,
            "password of the default user (default: `guest`)"),
    applied("default_vhost", apply_first_name<&Config::default_vhost>,
            "virtual host created with the default user (default: `/`)"),
    applied("default_user_tags.**", apply_user_tag,
            "`true` gives the default user the named tag (default: `administrator`)"),
    applied("default_permissions.configure",
            apply_first_permission<&Config::default_permissions_configure>,
            "configure permission of the default user (default: `.*`)"),
    applied("default_permissions.write", apply_first_permission<&Config::default_permissions_write>,
            "write permission of the default user (default: `.*`)"),
    applied("default_permissions.read", apply_first_permission<&Config::default_permissions_read>,
            "read permission of the default user (default: `.*`)"),
    applied("load_definitions management.load_definitions definitions.local.path",
            apply_definitions, "same as `--definitions`"),
    applied("definitions.import_backend", apply_import_backend,
            "only `local_filesystem` is supported"),
    ignored("definitions.**", "definitions are imported from local files at every start"),
    applied("default_queue_type", apply_default_queue_type,
            "type of durable queues in virtual hosts that have no default queue type: `classic`, "
            "`quorum` or `stream`"),
    applied("queue_types.quorum.accept queue_types.quorum.enabled", apply_accept_quorum,
            "`false` refuses declarations of new quorum queues"),
    refused("queue_types.classic.enabled", "classic queues cannot be disabled", "true"),
    applied("quorum_queue.initial_cluster_size", apply_group_size,
            "number of replicas of a quorum queue declared without `x-quorum-initial-group-size` "
            "(default: 3)"),
    applied("quorum_queue.continuous_membership_reconciliation.target_group_size",
            apply_target_group_size,
            "only values up to 3 are accepted: by default, quorum queues grow to 3 replicas as "
            "nodes join"),
    applied("queue_arguments.x_ha_policy", apply_ha_policy_argument,
            "whether newly declared queues follow the `x-ha-policy` argument: `honour` (default), "
            "or `ignore` as in RabbitMQ 3"),
    applied("default_policies.operator.*.vhost_pattern",
            apply_policy_pattern<&DefaultPolicy::vhost_pattern>,
            "new virtual hosts that match this pattern get the operator policy (default: `.*`)"),
    applied("default_policies.operator.*.queue_pattern",
            apply_policy_pattern<&DefaultPolicy::queue_pattern>,
            "the policy's pattern for queue names (default: `.*`)"),
    applied("default_policies.operator.*.apply_to", apply_policy_target,
            "the policy's `apply-to` value (default: `all`)"),
    applied("default_policies.operator.*.expires default_policies.operator.*.message_ttl",
            apply_policy_number<parse_duration>,
            "policy definition: a time in milliseconds, or with units such as `1h30m`"),
    applied("default_policies.operator.*.max_length_bytes "
            "default_policies.operator.*.max_in_memory_bytes",
            apply_policy_number<parse_size>, "policy definition: a size in bytes, or with a unit"),
    applied("default_policies.operator.*.max_length default_policies.operator.*.delivery_limit "
            "default_policies.operator.*.max_in_memory_length",
            apply_policy_number<parse_whole_number>, "policy definition: a whole number"),
    applied("default_policies.operator.*.classic_queues.ha_mode "
            "default_policies.operator.*.classic_queues.ha_sync_mode",
            apply_policy_word, "policy definition: the values of `ha-mode` and `ha-sync-mode`"),
    applied("default_policies.operator.*.classic_queues.ha_params", apply_policy_nodes,
            "policy definition: a number of replicas, or comma-separated node names"),
    applied("default_limits.vhosts.*.pattern", apply_limits_pattern,
            "new virtual hosts that match this pattern get the limits; if several entries match, "
            "the first by name applies"),
    applied("default_limits.vhosts.*.max_connections",
            apply_default_limit<&DefaultLimits::max_connections>,
            "maximum number of connections to the virtual host; -1 for no limit"),
    applied("default_limits.vhosts.*.max_queues", apply_default_limit<&DefaultLimits::max_queues>,
            "maximum number of queues in the virtual host; -1 for no limit"),
    applied("default_users.*.vhost_pattern",
            apply_default_user_pattern<&DefaultUser::vhost_pattern>,
            "the named user gets permissions in new virtual hosts that match this pattern "
            "(default: `.*`)"),
    applied("default_users.*.password", apply_default_user_password,
            "password to set if the user does not exist yet; if omitted, the user cannot log in "
            "with a password"),
    applied("default_users.*.tags", apply_default_user_tags, "comma-separated tags of this user"),
    applied("default_users.*.configure", apply_default_user_pattern<&DefaultUser::configure>,
            "configure permission of this user (default: `.*`)"),
    applied("default_users.*.write", apply_default_user_pattern<&DefaultUser::write>,
            "write permission of this user (default: `.*`)"),
    applied("default_users.*.read", apply_default_user_pattern<&DefaultUser::read>,
            "read permission of this user (default: `.*`)"),
    ignored("default_policies.operator.*.classic_queues.queue_version",
            "queues have one storage format"),
    ignored("default_policies.** default_limits.** default_users.**",
            "it is misspelt: RabbitMQ 4.2 has no such key"),
};

}  // namespace

std::span<const ConfigKey> default_keys() { return kDefaultKeys; }

Status defaults_done(const Config& config) {
  if (config.default_queue_type != "quorum" || config.accept_quorum_queues) return {};
  return {Code::kInvalid, "default_queue_type = quorum contradicts queue_types.quorum.* = false"};
}

}  // namespace ringtail::runtime
