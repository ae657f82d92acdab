// Digests with a random salt, for tables that must tell passwords apart without keeping them.
#pragma once

#include <openssl/rand.h>

#include <string>
#include <string_view>

#include "broker/auth/passwords.h"
#include "broker/runtime/check.h"

namespace ringtail::broker {

class SaltedDigest {
 public:
  SaltedDigest() : salt_(32, '\0') {
    RT_CHECK(RAND_bytes(reinterpret_cast<unsigned char*>(salt_.data()),
                        static_cast<int>(salt_.size())) == 1,
             "no randomness");
  }

  std::string of(std::string_view text) const {
    return hash_password(cluster::metadata::PasswordHashing::kSha256, text, salt_)
        .substr(salt_.size());
  }

 private:
  std::string salt_;
};

}  // namespace ringtail::broker
