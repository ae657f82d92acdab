// The table of queue arguments and policy keys. Validation, merging, warnings, the protocols, the
// management UI, `migrate` and the reference page all read it (decision 0078). The rows are in
// queue_settings_table.cc. Everything here is immutable, and callable from any thread.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/runtime/feature_level.h"
#include "cluster/metadata/queue_options.h"

namespace ringtail::cluster::metadata {

class QueueTypeSet {
 public:
  constexpr QueueTypeSet() = default;
  constexpr QueueTypeSet(std::initializer_list<QueueType> types) {
    for (const QueueType type : types) bits_ |= bit(type);
  }

  constexpr bool has(QueueType type) const { return (bits_ & bit(type)) != 0; }
  std::vector<std::string_view> names() const;

 private:
  static constexpr unsigned bit(QueueType type) { return 1U << static_cast<unsigned>(type); }

  unsigned bits_ = 0;
};

// The type and range of a setting.
struct SettingValues {
  enum class Type : std::uint8_t {
    kNone,  // no value is valid
    kInteger,
    kNumber,
    kBoolean,
    kText,
    kExchangeName,
    kHeaderName,
    kChoice,
    kAge,
    kNodes,
    kCountOrNodes,
  };
  struct Choice {
    std::string_view word;
    std::string_view label = {};  // in forms; empty: the word
  };

  Type type = Type::kNone;
  std::int64_t min = INT64_MIN;  // of kInteger and kNumber
  std::int64_t max = INT64_MAX;
  bool milliseconds = false;
  std::span<const Choice> choices = {};

  bool accepts(const PolicyValue& value) const;
  std::string describe() const;  // such as "an integer from 1 to 100"
};

// Which value applies if several of the argument, the policy and the operator policy give one.
enum class Precedence : std::uint8_t {
  kArgument,                // then the operator policy
  kPolicy,                  // the operator policy first
  kSmallest,                // a negative number is no limit
  kSmallestOrStreamPolicy,  // kSmallest, except that a stream's policies override its argument
  kMostReplicas,
};
std::string_view describe_precedence(Precedence precedence);

struct QueueSetting {
  struct Argument {
    QueueTypeSet refused_by = {};
    QueueTypeSet compared_by = {};    // when the queue is declared again
    QueueTypeSet changeable_on = {};  // by set_queue_arguments
    QueueTypeSet unchecked_by = {};   // these types ignore an invalid value
    bool stomp = false;               // STOMP clients can give it as a header
    bool stream_protocol = false;     // and super streams, both without "x-"
    SettingValues values = {};        // only where they differ from those of the policy key
    std::string_view fault = {};      // replaces the usual text for a value {} that is out of range
  };

  enum class SetBy : std::uint8_t { kNoPolicy, kUsers, kUsersAndOperators };
  struct Policy {
    SetBy set_by = SetBy::kNoPolicy;
    // These types skip a whole policy that has the key. The replicated state depends on both sets,
    // and on `precedence`, so they must not change for a released key.
    QueueTypeSet skipped_by = {};
    QueueTypeSet operator_skipped_by = {};  // in addition, for an operator policy
    bool for_exchanges = false;
    bool checks_apply_to = false;  // the policy is refused if its apply-to excludes all of `types`
    bool ignored = false;          // an import of definitions remarks on the key
    std::string_view fault = {};   // replaces the usual text for an invalid value {}
  };

  // The setting's field in the forms of the management UI.
  struct Form {
    std::string_view label = {};
    std::string_view hint = {};
    std::string_view unset = {};    // what an empty field shows
    std::string_view section = {};  // the title of a folded group of fields
    QueueTypeSet add = {};          // in "Add a queue"
    QueueTypeSet edit = {};         // in "Edit arguments"
    bool policy = false;
    std::string_view badge = {};  // the abbreviation in the list of queues
  };

  struct RabbitMq {
    using Release = std::array<unsigned, 3>;
    static constexpr Release kNever = {UINT32_MAX, 0, 0};

    Release policy = kNever;  // the first release that accepts the key
    Release operator_policy = kNever;
    std::string_view plugin = {};    // which the key needs
    bool ignored_on_stream = false;  // RabbitMQ 3 accepts the argument there, to no effect
  };

  using Field = std::variant<std::monostate, Rare<std::uint64_t> QueueOptions::*,
                             Rare<std::string> QueueOptions::*,
                             std::optional<Overflow> QueueOptions::*, bool QueueOptions::*,
                             std::uint8_t QueueOptions::*, std::uint32_t QueueOptions::*,
                             std::uint64_t StreamOptions::*, std::uint32_t StreamOptions::*>;

  std::string_view name;     // begins with "x-" if the setting is an argument
  std::string_view summary;  // Markdown, for the reference page
  SettingValues values;
  QueueTypeSet types;  // on which the setting has an effect
  Precedence precedence = Precedence::kArgument;
  // Below this level, the policy key is refused and a feature's argument has no effect.
  runtime::FeatureLevel level = runtime::kBaseLevel;
  // For a setting of a feature, the key that enables the feature, which may be the setting's own.
  // A feature's settings are validated together. Its arguments are read from the declaration when
  // they are needed, so they need no `field` and no change of format.
  std::string_view feature = {};
  Field field = {};  // where the queue's record stores the decoded argument
  Argument argument = {};
  Policy policy = {};
  Form form = {};
  RabbitMq rabbitmq = {};

  bool is_supported() const { return values.type != SettingValues::Type::kNone; }
  bool is_argument() const { return name.starts_with("x-"); }
  bool is_feature_argument() const { return !feature.empty() && is_argument(); }
  bool enables_feature() const { return feature == key(); }
  bool is_policy_key(bool of_operator = false) const {
    return policy.set_by >= (of_operator ? SetBy::kUsersAndOperators : SetBy::kUsers);
  }
  std::string_view key() const { return is_argument() ? name.substr(2) : name; }
  const SettingValues& argument_values() const {
    return argument.values.type == SettingValues::Type::kNone ? values : argument.values;
  }
  // Between the argument and the policies of such a queue. Never kSmallestOrStreamPolicy.
  Precedence precedence_on(QueueType type) const;
  // Whether the policies' value applies instead of the argument's.
  bool policy_wins(QueueType type, const PolicyValue& of_argument,
                   const PolicyValue& of_policy) const;
};

// All rows, in the order in which a declaration's arguments are checked.
std::span<const QueueSetting> queue_settings();

// All rows, in the order that decides how an error lists names, or which of several it reports.
enum class SettingOrder : std::uint8_t { kListing, kRedeclaration, kSkippedPolicy, kStompHeaders };
std::span<const QueueSetting* const> queue_settings(SettingOrder order);

// Null: there is no such argument, or that kind of policy has no such key.
const QueueSetting* find_queue_argument(std::string_view name);
const QueueSetting* find_policy_key(std::string_view key, bool of_operator = false);

// Writes a valid argument to the setting's field, if it has one.
void store_argument(const QueueSetting& setting, const PolicyValue& value, QueueOptions& options);
// Writes each value of the policy that takes precedence to its setting's field.
void merge_policy_fields(const PolicyDefinition& policy, QueueOptions& options);

}  // namespace ringtail::cluster::metadata
