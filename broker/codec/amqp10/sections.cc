#include "broker/codec/amqp10/sections.h"

#include "broker/codec/amqp10/composite.h"
#include "broker/codec/amqp10/definitions.h"

namespace ringtail::amqp10 {

namespace {

Value* slot_of(std::uint64_t descriptor, Sections& sections) {
  switch (descriptor) {
    case Header::kDescriptor:
      return &sections.header;
    case kDeliveryAnnotations:
      return &sections.delivery_annotations;
    case kMessageAnnotations:
      return &sections.message_annotations;
    case Properties::kDescriptor:
      return &sections.properties;
    case kApplicationProperties:
      return &sections.application_properties;
    default:
      return nullptr;
  }
}

// Reads the sections before the body, and returns what follows them.
std::string_view take_head(std::string_view input, Sections& sections) {
  std::uint64_t last = 0;
  sections.from_properties = input;
  for (;;) {
    std::string_view rest = input;
    Value section;
    if (!read_value(rest, section) || section.descriptor.value_or(0) <= last) return input;
    last = *section.descriptor;
    Value* const slot = slot_of(last, sections);
    if (slot == nullptr) return input;
    *slot = section;
    input = rest;
    if (last < Properties::kDescriptor) sections.from_properties = input;
  }
}

bool is_valid_map(const Value& section) {
  return section.type == Type::kNull || (section.type == Type::kMap && is_valid(section));
}

template <typename Composite>
bool is_valid_composite(const Value& section) {
  Composite composite;
  return section.is_null() || (is_valid(section) && decode(section, composite) == nullptr);
}

const char* read_body(std::string_view input, Sections& sections) {
  sections.body = input;
  Value first;
  if (!read_value(input, first)) return "a message has no body, or is cut off";
  const std::uint64_t kind = first.descriptor.value_or(0);
  if (kind < kData || kind > kAmqpValue) return "a section is unknown or out of order";
  sections.body_kind = kind != kData    ? Sections::Body::kEncoded
                       : !input.empty() ? Sections::Body::kMoreData
                                        : Sections::Body::kOneData;
  if (sections.body_kind == Sections::Body::kOneData) sections.body = first.data;
  for (Value section = first;;) {
    if ((kind == kData && section.type != Type::kBinary) ||
        (kind == kAmqpSequence && section.type != Type::kList) || !is_valid(section)) {
      return "a body section is malformed";
    }
    if (input.empty()) return nullptr;
    if (!read_value(input, section)) return "a message is cut off";
    if (section.descriptor == kFooter && input.empty() && is_valid_map(section)) return nullptr;
    if (section.descriptor != kind || kind == kAmqpValue)
      return "a section is unknown or out of order";
  }
}

}  // namespace

const char* read_message(std::string_view message, Sections& sections) {
  const std::string_view body = take_head(message, sections);
  if (!is_valid_composite<Header>(sections.header)) return "the header is malformed";
  if (!is_valid_composite<Properties>(sections.properties)) return "the properties are malformed";
  if (!is_valid_map(sections.delivery_annotations) || !is_valid_map(sections.message_annotations) ||
      !is_valid_map(sections.application_properties)) {
    return "annotations or application properties are not a well-formed map";
  }
  // Proton omits the body of a message that has none.
  if (body.empty() && !message.empty()) {
    sections.body_kind = Sections::Body::kMoreData;
    sections.body = body;
    return nullptr;
  }
  return read_body(body, sections);
}

void read_head(std::string_view head, Sections& sections) { take_head(head, sections); }

}  // namespace ringtail::amqp10
