// The sections of an AMQP 1.0 message (part 3, section 3.2).
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/codec/amqp10/types.h"

namespace ringtail::amqp10 {

// They slice the message. One that it lacks is null.
struct Sections {
  // The numbers are stored.
  enum class Body : std::uint8_t {
    kOneData = 0,   // and no footer
    kMoreData = 1,  // several data sections, or one with a footer
    kEncoded = 2,   // a value or sequences
  };

  Value header;
  Value delivery_annotations;
  Value message_annotations;
  Value properties;
  Value application_properties;
  std::string_view from_properties;  // the bare message and the footer, as far as they were given
  Body body_kind = Body::kOneData;
  // Of kOneData, the section's content. Otherwise the encoded body sections and footer.
  std::string_view body;
};

// Validates a whole message. Returns null, or what is wrong with it.
const char* read_message(std::string_view message, Sections& sections);
// Reads what precedes `Sections::body` in a valid message.
void read_head(std::string_view head, Sections& sections);

}  // namespace ringtail::amqp10
