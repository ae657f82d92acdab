// Keys that verify tokens.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/message/json_table.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// Owns an object of OpenSSL.
template <typename Object>
using Released = std::unique_ptr<Object, void (*)(Object*)>;

struct SigningKey {
  std::vector<std::string> algorithms = {};   // that it may be used with
  std::string secret = {};                    // for HS256, HS384 and HS512
  std::shared_ptr<EVP_PKEY> public_key = {};  // for all others

  bool is_for(std::string_view algorithm) const;
};

// RFC 7517, and the older forms of Cloud Foundry's UAA. A key not for signatures is an error.
runtime::Result<SigningKey> key_of_jwk(const Json& jwk);
// A PEM public key, a PEM certificate or a JWK.
runtime::Result<SigningKey> key_of_text(std::string_view text);

// RFC 7515, without padding.
std::optional<std::string> base64url_decode(std::string_view text);
// Empty unless `object` is an object with such a text.
std::string text_member(const Json& object, const std::string& name);

}  // namespace ringtail::broker
