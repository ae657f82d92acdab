// The value of a message's header as text, for the keys of message groups and deduplication. The
// message is read in place, in whichever format it has.
#pragma once

#include <string>
#include <string_view>

#include "queue/common/message.h"

namespace ringtail::broker {

// A header is an entry of the AMQP 0-9-1 headers, an MQTT user property, an AMQP 1.0 application
// property or, if its name begins with "x-", a message annotation. Without such a header,
// "message-id" is the property of that name, and so is "group-id" in an AMQP 1.0 message.
//
// Texts and binary data are their bytes, numbers are decimal, booleans are "true" or "false",
// timestamps are milliseconds and UUIDs begin with "urn:uuid:". Empty: the header is absent, null,
// a list or a map. The result points into the message or into `buffer`.
std::string_view header_text(const queue::Message& message, std::string_view name,
                             std::string& buffer);

}  // namespace ringtail::broker
