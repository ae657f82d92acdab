// A JSON Web Token in the compact form of RFC 7515.
#pragma once

#include <string>
#include <string_view>

#include "broker/auth_backends/signing_key.h"

namespace ringtail::broker {

// Nothing in it can be trusted before check_signature().
struct SignedToken {
  std::string algorithm;  // RS, ES or HS followed by 256, 384 or 512
  std::string key_id;     // empty: none
  Json claims;            // an object
  std::string signed_part;
  std::string signature;  // still encoded
};

// An unsigned token is an error. No error quotes the token.
runtime::Result<SignedToken> parse_token(std::string_view text);
// The key decides which algorithms are acceptable, never the token.
runtime::Status check_signature(const SignedToken& token, const SigningKey& key);

}  // namespace ringtail::broker
