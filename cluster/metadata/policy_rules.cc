#include "cluster/metadata/policy_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "broker/runtime/limits.h"
#include "broker/runtime/text/pattern.h"

namespace ringtail::cluster::metadata {

namespace {

enum class Shape : std::uint8_t {
  kInteger,
  kFromZero,
  kFromOne,
  kText,
  kOneOf,
  kVersion,
  kAge,
  kFilterSize,
};

struct Rule {
  std::string_view key;
  Shape shape;
  std::string_view fault;  // behind the value
  bool operator_too = false;
  std::array<std::string_view, 5> words = {};  // kOneOf
};

// By key: of several faults the first is named.
constexpr Rule kRules[] = {
    {"alternate-exchange", Shape::kText, "is not a valid alternate exchange name"},
    {"consumer-timeout", Shape::kFromZero, "is not a valid consumer timeout"},
    {"dead-letter-exchange", Shape::kText, "is not a valid dead letter exchange name"},
    {"dead-letter-routing-key", Shape::kText, "is not a valid dead letter routing key"},
    {"dead-letter-strategy",
     Shape::kOneOf,
     "is not a valid dead letter strategy",
     false,
     {"at-most-once", "at-least-once"}},
    {"delivery-limit", Shape::kInteger, "is not a valid delivery limit", true},
    {"expires", Shape::kFromOne, "is not a valid queue expiry", true},
    {"federation-upstream", Shape::kText, "is not a valid federation upstream name"},
    {"federation-upstream-pattern", Shape::kText, "is not a valid federation upstream pattern"},
    {"federation-upstream-set", Shape::kText, "is not a valid federation upstream set name"},
    {"ha-confirm",
     Shape::kOneOf,
     R"(is not a valid ha-confirm value; it must be "all" or "majority")",
     true,
     {"all", "majority"}},
    {"ha-min-in-sync", Shape::kFromOne, "is not a valid number of members in sync", true},
    {"initial-cluster-size", Shape::kFromZero, "is not a valid cluster size"},
    {"max-age", Shape::kAge, "is not a valid max age"},
    {"max-in-memory-bytes", Shape::kFromZero, "is not a valid maximum memory in bytes", true},
    {"max-in-memory-length", Shape::kFromZero, "is not a valid maximum memory in bytes", true},
    {"max-length", Shape::kFromZero, "is not a valid maximum length", true},
    {"max-length-bytes", Shape::kFromZero, "is not a valid maximum length in bytes", true},
    {"message-ttl", Shape::kFromZero, "is not a valid message TTL", true},
    {"overflow",
     Shape::kOneOf,
     "is not a valid overflow value",
     true,
     {"drop-head", "reject-publish", "reject-publish-dlx"}},
    {"queue-leader-locator",
     Shape::kOneOf,
     "is not a valid queue leader locator value",
     false,
     {"client-local", "balanced", "random", "least-leaders"}},
    {"queue-master-locator",
     Shape::kOneOf,
     "invalid queue-master-locator value",
     true,
     {"min-masters", "client-local", "random", "balanced", "least-leaders"}},
    {"queue-mode", Shape::kOneOf, "is not a valid queue-mode value", false, {"default", "lazy"}},
    {"queue-version", Shape::kVersion, "is not a valid queue-version value", true},
    {"requeue-order",
     Shape::kOneOf,
     R"(is not a valid requeue-order value; it must be "relaxed" or "strict")",
     true,
     {"relaxed", "strict"}},
    {"stream-filter-size-bytes", Shape::kFilterSize,
     "is not a valid filter size. Valid range is 16-255"},
    {"stream-max-segment-size-bytes", Shape::kFromZero, "is not a valid segment size"},
    {"target-group-size", Shape::kFromZero, "is not a valid group size", true},
};

constexpr std::string_view kHaKeys[] = {"ha-mode",
                                        "ha-params",
                                        "ha-promote-on-failure",
                                        "ha-promote-on-shutdown",
                                        "ha-sync-batch-size",
                                        "ha-sync-mode"};
constexpr std::string_view kOperatorHaKeys[] = {"ha-mode", "ha-params", "ha-sync-mode"};
constexpr std::string_view kShardingKeys[] = {"routing-key", "shards-per-node"};

using Feature = FeatureKey::Feature;
using ValueKind = FeatureKey::Kind;

constexpr std::string_view kRetryTypes[] = {"disabled", "all", "failed", "returned"};
constexpr FeatureKey kFeatureKeys[] = {
    {"x-delayed-retry-type", Feature::kRetry, ValueKind::kRetryType},
    {"x-delayed-retry-min", Feature::kRetry, ValueKind::kInteger, 1, runtime::kRetryDelayMaxMs},
    {"x-delayed-retry-max", Feature::kRetry, ValueKind::kInteger, 1, runtime::kRetryDelayMaxMs},
    {"x-delayed-retry-multiplier", Feature::kRetry, ValueKind::kNumber, 1, 100},
    {"x-delayed-retry-jitter", Feature::kRetry, ValueKind::kNumber, 0, 1},
    {"x-message-group-header", Feature::kGroups, ValueKind::kHeaderName},
    {"x-message-group-look-ahead", Feature::kGroups, ValueKind::kInteger, 1,
     runtime::kGroupLookAheadMax},
    {"x-message-deduplication", Feature::kDeduplication, ValueKind::kBoolean},
    {"x-cache-ttl", Feature::kDeduplication, ValueKind::kInteger, 1, runtime::kRetryDelayMaxMs},
    {"x-cache-size", Feature::kDeduplication, ValueKind::kInteger, 1,
     runtime::kDeduplicationKeysMax},
    {"x-deduplication-header", Feature::kDeduplication, ValueKind::kHeaderName},
};

const FeatureKey* feature_key(std::string_view key) {
  const auto* found = std::ranges::find(kFeatureKeys, key, &FeatureKey::key);
  return found == std::end(kFeatureKeys) ? nullptr : found;
}

// Null: it has none.
const FeatureKey* first_feature_key(const PolicyDefinition& definition) {
  const auto* found = std::ranges::find_if(
      kFeatureKeys, [&](const FeatureKey& known) { return definition.contains(known.key()); });
  return found == std::end(kFeatureKeys) ? nullptr : found;
}

template <typename List>
bool holds(const List& list, std::string_view key) {
  return std::find(std::begin(list), std::end(list), key) != std::end(list);
}

const Rule* rule_of(std::string_view key, bool of_operator) {
  const auto* rule = std::find_if(std::begin(kRules), std::end(kRules),
                                  [&](const Rule& known) { return known.key == key; });
  if (rule == std::end(kRules) || (of_operator && !rule->operator_too)) return nullptr;
  return rule;
}

bool is_ha_key(std::string_view key, bool of_operator) {
  return of_operator ? holds(kOperatorHaKeys, key) : holds(kHaKeys, key);
}

bool is_known(std::string_view key, bool of_operator) {
  return rule_of(key, of_operator) != nullptr || is_ha_key(key, of_operator) ||
         feature_key(key) != nullptr || (!of_operator && holds(kShardingKeys, key));
}

// As osiris reads it: digits and a unit.
bool is_age(std::string_view text) {
  if (text.size() < 2) return false;
  const std::string_view digits = text.substr(0, text.size() - 1);
  return std::string_view("YMDhms").find(text.back()) != std::string_view::npos &&
         digits.find_first_not_of("0123456789") == std::string_view::npos;
}

bool fits(const Rule& rule, const PolicyValue& value) {
  const auto* number = std::get_if<std::int64_t>(&value);
  const auto* text = std::get_if<std::string>(&value);
  switch (rule.shape) {
    case Shape::kInteger:
      return number != nullptr;
    case Shape::kFromZero:
      return number != nullptr && *number >= 0;
    case Shape::kFromOne:
      return number != nullptr && *number >= 1;
    case Shape::kText:
      return text != nullptr;
    case Shape::kOneOf:
      return text != nullptr && !text->empty() && holds(rule.words, *text);
    case Shape::kVersion:
      return number != nullptr && (*number == 1 || *number == 2);
    case Shape::kFilterSize:
      return number != nullptr && *number >= 16 && *number <= 255;
    case Shape::kAge:
      return text != nullptr && is_age(*text);
  }
  return false;
}

std::string line(std::string text) { return text + "\n"; }

const PolicyValue* find(const PolicyDefinition& definition, std::string_view key) {
  const auto found = definition.find(key);
  return found == definition.end() ? nullptr : &found->second;
}

const std::string* text_at(const PolicyDefinition& definition, std::string_view key) {
  const PolicyValue* value = find(definition, key);
  return value == nullptr ? nullptr : std::get_if<std::string>(value);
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

std::string ha_word_fault(const PolicyDefinition& definition, std::string_view key,
                          std::string_view one, std::string_view other) {
  const PolicyValue* value = find(definition, key);
  if (value == nullptr) return "";
  const std::string* text = std::get_if<std::string>(value);
  if (text != nullptr && (*text == one || *text == other)) return "";
  return line(
      fmt::format("{} must be \"{}\" or \"{}\", got {}", key, one, other, erlang_term(*value)));
}

std::string ha_fault(const PolicyDefinition& definition, bool of_operator) {
  const bool any = std::any_of(definition.begin(), definition.end(), [&](const auto& item) {
    return is_ha_key(item.first, of_operator);
  });
  if (!any) return "";
  const PolicyValue* mode = find(definition, "ha-mode");
  if (mode == nullptr) {
    return line(
        "ha-mode must be specified to specify ha-params, ha-sync-mode or ha-promote-on-shutdown");
  }
  const std::string* name = std::get_if<std::string>(mode);
  if (name == nullptr || (*name != "all" && *name != "exactly" && *name != "nodes")) {
    return line(fmt::format("{} is not a valid ha-mode value", erlang_term(*mode)));
  }
  std::string fault = ha_params_fault(*name, find(definition, "ha-params"));
  if (fault.empty()) fault = ha_word_fault(definition, "ha-sync-mode", "manual", "automatic");
  if (const PolicyValue* size = find(definition, "ha-sync-batch-size"); fault.empty() && size) {
    const auto* number = std::get_if<std::int64_t>(size);
    if (number == nullptr || *number < 1) {
      fault = line(fmt::format("ha-sync-batch-size takes an integer greater than 0, {} given",
                               erlang_term(*size)));
    }
  }
  for (const std::string_view key : {"ha-promote-on-shutdown", "ha-promote-on-failure"}) {
    if (fault.empty()) fault = ha_word_fault(definition, key, "always", "when-synced");
  }
  return fault;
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

// For a key that only one type of queue acts on.
std::string key_target_fault(const PolicyRecord& policy, std::string_view key, QueueType type) {
  const PolicyTarget target = policy.apply_to;
  const bool matches = target == PolicyTarget::kAll || target == PolicyTarget::kQueues ||
                       target == type_info(type).policy_target;
  if (matches || !policy.definition.contains(key)) return "";
  return line(fmt::format(R"({} applies only to {} queues, but apply-to is "{}")", key,
                          type_info(type).name, name_of(target)));
}

// --- retry back-off, message groups and deduplication --------------------------------------------

std::string feature_value_fault(const FeatureKey& known, std::string_view term) {
  return line(fmt::format("{} must be {}, got {}", known.key(), known.rule(), term));
}

// A policy must be complete in itself, because the arguments of its queues are not known here.
std::string features_fault(const PolicyDefinition& definition) {
  for (const FeatureKey& known : kFeatureKeys) {
    const PolicyValue* value = find(definition, known.key());
    if (value != nullptr && !known.accepts(*value)) {
      return feature_value_fault(known, erlang_term(*value));
    }
  }
  for (const Feature feature : {Feature::kRetry, Feature::kGroups, Feature::kDeduplication}) {
    const std::string fault = feature_combination_fault(definition, feature, "");
    if (!fault.empty()) return line(fault);
  }
  return "";
}

std::string features_target_fault(const PolicyRecord& policy) {
  const PolicyTarget target = policy.apply_to;
  const FeatureKey* known = first_feature_key(policy.definition);
  if (known == nullptr ||
      (target != PolicyTarget::kExchanges && target != PolicyTarget::kStreams)) {
    return "";
  }
  return line(fmt::format(R"({} applies only to classic and quorum queues, but apply-to is "{}")",
                          known->key(), name_of(target)));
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
    if (is_known(key, of_operator)) continue;
    if (!settings.empty()) settings += ',';
    settings += fmt::format("{{{},{}}}", erlang_term(PolicyValue(key)), erlang_term(value));
  }
  if (settings.empty()) return "";
  return line(fmt::format("[{}] are not recognised policy settings", settings));
}

// What releases before runtime::kLossProtectionLevel refuse; empty: nothing.
std::string newer_part(const PolicyRecord& policy) {
  if (policy.apply_to == PolicyTarget::kStreams) return "apply-to 'streams'";
  const PolicyDefinition& definition = policy.definition;
  if (definition.contains("stream-filter-size-bytes")) return "stream-filter-size-bytes";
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

bool FeatureKey::accepts(const PolicyValue& value) const {
  const auto* text = std::get_if<std::string>(&value);
  const auto* real = std::get_if<double>(&value);
  const auto* integer = std::get_if<std::int64_t>(&value);
  const bool in_range = integer != nullptr && std::cmp_greater_equal(*integer, min) &&
                        std::cmp_less_equal(*integer, max);
  switch (kind) {
    case ValueKind::kRetryType:
      return text != nullptr && holds(kRetryTypes, *text);
    case ValueKind::kInteger:
      return in_range;
    case ValueKind::kNumber:
      return in_range || (real != nullptr && *real >= static_cast<double>(min) &&
                          *real <= static_cast<double>(max));
    case ValueKind::kHeaderName:
      return text != nullptr && !text->empty() && text->size() <= runtime::kShortStringMax;
    case ValueKind::kBoolean:
      return std::holds_alternative<bool>(value);
  }
  return false;
}

std::string FeatureKey::rule() const {
  switch (kind) {
    case ValueKind::kRetryType:
      return "disabled, all, failed or returned";
    case ValueKind::kInteger:
      return fmt::format("an integer from {} to {}", min, max);
    case ValueKind::kNumber:
      return fmt::format("a number from {} to {}", min, max);
    case ValueKind::kHeaderName:
      return fmt::format("a header name of 1 to {} bytes", runtime::kShortStringMax);
    case ValueKind::kBoolean:
      return "true or false";
  }
  return "";
}

std::span<const FeatureKey> feature_keys() { return kFeatureKeys; }

std::string feature_combination_fault(const PolicyDefinition& settings, FeatureKey::Feature feature,
                                      std::string_view prefix) {
  // The first key of a feature is the one that enables it.
  const FeatureKey& enabling = *std::ranges::find(kFeatureKeys, feature, &FeatureKey::feature);
  if (settings.contains(enabling.key())) {
    return feature == Feature::kRetry ? retry_combination_fault(settings, prefix) : "";
  }
  for (const FeatureKey& known : kFeatureKeys) {
    if (known.feature != feature || !settings.contains(known.key())) continue;
    return fmt::format("{0}{1} has no effect without {0}{2}", prefix, known.key(), enabling.key());
  }
  return "";
}

std::string definition_fault(const PolicyDefinition& definition, bool of_operator) {
  if (definition.empty()) return line("no policy provided");
  for (const auto& [key, value] : definition) {
    const Rule* rule = rule_of(key, of_operator);
    if (rule != nullptr && !fits(*rule, value)) {
      return line(fmt::format("{} {}", erlang_term(value), rule->fault));
    }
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

std::string unusable_value_fault(std::string_view key, std::string_view term, bool of_operator) {
  if (const Rule* rule = rule_of(key, of_operator)) {
    return line(fmt::format("{} {}", term, rule->fault));
  }
  if (const FeatureKey* known = feature_key(key)) return feature_value_fault(*known, term);
  if (!is_known(key, of_operator)) {
    return line(
        fmt::format("[{{{},{}}}] are not recognised policy settings", binary_term(key), term));
  }
  if (key == "ha-mode") return line(fmt::format("{} is not a valid ha-mode value", term));
  if (key == "ha-params" && term.starts_with('[')) {
    return line(
        fmt::format("ha-mode=\"nodes\" takes a list of strings, {} was not a string", term));
  }
  if (key == "shards-per-node") {
    return line(fmt::format("shards-per-node should be a number, actually was {}", term));
  }
  return line(fmt::format("{} is not a valid value of {}", term, key));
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
                             key_target_fault(policy, "ha-confirm", QueueType::kClassic) +
                             key_target_fault(policy, "requeue-order", QueueType::kQuorum) +
                             features_target_fault(policy) + pattern_fault(policy.pattern);
  return faults.empty() ? "" : std::string(kValidationFailed) + faults;
}

std::optional<std::string> policy_level_fault(const PolicyRecord& policy,
                                              runtime::FeatureLevel level) {
  if (level < runtime::kMajorityConfirmLevel && policy.definition.contains("ha-confirm")) {
    return "ha-confirm needs the feature flag majority_confirms: run enable_feature_flag all";
  }
  if (const FeatureKey* known = first_feature_key(policy.definition);
      known != nullptr && level < runtime::kQueueFeaturesLevel) {
    return fmt::format("{} needs the feature flag queue_features: run enable_feature_flag all",
                       known->key());
  }
  if (level < runtime::kDeliverySafetyLevel && policy.definition.contains("requeue-order")) {
    return "requeue-order needs the feature flag delivery_safety: run enable_feature_flag all";
  }
  const std::string part = level < runtime::kLossProtectionLevel ? newer_part(policy) : "";
  if (part.empty()) return std::nullopt;
  return part + " needs the feature flag loss_protection: run enable_feature_flag all";
}

}  // namespace ringtail::cluster::metadata
