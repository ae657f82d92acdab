// Keys that verify tokens.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/message/json_table.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

struct SigningKey {
  // The names of the algorithms that it may be used with begin with this: "RS", "HS" or "ES256".
  std::string algorithms;
  std::string material;  // a PEM public key, or the secret for HS
};

// RFC 7517. A key that is not for signatures is an error.
runtime::Result<SigningKey> key_of_jwk(const Json& jwk);
// A PEM public key, a PEM certificate or a JWK.
runtime::Result<SigningKey> key_of_text(std::string_view text);

// RFC 7515, without padding.
std::optional<std::string> base64url_decode(std::string_view text);
// Empty unless `object` is an object with such a text.
std::string text_member(const Json& object, const std::string& name);

}  // namespace ringtail::broker
