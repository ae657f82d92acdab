// Names that the broker invents for queues, consumers and reply addresses.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/runtime/rng.h"

namespace ringtail::broker {

inline constexpr std::string_view kGeneratedQueuePrefix = "amq.gen-";

// Appends 22 random characters, so that no client can guess the name and declare it first.
inline std::string generate_name(runtime::Rng& rng, std::string_view prefix) {
  constexpr std::string_view kAlphabet =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  std::array<std::uint8_t, 22> bytes{};
  rng.fill_secure(bytes);
  std::string name(prefix);
  for (const std::uint8_t byte : bytes) name += kAlphabet[byte & 63];
  return name;
}

}  // namespace ringtail::broker
