#include "broker/filter/message_fields.h"

#include <algorithm>

#include "broker/codec/amqp091/content_header.h"
#include "broker/message/amqp10_delivery.h"
#include "broker/message/amqp10_message.h"

namespace ringtail::broker {

namespace {

constexpr std::uint8_t kDefaultAmqp10Priority = 4;

// The common headers of an AMQP 0-9-1 message, read in place. None: it takes a conversion.
std::optional<FilterValue> header_in_place(const queue::Message& message, std::string_view name) {
  const auto headers = amqp::PropertiesView(message.properties()).headers();
  const auto value = headers ? amqp::find_in_table(*headers, name) : std::nullopt;
  // Headers that begin with x- become annotations.
  if (!value || name.starts_with("x-")) return FilterValue();
  if (const auto text = value->as_text()) return FilterValue(*text);
  if (const auto integer = value->as_int()) return FilterValue(FilterInteger{*integer});
  if (const auto real = value->as_double()) return filter_number(*real);
  if (const auto flag = value->as_bool()) return FilterValue(*flag);
  return std::nullopt;
}

}  // namespace

std::optional<std::size_t> find_property_field(std::string_view name) {
  const auto* const found = std::ranges::find(kPropertyFields, name, &PropertyField::name);
  if (found == kPropertyFields.end()) return std::nullopt;
  return static_cast<std::size_t>(found - kPropertyFields.begin());
}

FilterValue MessageFields::priority() const {
  const queue::Message::Traits& traits = message_.traits();
  return FilterInteger{traits.has_priority ? traits.priority : kDefaultAmqp10Priority};
}

FilterValue MessageFields::property(std::size_t index) {
  amqp10::Items items(sections().properties);
  amqp10::Value item;
  for (std::size_t at = 0; at <= index; ++at) {
    if (!items.next(item)) return {};
  }
  return filter_value_of(item);
}

FilterValue MessageFields::application_property(std::string_view name) {
  if (message_.format() == queue::Format::kAmqp091) {
    if (const std::optional<FilterValue> value = header_in_place(message_, name)) return *value;
  }
  return filter_value_of(amqp10::find_in_map(sections().application_properties, name));
}

const amqp10::Sections& MessageFields::sections() {
  if (sections_) return *sections_;
  if (message_.format() == queue::Format::kAmqp10) return sections_.emplace(read_amqp10(message_));
  append_converted_properties(converted_, message_, mqtt_exchange_);
  amqp10::Sections& sections = sections_.emplace();
  amqp10::read_head(converted_, sections);
  return sections;
}

}  // namespace ringtail::broker
