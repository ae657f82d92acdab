#include "tools/ctl/password.h"

#include <openssl/rand.h>

#include <array>

#include "broker/runtime/check.h"
#include "broker/runtime/text/base64.h"
#include "broker/runtime/text/digest.h"

namespace ringtail::ctl {

std::string hashed_password(std::string_view password, std::string_view salt) {
  return broker::base64_encode(
      runtime::salted_hash(runtime::DigestAlgorithm::kSha256, password, salt));
}

std::string random_salt() {
  std::array<unsigned char, runtime::kPasswordSaltSize> salt{};
  RT_CHECK(RAND_bytes(salt.data(), static_cast<int>(salt.size())) == 1, "no random bytes");
  return {reinterpret_cast<const char*>(salt.data()), salt.size()};
}

}  // namespace ringtail::ctl
