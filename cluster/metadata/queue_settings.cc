#include "cluster/metadata/queue_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>

#include "broker/runtime/limits.h"

namespace ringtail::cluster::metadata {

namespace {

// By SettingOrder: the keys that come first, each between spaces. All others follow in the order of
// the table. These lists only keep released error texts as they are, so a new setting joins none.
constexpr std::array<std::string_view, 4> kLeadingKeys = {
    " max-age message-ttl expires max-length max-length-bytes overflow dead-letter-exchange"
    " dead-letter-routing-key dead-letter-strategy delivery-limit stream-max-segment-size-bytes"
    " stream-filter-size-bytes initial-cluster-size ",

    " expires message-ttl dead-letter-exchange dead-letter-routing-key dead-letter-strategy"
    " max-length max-length-bytes max-in-memory-length max-in-memory-bytes max-priority overflow"
    " queue-mode queue-version single-active-consumer queue-type quorum-initial-group-size"
    " delivery-limit ha-policy ha-policy-params ha-min-in-sync max-age"
    " stream-max-segment-size-bytes initial-cluster-size ",

    " target-group-size delivery-limit queue-mode ha-mode ",

    " expires max-length max-length-bytes max-priority message-ttl delivery-limit"
    " stream-max-segment-size-bytes stream-filter-size-bytes delayed-retry-min delayed-retry-max"
    " message-group-look-ahead cache-size dead-letter-exchange dead-letter-routing-key max-age"
    " queue-type overflow ha-policy delayed-retry-type message-group-header ",
};

std::vector<const QueueSetting*> settings_led_by(std::string_view keys) {
  std::map<std::size_t, const QueueSetting*> ranked;
  for (const QueueSetting& setting : queue_settings()) {
    const std::size_t at = keys.find(fmt::format(" {} ", setting.key()));
    ranked[std::min(at, keys.size() + ranked.size())] = &setting;
  }
  std::vector<const QueueSetting*> sorted;
  sorted.reserve(ranked.size());
  for (const auto& [rank, setting] : ranked) sorted.push_back(setting);
  return sorted;
}

// Unlike parse_age_ms(), this accepts 0, as RabbitMQ does in a policy.
bool has_age_syntax(std::string_view text) {
  return text.size() >= 2 && text.find_first_not_of("0123456789") == text.size() - 1 &&
         std::string_view("YMDhms").find(text.back()) != std::string_view::npos;
}

std::string describe_range(std::string_view noun, const SettingValues& values) {
  if (values.min == INT64_MIN) return std::string(noun);
  if (values.max == INT64_MAX) return fmt::format("{} from {}", noun, values.min);
  return fmt::format("{} from {} to {}", noun, values.min, values.max);
}

std::string describe_choices(std::span<const SettingValues::Choice> choices) {
  std::string text;
  for (const SettingValues::Choice& choice : choices) {
    if (!text.empty()) text += &choice == &choices.back() ? " or " : ", ";
    text += choice.word;
  }
  return text;
}

// Writes a value to a QueueSetting::Field. A field that is already set holds the argument, and
// keeps it unless the policy takes precedence.
struct SettingFieldWriter {
  const QueueSetting& setting;
  const PolicyValue& value;
  QueueOptions& options;

  const std::string* text() const { return std::get_if<std::string>(&value); }
  // None: the value sets nothing, as with a negative limit or an age of 0.
  std::optional<std::uint64_t> number() const {
    if (setting.values.type == SettingValues::Type::kAge) {
      return text() == nullptr ? std::nullopt : parse_age_ms(*text());
    }
    const auto* const integer = std::get_if<std::int64_t>(&value);
    if (integer == nullptr || *integer < 0) return std::nullopt;
    return static_cast<std::uint64_t>(*integer);
  }
  bool overrides() const { return setting.precedence_on(options.type) == Precedence::kPolicy; }

  void operator()(std::monostate) const {}
  void operator()(Rare<std::uint64_t> QueueOptions::*field) const {
    Rare<std::uint64_t>& own = options.*field;
    if (own && !setting.policy_wins(options.type, static_cast<std::int64_t>(*own), value)) return;
    if (const auto given = number()) own = *given;
  }
  void operator()(Rare<std::string> QueueOptions::*field) const {
    if (text() != nullptr && (!(options.*field) || overrides())) options.*field = *text();
  }
  void operator()(std::optional<Overflow> QueueOptions::*field) const {
    if (text() == nullptr || (options.*field && !overrides())) return;
    const auto choices = setting.values.choices;
    const auto found = std::ranges::find(choices, *text(), &SettingValues::Choice::word);
    options.*field = static_cast<Overflow>(found == choices.end() ? 0 : found - choices.begin());
  }
  void operator()(bool QueueOptions::*field) const { options.*field = value == PolicyValue(true); }
  template <typename Number>
  void operator()(Number QueueOptions::*field) const {
    write_number(options.*field);
  }
  template <typename Number>
  void operator()(Number StreamOptions::*field) const {
    if (options.stream) write_number((*options.stream).*field);
  }

