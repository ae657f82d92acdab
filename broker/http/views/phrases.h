// Numbers, sizes, times and lists as the sentences of explanations write them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/burst.h"

namespace ringtail::broker::http {

// "1 message", "2,000 messages".
std::string quantity(std::uint64_t count, std::string_view noun);
std::string_view by_number(std::uint64_t count, std::string_view one, std::string_view many);
// "512 bytes", "1.5 MiB".
std::string size_phrase(std::uint64_t bytes);
// Rounded down, in the largest unit of which there are two.
std::string time_span(std::uint64_t ms);
std::string in_the_last(const runtime::Burst::Summary& burst);
// Whether its last event is so recent that it counts as still happening.
bool is_ongoing(const runtime::Burst::Summary& burst);
// "a", "a and b", "a, b and c".
std::string enumeration(const std::vector<std::string>& names, std::string_view last_joint);

}  // namespace ringtail::broker::http
