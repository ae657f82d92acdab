// The value of --max-age.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace ringtail::ctl {

// An ISO 8601 duration such as "P5DT8H" in seconds ("460800s"), with RabbitMQ's year of 365 days
// and month of 30. An age in the broker's own form, such as "7D", stays as it is. None: invalid.
std::optional<std::string> stream_age(std::string_view text);

}  // namespace ringtail::ctl
