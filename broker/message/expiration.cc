#include "broker/message/expiration.h"

#include <fmt/format.h>

#include <charconv>

namespace ringtail::broker {

namespace {

// RabbitMQ's longest time to live, one that an Erlang timer can hold.
constexpr std::uint64_t kExpirationMax = 315'360'000'000;

}  // namespace

// The texts of rabbit_basic:parse_expiration and rabbit_misc:check_expiry.
std::string read_expiration(std::string_view text, std::uint64_t& milliseconds) {
  std::int64_t value = 0;
  const char* begin = text.data();
  const char* end = begin + text.size();
  if (begin != end && *begin == '+') ++begin;
  const auto [at, error] = std::from_chars(begin, end, value);
  if (at == begin) return "no_integer";
  if (at != end) {
    return fmt::format("{{leftover_string,\"{}\"}}",
                       std::string_view(at, static_cast<std::size_t>(end - at)));
  }
  if (value < 0) return fmt::format("{{value_negative,{}}}", value);
  if (error == std::errc::result_out_of_range ||
      static_cast<std::uint64_t>(value) > kExpirationMax) {
    return fmt::format("{{value_too_large,{}}}", text);
  }
  milliseconds = static_cast<std::uint64_t>(value);
  return {};
}

}  // namespace ringtail::broker
