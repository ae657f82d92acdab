// The properties of a message (basic class) as JSON: members by the names of the specification, the
// headers as a table. Pure functions, any thread.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "broker/message/json_table.h"

namespace ringtail::broker::http {

// Flag word and values. None: a value is not what its property can be; `fault` says so as
// RabbitMQ does. What is no property is passed over.
std::optional<std::string> properties_of_json(const Json& object, Json& fault);
Json json_of_properties(std::span<const std::uint8_t> properties);

// Sets `payload` and `payload_encoding`. UTF-8 stays text, unless `base64` is asked for.
void put_payload(Json& message, std::string_view payload, bool base64);
// Drops the incomplete last character of truncated text. Anything else is returned as it is.
std::string_view without_cut_character(std::string_view payload);

}  // namespace ringtail::broker::http
