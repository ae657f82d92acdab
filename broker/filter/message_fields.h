// What filters see of a message in any format: the fields that an AMQP 1.0 consumer receives.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "broker/codec/amqp10/sections.h"
#include "broker/filter/filter_value.h"
#include "queue/common/message.h"

namespace ringtail::broker {

struct PropertyField {
  std::string_view name;
  amqp10::Type type;  // kInvalid: a message id, which has several
};
// The section `properties`, in order.
inline constexpr std::array<PropertyField, 13> kPropertyFields = {{
    {"message-id", amqp10::Type::kInvalid},
    {"user-id", amqp10::Type::kBinary},
    {"to", amqp10::Type::kString},
    {"subject", amqp10::Type::kString},
    {"reply-to", amqp10::Type::kString},
    {"correlation-id", amqp10::Type::kInvalid},
    {"content-type", amqp10::Type::kSymbol},
    {"content-encoding", amqp10::Type::kSymbol},
    {"absolute-expiry-time", amqp10::Type::kTimestamp},
    {"creation-time", amqp10::Type::kTimestamp},
    {"group-id", amqp10::Type::kString},
    {"group-sequence", amqp10::Type::kUint},
    {"reply-to-group-id", amqp10::Type::kString},
}};
std::optional<std::size_t> find_property_field(std::string_view name);

// Borrows both arguments, and the values that it returns borrow it. A message of another format is
// converted at most once, and only if a field needs that.
class MessageFields {
 public:
  MessageFields(const queue::Message& message, std::string_view mqtt_exchange)
      : message_(message), mqtt_exchange_(mqtt_exchange) {}
  MessageFields(const MessageFields&) = delete;
  MessageFields& operator=(const MessageFields&) = delete;

  // What finding a field may cost, as a part of a filter's budget.
  std::size_t lookup_cost() const { return 16 + message_.properties().size() / 4; }
  FilterValue priority() const;
  // `index` is into kPropertyFields.
  FilterValue property(std::size_t index);
  FilterValue application_property(std::string_view name);

 private:
  const amqp10::Sections& sections();

  const queue::Message& message_;
  const std::string_view mqtt_exchange_;
  std::string converted_;
  std::optional<amqp10::Sections> sections_;
};

}  // namespace ringtail::broker
