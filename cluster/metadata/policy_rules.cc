#include "cluster/metadata/policy_rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/runtime/text/pattern.h"
#include "cluster/metadata/queue_settings.h"

namespace ringtail::cluster::metadata {

namespace {

std::string line(std::string text) { return text + "\n"; }

const PolicyValue* find(const PolicyDefinition& definition, std::string_view key) {
  const auto found = definition.find(key);
  return found == definition.end() ? nullptr : &found->second;
}

const std::string* text_at(const PolicyDefinition& definition, std::string_view key) {
  const PolicyValue* value = find(definition, key);
  return value == nullptr ? nullptr : std::get_if<std::string>(value);
}

// Empty: the key is absent or valid.
std::string value_fault(const QueueSetting& setting, const PolicyDefinition& definition) {
  const PolicyValue* value = find(definition, setting.key());
  if (value == nullptr || setting.values.accepts(*value)) return "";
  const std::string term = erlang_term(*value);
  if (!setting.policy.fault.empty()) {
    return line(fmt::format(fmt::runtime(setting.policy.fault), term));
  }
  return line(fmt::format("{} must be {}, got {}", setting.key(), setting.values.describe(), term));
}

// --- mirroring -----------------------------------------------------------------------------------

std::string ha_params_fault(std::string_view mode, const PolicyValue* params) {
  const std::string given = params == nullptr ? "none" : erlang_term(*params);
  if (mode == "all") {
    return params == nullptr ? "" : line("ha-mode=\"all\" does not take parameters");
  }
  if (mode == "exactly") {
    const auto* number = params == nullptr ? nullptr : std::get_if<std::int64_t>(params);
    if (number != nullptr && *number > 0) return "";
    return line(fmt::format("ha-mode=\"exactly\" takes an integer, {} given", given));
  }
  const auto* list = params == nullptr ? nullptr : std::get_if<std::vector<std::string>>(params);
  if (list == nullptr) {
    return line(fmt::format("ha-mode=\"nodes\" takes a list, {} given", given));
  }
  return list->empty() ? line("ha-mode=\"nodes\" list must be non-empty") : "";
}

std::string ha_fault(const PolicyDefinition& definition, bool of_operator) {
  const bool any = std::any_of(definition.begin(), definition.end(), [&](const auto& item) {
    const QueueSetting* setting = find_policy_key(item.first, of_operator);
    return setting != nullptr && setting->feature == "ha-mode";
  });
  if (!any) return "";
  const PolicyValue* mode = find(definition, "ha-mode");
  if (mode == nullptr) {
    return line(
        "ha-mode must be specified to specify ha-params, ha-sync-mode or ha-promote-on-shutdown");
  }
  for (const QueueSetting& setting : queue_settings()) {
    if (setting.feature != "ha-mode") continue;
    // The row of ha-mode comes first, so the mode is valid when its parameters are checked.
    std::string fault = setting.name == "ha-params" ? ha_params_fault(std::get<std::string>(*mode),
                                                                      find(definition, "ha-params"))
                                                    : value_fault(setting, definition);
    if (!fault.empty()) return fault;
  }
  return "";
}

// A replica that is promoted unasked may lack what a majority has confirmed. An operator policy is
// merged with users' policies that cannot be checked here, so it may only require "all".
std::string ha_confirm_fault(const PolicyDefinition& definition, bool of_operator) {
  const std::string* confirm = text_at(definition, "ha-confirm");
  if (confirm == nullptr || *confirm != "majority") return "";
  if (of_operator) return line(R"(ha-confirm must be "all" in an operator policy, not "majority")");
  for (const std::string_view key : {"ha-promote-on-failure", "ha-promote-on-shutdown"}) {
    const std::string* promote = text_at(definition, key);
    if (promote == nullptr || *promote != "always") continue;
    return line(fmt::format(R"(ha-confirm="majority" cannot be combined with {}="always")", key));
  }
  return "";
}

bool target_includes(PolicyTarget target, QueueTypeSet types) {
  return target == PolicyTarget::kAll || target == PolicyTarget::kQueues ||
         std::ranges::any_of(types.names(), [target](std::string_view name) {
           return find_queue_type(name)->policy_target == target;
         });
}

// A line for each key that acts on nothing that the policy applies to. Features share one line.
std::string key_target_faults(const PolicyRecord& policy) {
  std::string faults;
  std::string of_features;
  for (const QueueSetting& setting : queue_settings()) {
    if (!setting.policy.checks_apply_to || !policy.definition.contains(setting.key()) ||
        target_includes(policy.apply_to, setting.types)) {
      continue;
    }
    const std::string fault =
        line(fmt::format(R"({} applies only to {} queues, but apply-to is "{}")", setting.key(),
                         fmt::join(setting.types.names(), " and "), name_of(policy.apply_to)));
    if (setting.feature.empty()) {
      faults += fault;
    } else if (of_features.empty()) {
      of_features = fault;
    }
  }
  return faults + of_features;
}

// --- retry back-off, message groups and deduplication --------------------------------------------

// A policy must be complete in itself, because the arguments of its queues are not known here.
std::string features_fault(const PolicyDefinition& definition) {
  for (const QueueSetting& setting : queue_settings()) {
    if (!setting.is_feature_argument() || !setting.is_policy_key()) continue;
    if (std::string fault = value_fault(setting, definition); !fault.empty()) return fault;
  }
  for (const QueueSetting& setting : queue_settings()) {
    if (!setting.is_argument() || !setting.enables_feature()) continue;
    const std::string fault = feature_combination_fault(definition, setting.feature, "");
    if (!fault.empty()) return line(fault);
  }
  return "";
}

std::string retry_combination_fault(const PolicyDefinition& settings, std::string_view prefix) {
  if (*text_at(settings, "delayed-retry-type") == "disabled") return "";
  const PolicyValue* min = find(settings, "delayed-retry-min");
  const PolicyValue* max = find(settings, "delayed-retry-max");
  if (min == nullptr) {
    return fmt::format("{0}delayed-retry-type has no effect without {0}delayed-retry-min", prefix);
  }
  if (max == nullptr && settings.contains("delayed-retry-multiplier")) {
    return fmt::format("{0}delayed-retry-multiplier has no effect without {0}delayed-retry-max",
                       prefix);
  }
  if (max == nullptr || std::get<std::int64_t>(*max) >= std::get<std::int64_t>(*min)) return "";
  return fmt::format("{0}delayed-retry-max ({1}) must be at least {0}delayed-retry-min ({2})",
                     prefix, erlang_term(*max), erlang_term(*min));
}

// --- sharding ------------------------------------------------------------------------------------

std::string sharding_fault(const PolicyDefinition& definition) {
  const PolicyValue* shards = find(definition, "shards-per-node");
  const PolicyValue* key = find(definition, "routing-key");
  if (shards == nullptr) return key == nullptr ? "" : line("shards-per-node must be specified");
  const auto* number = std::get_if<std::int64_t>(shards);
  if (number == nullptr) {
    return line(
        fmt::format("shards-per-node should be a number, actually was {}", erlang_term(*shards)));
  }
  if (*number < 0) {
    return line(fmt::format("shards-per-node should be greater than 0, actually was {}", *number));
  }
  if (key != nullptr && text_at(definition, "routing-key") == nullptr) {
    return line(fmt::format("routing-key should be binary, actually was {}", erlang_term(*key)));
  }
  return "";
}

std::string unknown_fault(const PolicyDefinition& definition, bool of_operator) {
  std::string settings;
  for (const auto& [key, value] : definition) {
    if (find_policy_key(key, of_operator) != nullptr) continue;
    if (!settings.empty()) settings += ',';
    settings += fmt::format("{{{},{}}}", erlang_term(PolicyValue(key)), erlang_term(value));
  }
  if (settings.empty()) return "";
  return line(fmt::format("[{}] are not recognised policy settings", settings));
}

// Null: the policy has no key that needs more than `level`.
const QueueSetting* first_key_above(const PolicyRecord& policy, runtime::FeatureLevel level) {
  for (const QueueSetting& setting : queue_settings()) {
    if (setting.level > level && policy.definition.contains(setting.key())) return &setting;
  }
  return nullptr;
}

// What releases before runtime::kLossProtectionLevel refuse; empty: nothing.
std::string newer_part(const PolicyRecord& policy) {
  if (policy.apply_to == PolicyTarget::kStreams) return "apply-to 'streams'";
  const PolicyDefinition& definition = policy.definition;
  if (const QueueSetting* setting = first_key_above(policy, runtime::kBaseLevel)) {
    return std::string(setting->key());
  }
  for (const std::string_view key : {"queue-master-locator", "target-group-size"}) {
    if (policy.of_operator && definition.contains(key)) {
      return fmt::format("{} in an operator policy", key);
    }
  }
  const std::string* locator = text_at(definition, "queue-master-locator");
  if (locator == nullptr || (*locator != "balanced" && *locator != "least-leaders")) return "";
  return fmt::format("queue-master-locator '{}'", *locator);
}

// --- Erlang terms --------------------------------------------------------------------------------

// The character that follows a backslash; 0: printed as it is; none: not printable (Latin-1).
std::optional<char> escape_of(char character) {
  constexpr std::string_view kRaw = "\b\x7f\x1b\f\n\r\t\v\"\\";
  constexpr std::string_view kEscaped = "bdefnrtv\"\\";
  if (const std::size_t at = kRaw.find(character); at != std::string_view::npos) {
    return kEscaped[at];
  }
  const auto code = static_cast<unsigned char>(character);
  if (code < 0x20 || (code > 0x7e && code < 0xa0)) return std::nullopt;
  return '\0';
}

std::string binary_term(std::string_view text) {
  if (text.empty()) return "<<>>";
  std::string printed;
  std::string numbers;
  bool printable = true;
  for (const char character : text) {
    if (!numbers.empty()) numbers += ',';
    numbers += std::to_string(static_cast<unsigned char>(character));
    const auto escape = escape_of(character);
    printable &= escape.has_value();
    if (!escape) continue;
    if (*escape != '\0') printed += '\\';
    printed += *escape == '\0' ? character : *escape;
  }
  return printable ? "<<\"" + printed + "\">>" : "<<" + numbers + ">>";
}

// The shortest digits that read back as the number, always with a point: 1.0, 0.1, 1.0e30.
std::string float_term(double value) {
  std::string text = fmt::format("{}", value);
  const std::size_t exponent = text.find('e');
  std::string digits = text.substr(0, exponent);
  if (digits.find('.') == std::string::npos) digits += ".0";
  if (exponent == std::string::npos) return digits;
  std::string power = text.substr(exponent + 1);
  if (power.front() == '+') power.erase(0, 1);
  return digits + 'e' + power;
}

struct TermPrinter {
  std::string operator()(bool value) const { return value ? "true" : "false"; }
  std::string operator()(std::int64_t value) const { return std::to_string(value); }
  std::string operator()(double value) const { return float_term(value); }
  std::string operator()(const std::string& value) const { return binary_term(value); }
  std::string operator()(const std::vector<std::string>& value) const {
    std::string items;
    for (const std::string& item : value) {
      if (!items.empty()) items += ',';
      items += binary_term(item);
    }
    return "[" + items + "]";
  }
};

constexpr std::pair<PolicyTarget, std::string_view> kTargets[] = {
    {PolicyTarget::kAll, "all"},
    {PolicyTarget::kQueues, "queues"},
    {PolicyTarget::kExchanges, "exchanges"},
    {PolicyTarget::kClassicQueues, "classic_queues"},
    {PolicyTarget::kQuorumQueues, "quorum_queues"},
    {PolicyTarget::kStreams, "streams"},
};

// Erlang's regular expressions are PCRE 8, whose texts differ here and there.
std::string_view old_text(std::string_view text) {
  if (text == "missing closing parenthesis") return "missing )";
  if (text == "quantifier does not follow a repeatable item") return "nothing to repeat";
  return text;
}

}  // namespace

std::string erlang_term(const PolicyValue& value) { return std::visit(TermPrinter{}, value); }

std::string feature_combination_fault(const PolicyDefinition& settings, std::string_view feature,
                                      std::string_view prefix) {
  if (settings.contains(feature)) {
    return feature == "delayed-retry-type" ? retry_combination_fault(settings, prefix) : "";
  }
  for (const QueueSetting& known : queue_settings()) {
    if (known.feature != feature || !known.is_supported() || !settings.contains(known.key()))
      continue;
    return fmt::format("{0}{1} has no effect without {0}{2}", prefix, known.key(), feature);
  }
  return "";
}

std::string flag_needed(std::string_view subject, runtime::FeatureLevel level) {
  return fmt::format("{} needs the feature flag {}: run enable_feature_flag all", subject,
                     runtime::kLevelFlags[level]);
}

std::string definition_fault(const PolicyDefinition& definition, bool of_operator) {
  if (definition.empty()) return line("no policy provided");
  for (const auto& [key, value] : definition) {
    const QueueSetting* setting = find_policy_key(key, of_operator);
    if (setting == nullptr || !setting->feature.empty()) continue;
    if (std::string fault = value_fault(*setting, definition); !fault.empty()) return fault;
  }
  // In users' policies, earlier releases have accepted it.
  if (const PolicyValue* size = find(definition, "target-group-size");
      of_operator && size != nullptr && *size == PolicyValue(std::int64_t{0})) {
    return line("0 is not a valid group size");
  }
  std::string fault = ha_fault(definition, of_operator);
  if (fault.empty()) fault = ha_confirm_fault(definition, of_operator);
  if (fault.empty()) fault = features_fault(definition);
  if (fault.empty() && !of_operator) fault = sharding_fault(definition);
  if (fault.empty()) fault = unknown_fault(definition, of_operator);
  return fault;
}

std::string target_fault(std::string_view apply_to) {
  return line(fmt::format("apply-to '{}' unrecognised; should be 'queues', 'exchanges' or 'all'",
                          apply_to));
}

std::string pattern_fault(std::string_view pattern) {
  const auto compiled = runtime::Pattern::compile(pattern);
  if (compiled.ok()) return "";
  // "'<pattern>' is not a regular expression: <what> at character <where>"
  const std::string& text = compiled.status().text();
  constexpr std::string_view kBefore = "is not a regular expression: ";
  constexpr std::string_view kBetween = " at character ";
  const std::size_t what = text.rfind(kBefore) + kBefore.size();
  const std::size_t where = text.rfind(kBetween);
  return line(fmt::format("pattern should be regular expression but is invalid: {{\"{}\",{}}}",
                          old_text(std::string_view(text).substr(what, where - what)),
                          text.substr(where + kBetween.size())));
}

std::string pattern_type_fault(std::string_view term) {
  return line(fmt::format("pattern should be a binary but was {}", term));
}

std::string priority_type_fault(std::string_view term) {
  return line(fmt::format("priority should be a number, actually was {}", term));
}

std::optional<PolicyTarget> policy_target(std::string_view apply_to) {
  for (const auto& [target, name] : kTargets) {
    if (name == apply_to) return target;
  }
  return std::nullopt;
}

std::string_view name_of(PolicyTarget target) {
  for (const auto& [known, name] : kTargets) {
    if (known == target) return name;
  }
  return "all";
}

std::string policy_fault(const PolicyRecord& policy) {
  const std::string faults = definition_fault(policy.definition, policy.of_operator) +
                             key_target_faults(policy) + pattern_fault(policy.pattern);
  return faults.empty() ? "" : std::string(kValidationFailed) + faults;
}

std::optional<std::string> policy_level_fault(const PolicyRecord& policy,
                                              runtime::FeatureLevel level) {
  if (const QueueSetting* setting =
          first_key_above(policy, std::max(level, runtime::kLossProtectionLevel))) {
    return flag_needed(setting->key(), setting->level);
  }
  const std::string part = level < runtime::kLossProtectionLevel ? newer_part(policy) : "";
  if (part.empty()) return std::nullopt;
  return flag_needed(part, runtime::kLossProtectionLevel);
}

}  // namespace ringtail::cluster::metadata