  template <typename Number>
  void write_number(Number& own) const {
    if (own != 0 && !overrides()) return;
    own = static_cast<Number>(
        std::min<std::uint64_t>(number().value_or(own), std::numeric_limits<Number>::max()));
  }
};

}  // namespace

std::vector<std::string_view> QueueTypeSet::names() const {
  std::vector<std::string_view> found;
  for (std::size_t index = 0; index < kQueueTypeCount; ++index) {
    const auto type = static_cast<QueueType>(index);
    if (has(type)) found.push_back(type_info(type).name);
  }
  return found;
}

bool SettingValues::accepts(const PolicyValue& value) const {
  const auto* const text = std::get_if<std::string>(&value);
  const auto* const real = std::get_if<double>(&value);
  const auto* const integer = std::get_if<std::int64_t>(&value);
  const auto* const list = std::get_if<std::vector<std::string>>(&value);
  const bool in_range = integer != nullptr && *integer >= min && *integer <= max;
  const bool has_nodes = list != nullptr && !list->empty();
  switch (type) {
    case Type::kNone:
      break;
    case Type::kInteger:
      return in_range;
    case Type::kNumber:
      return in_range || (real != nullptr && *real >= static_cast<double>(min) &&
                          *real <= static_cast<double>(max));
    case Type::kBoolean:
      return std::holds_alternative<bool>(value);
    case Type::kText:
    case Type::kExchangeName:
      return text != nullptr;
    case Type::kHeaderName:
      return text != nullptr && !text->empty() && text->size() <= runtime::kShortStringMax;
    case Type::kChoice:
      return text != nullptr && std::ranges::count(choices, *text, &Choice::word) != 0;
    case Type::kAge:
      return text != nullptr && has_age_syntax(*text);
    case Type::kNodes:
      return has_nodes;
    case Type::kCountOrNodes:
      return has_nodes || (integer != nullptr && *integer > 0);
  }
  return false;
}

std::string SettingValues::describe() const {
  switch (type) {
    case Type::kNone:
      break;
    case Type::kInteger:
      return describe_range("an integer", *this);
    case Type::kNumber:
      return describe_range("a number", *this);
    case Type::kBoolean:
      return "true or false";
    case Type::kText:
      return "text";
    case Type::kExchangeName:
      return "an exchange name";
    case Type::kHeaderName:
      return fmt::format("a header name of 1 to {} bytes", runtime::kShortStringMax);
    case Type::kChoice:
      return describe_choices(choices);
    case Type::kAge:
      return "a positive number with Y, M, D, h, m or s";
    case Type::kNodes:
      return "a list of node names";
    case Type::kCountOrNodes:
      return "an integer from 1, or a list of node names";
  }
  return "none";
}

std::string_view describe_precedence(Precedence precedence) {
  switch (precedence) {
    case Precedence::kArgument:
      break;
    case Precedence::kPolicy:
      return "the policy";
    case Precedence::kSmallest:
      return "the smallest";
    case Precedence::kSmallestOrStreamPolicy:
      return "the smallest; on a stream, the smaller of the policies";
    case Precedence::kMostReplicas:
      return "the most replicas";
  }
  return "the argument, then the operator policy";
}

Precedence QueueSetting::precedence_on(QueueType type) const {
  if (precedence != Precedence::kSmallestOrStreamPolicy) return precedence;
  return type_info(type).is_log ? Precedence::kPolicy : Precedence::kSmallest;
}

bool QueueSetting::policy_wins(QueueType type, const PolicyValue& of_argument,
                               const PolicyValue& of_policy) const {
  const Precedence rule = precedence_on(type);
  if (rule != Precedence::kSmallest) return rule == Precedence::kPolicy;
  const auto* const own = std::get_if<std::int64_t>(&of_argument);
  const auto* const limit = std::get_if<std::int64_t>(&of_policy);
  return own != nullptr && limit != nullptr && *limit >= 0 && (*own < 0 || *limit < *own);
}

std::span<const QueueSetting* const> queue_settings(SettingOrder order) {
  static const auto kSorted = [] {
    std::array<std::vector<const QueueSetting*>, kLeadingKeys.size()> sorted;
    std::ranges::transform(kLeadingKeys, sorted.begin(), settings_led_by);
    return sorted;
  }();
  return kSorted[static_cast<std::size_t>(order)];
}

const QueueSetting* find_queue_argument(std::string_view name) {
  for (const QueueSetting& setting : queue_settings()) {
    if (setting.name == name && setting.is_argument()) return &setting;
  }
  return nullptr;
}

const QueueSetting* find_policy_key(std::string_view key, bool of_operator) {
  for (const QueueSetting& setting : queue_settings()) {
    if (setting.is_policy_key(of_operator) && setting.key() == key) return &setting;
  }
  return nullptr;
}

void store_argument(const QueueSetting& setting, const PolicyValue& value, QueueOptions& options) {
  std::visit(SettingFieldWriter{setting, value, options}, setting.field);
}

void merge_policy_fields(const PolicyDefinition& policy, QueueOptions& options) {
  if (type_info(options.type).is_log && !options.stream) options.stream = StreamOptions{};
  const std::uint32_t group_size = options.group_size;
  for (const QueueSetting& setting : queue_settings()) {
    if (std::holds_alternative<std::monostate>(setting.field) || !setting.is_policy_key()) continue;
    const auto found = policy.find(setting.key());
    if (found == policy.end()) continue;
    std::visit(SettingFieldWriter{setting, found->second, options}, setting.field);
  }
  options.group_size = group_size;  // a policy sets it only when the queue is created
}

}  // namespace ringtail::cluster::metadata
