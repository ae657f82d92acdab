// The payload of a message that export_messages or browse_queue has written as JSON. ringtailctl
// checks a whole file with this before it imports anything, and the node checks each record again.
#pragma once

#include <string>
#include <utility>

#include "broker/runtime/status.h"
#include "broker/runtime/text/base64.h"

namespace ringtail::broker {

// The decoded payload. kInvalid: the record lacks a part of the message.
template <typename Object>
runtime::Result<std::string> complete_payload(const Object& record) {
  const auto fault = [](const std::string& text) {
    return runtime::Status{runtime::Code::kInvalid, text};
  };
  for (const std::string name : {"exchange", "routing_key", "payload", "payload_encoding"}) {
    const auto found = record.find(name);
    if (found == record.end() || !found->is_string()) return fault(name + " must be a string");
  }
  if (const auto cut = record.find("truncated"); cut != record.end() && *cut != false) {
    return fault("the payload is truncated: run browse_queue with a larger --truncate");
  }
  const auto encoding = record.at("payload_encoding").template get<std::string>();
  auto payload = record.at("payload").template get<std::string>();
  if (encoding == "base64") {
    auto decoded = base64_decode(payload);
    if (!decoded) return fault("payload is not base64");
    payload = *std::move(decoded);
  } else if (encoding != "string") {
    return fault("payload_encoding '" + encoding + "' is neither string nor base64");
  }
  const auto size = record.find("payload_bytes");
  if (size == record.end() || *size == payload.size()) return payload;
  if (!size->is_number()) return fault("payload_bytes must be a number");
  return fault("the payload has " + std::to_string(payload.size()) +
               " bytes, but payload_bytes is " + size->dump());
}

}  // namespace ringtail::broker
