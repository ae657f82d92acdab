#include "cluster/metadata/queue_options.h"

#include <algorithm>
#include <array>

#include "cluster/metadata/queue_settings.h"
#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

std::optional<std::uint64_t> EffectivePolicy::number(std::string_view key) const {
  const auto found = definition.find(key);
  if (found == definition.end()) return std::nullopt;
  const auto* value = std::get_if<std::int64_t>(&found->second);
  if (value == nullptr || *value < 0) return std::nullopt;
  return static_cast<std::uint64_t>(*value);
}

const std::string* EffectivePolicy::text(std::string_view key) const {
  const auto found = definition.find(key);
  return found == definition.end() ? nullptr : std::get_if<std::string>(&found->second);
}

namespace {

// What was validated when the policy was set (policy_rules.h); nonsense is no wish.
std::optional<Mirrors> mirrors_of(const EffectivePolicy& policy) {
  const std::string* mode = policy.text("ha-mode");
  if (mode == nullptr) return std::nullopt;
  Mirrors wish;
  if (*mode == "exactly") {
    wish.mode = MirrorMode::kExactly;
    wish.count = policy.number("ha-params").value_or(0);
    if (wish.count == 0) return std::nullopt;
  } else if (*mode == "nodes") {
    wish.mode = MirrorMode::kNodes;
    const auto params = policy.definition.find("ha-params");
    if (params == policy.definition.end()) return std::nullopt;
    const auto* names = std::get_if<std::vector<std::string>>(&params->second);
    if (names == nullptr) return std::nullopt;
    wish.nodes = *names;
  } else if (*mode != "all") {
    return std::nullopt;
  }
  const auto says = [&policy](std::string_view key, std::string_view value) {
    const std::string* text = policy.text(key);
    return text != nullptr && *text == value;
  };
  wish.automatic_sync = !says("ha-sync-mode", "manual");
  wish.promote_unsynced_on_shutdown = says("ha-promote-on-shutdown", "always");
  wish.promote_unsynced_on_failure = says("ha-promote-on-failure", "always");
  wish.sync_batch_size = policy.number("ha-sync-batch-size").value_or(0);
  return wish;
}

}  // namespace

std::optional<std::uint64_t> parse_age_ms(std::string_view text) {
  constexpr std::uint64_t kDayMs = 86'400'000;
  constexpr std::string_view kUnits = "YMDhms";
  constexpr std::array<std::uint64_t, 6> kUnitMs = {365 * kDayMs, 30 * kDayMs, kDayMs,
                                                    3'600'000,    60'000,      1'000};
  // Longer ages are held to this, so that adding one to a time cannot overflow.
  constexpr std::uint64_t kAgeMaxMs = 100'000 * kUnitMs[0];
  const std::size_t unit = text.empty() ? std::string_view::npos : kUnits.find(text.back());
  if (unit == std::string_view::npos) return std::nullopt;
  std::uint64_t ms = 0;
  for (const char digit : text.substr(0, text.size() - 1)) {
    if (digit < '0' || digit > '9') return std::nullopt;
    ms = std::min(kAgeMaxMs, ms * 10 + static_cast<std::uint64_t>(digit - '0') * kUnitMs[unit]);
  }
  return ms == 0 ? std::nullopt : std::optional(ms);
}

std::optional<Mirrors> wanted_mirrors(const QueueOptions& arguments,
                                      const EffectivePolicy* policy) {
  if (arguments.mirrors && !arguments.mirrors->is_default()) return *arguments.mirrors;
  if (type_info(arguments.type).replicates_by_default)
    return Mirrors{.mode = MirrorMode::kMajority};
  std::optional<Mirrors> wanted = policy == nullptr ? std::nullopt : mirrors_of(*policy);
  if (!wanted && arguments.mirrors) wanted = *arguments.mirrors;
  return wanted;
}

std::uint64_t wanted_in_sync(const QueueOptions& arguments, const EffectivePolicy* policy) {
  if (arguments.min_in_sync) return *arguments.min_in_sync;
  return policy == nullptr ? 1 : policy->number("ha-min-in-sync").value_or(1);
}

bool confirms_on_majority(const QueueOptions& arguments, const EffectivePolicy* policy) {
  if (type_info(arguments.type).replicates_by_default) return true;
  const std::string* const confirm = policy == nullptr ? nullptr : policy->text("ha-confirm");
  return confirm != nullptr && *confirm == "majority";
}

QueueOptions merged(const QueueOptions& arguments, const EffectivePolicy* policy) {
  QueueOptions options = arguments;
  options.mirrors = wanted_mirrors(arguments, policy);
  if (policy != nullptr) merge_policy_fields(policy->definition, options);
  return options;
}

QueueOptions options_in_force(const QueueRecord& record) {
  QueueOptions asked = merged(record.options, record.policy.get());
  QueueOptions internal;
  if (record.delays) {
    // Only limits apply, and they refuse: what it has accepted is delivered when it is due.
    internal.max_length = asked.max_length;
    internal.max_length_bytes = asked.max_length_bytes;
    internal.overflow = Overflow::kRejectPublish;
    internal.dead_letter_exchange = std::string(record.delayed_exchange());
    return internal;
  }
  if (record.holds_mqtt_state()) {
    // No policy may drop MQTT state or change where it goes.
    internal.expires_ms = record.options.expires_ms;
    if (record.name != kRetainedQueue) internal.dead_letter_exchange = std::string();
    return internal;
  }
  asked.mirrors.reset();
  asked.min_in_sync.reset();
  return asked;
}

}  // namespace ringtail::cluster::metadata
