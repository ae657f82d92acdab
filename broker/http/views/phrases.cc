#include "broker/http/views/phrases.h"

#include <fmt/format.h>

#include <array>

namespace ringtail::broker::http {

std::string quantity(std::uint64_t count, std::string_view noun) {
  return fmt::format("{} {}{}", fmt::group_digits(count), noun, count == 1 ? "" : "s");
}

std::string_view by_number(std::uint64_t count, std::string_view one, std::string_view many) {
  return count == 1 ? one : many;
}

std::string time_span(std::uint64_t ms) {
  const std::uint64_t seconds = ms / 1000;
  if (seconds == 0) return "less than a second";
  if (seconds < 120) return quantity(seconds, "second");
  if (seconds / 60 < 120) return quantity(seconds / 60, "minute");
  if (seconds / 3600 < 48) return quantity(seconds / 3600, "hour");
  return quantity(seconds / 86'400, "day");
}

std::string in_the_last(const runtime::Burst::Summary& burst) {
  return "in the last " + (burst.first_ms_ago < 2000 ? "2 seconds" : time_span(burst.first_ms_ago));
}

bool is_ongoing(const runtime::Burst::Summary& burst) {
  constexpr std::uint64_t kOngoingMs = 15'000;
  return burst.count > 0 && burst.last_ms_ago < kOngoingMs;
}

std::string enumeration(const std::vector<std::string>& names, std::string_view last_joint) {
  std::string text;
  for (std::size_t at = 0; at < names.size(); ++at) {
    if (at > 0) text += at + 1 == names.size() ? fmt::format(" {} ", last_joint) : ", ";
    text += names[at];
  }
  return text;
}

std::string size_phrase(std::uint64_t bytes) {
  constexpr std::array kUnits = {"KiB", "MiB", "GiB", "TiB"};
  if (bytes < 1024) return quantity(bytes, "byte");
  double size = static_cast<double>(bytes) / 1024;
  std::size_t unit = 0;
  for (; size >= 1024 && unit + 1 < kUnits.size(); ++unit) size /= 1024;
  return fmt::format("{:.1f} {}", size, kUnits[unit]);
}

}  // namespace ringtail::broker::http
