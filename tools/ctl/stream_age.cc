#include "tools/ctl/stream_age.h"

#include <array>
#include <cstdint>

#include "broker/runtime/text/parse_number.h"

namespace ringtail::ctl {

namespace {

// Takes the numbers with these units, in this order, from the front of `text`.
template <std::size_t Size>
std::uint64_t take_duration_units(std::string_view& text, std::string_view units,
                                  const std::array<std::uint64_t, Size>& unit_seconds) {
  std::uint64_t seconds = 0;
  for (std::size_t unit = 0; unit < Size; ++unit) {
    const std::size_t end = text.find_first_not_of("0123456789");
    std::uint32_t count = 0;
    if (end == std::string_view::npos || text[end] != units[unit] ||
        !runtime::parse_number(text.substr(0, end), count)) {
      continue;
    }
    seconds += count * unit_seconds[unit];
    text.remove_prefix(end + 1);
  }
  return seconds;
}

}  // namespace

std::optional<std::string> stream_age(std::string_view text) {
  constexpr std::uint64_t kDay = 86'400;
  if (!text.starts_with('P')) {
    const bool valid = text.size() > 1 && text.find_first_not_of("0123456789") == text.size() - 1 &&
                       std::string_view("YMDhms").find(text.back()) != std::string_view::npos;
    return valid ? std::optional(std::string(text)) : std::nullopt;
  }
  text.remove_prefix(1);
  std::uint64_t seconds =
      take_duration_units<4>(text, "YMWD", {365 * kDay, 30 * kDay, 7 * kDay, kDay});
  if (text.starts_with('T') && text.size() > 1) {
    text.remove_prefix(1);
    seconds += take_duration_units<3>(text, "HMS", {3600, 60, 1});
  }
  if (!text.empty() || seconds == 0) return std::nullopt;
  return std::to_string(seconds) + "s";
}

}  // namespace ringtail::ctl
