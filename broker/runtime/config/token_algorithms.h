// The signature algorithms of tokens (RFC 7518, RFC 8037 and RFC 9864).
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

namespace ringtail::runtime {

inline constexpr std::array<std::string_view, 15> kTokenAlgorithms = {
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512",   "ES256", "ES384",
    "ES512", "HS256", "HS384", "HS512", "EdDSA", "Ed25519", "Ed448"};

inline bool is_token_algorithm(std::string_view name) {
  return std::find(kTokenAlgorithms.begin(), kTokenAlgorithms.end(), name) !=
         kTokenAlgorithms.end();
}

}  // namespace ringtail::runtime
