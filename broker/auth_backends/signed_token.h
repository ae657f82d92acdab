// A JSON Web Token in the compact form of RFC 7515.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/auth_backends/signing_key.h"

namespace ringtail::broker {

// Nothing in it can be trusted before check_signature().
struct SignedToken {
  std::string algorithm;  // one of runtime::kTokenAlgorithms
  std::string key_id;     // empty: none
  Json claims;            // an object
  std::string signed_part;
  std::string signature;  // decoded
};

// An unsigned token is an error. No error quotes the token.
runtime::Result<SignedToken> parse_token(std::string_view text);
// One of the keys must verify it. A key decides which algorithms are acceptable, never the token.
runtime::Status check_signature(const SignedToken& token, const std::vector<SigningKey>& keys);

}  // namespace ringtail::broker
