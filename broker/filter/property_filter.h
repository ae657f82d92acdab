// Property filters (AMQP Filter Expressions 1.0, section 4): maps of fields that must all match.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/codec/amqp10/types.h"
#include "broker/filter/message_fields.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// In each of the two filters, as in RabbitMQ.
inline constexpr std::size_t kFilterFieldsMax = 16;

// One without fields matches every message.
class PropertyFilter {
 public:
  // Each adds the fields of a well-formed filter. After a failure, this object is of no use.
  runtime::Status add_properties(const amqp10::Value& map);
  runtime::Status add_application_properties(const amqp10::Value& map);

  // It begins at the field `next`. None: `budget` has run out, and `next` has advanced.
  std::optional<bool> matches(MessageFields& fields, std::size_t& next, std::int64_t& budget) const;

 private:
  enum class Test : std::uint8_t { kPresent, kValue, kBytes, kPrefix, kSuffix };
  struct Condition {
    bool matches(const FilterValue& given) const;

    std::optional<std::size_t> property = {};  // none: the application property `name`
    std::string name = {};
    Test test = Test::kPresent;
    FilterValue value = {};  // a number or a boolean
    std::string bytes = {};
  };

  runtime::Status add(Condition condition, const amqp10::Value& wanted);

  std::vector<Condition> conditions_;
};

}  // namespace ringtail::broker
