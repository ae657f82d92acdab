// The properties of a message (basic class) as JSON: members by the names of the specification, the
// headers as a table. Pure functions, any thread.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "broker/message/json_table.h"

namespace ringtail::broker::http {

// Flag word and values. None: a value is not what its property can be; `fault` says so as
// RabbitMQ does. What is no property is passed over.
std::optional<std::string> properties_of_json(const Json& object, Json& fault);
Json json_of_properties(std::span<const std::uint8_t> properties);

}  // namespace ringtail::broker::http
