#include "queue/classic/features/key_digest.h"

#include <openssl/evp.h>

#include <cstring>
#include <memory>

#include "broker/runtime/check.h"

namespace ringtail::queue {

// runtime::digest() looks the algorithm up and allocates for each call, which is too slow here.
KeyDigest KeyDigest::of(std::string_view key) {
  thread_local const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(
      EVP_MD_CTX_new(), EVP_MD_CTX_free);
  const EVP_MD* const first_use =
      EVP_MD_CTX_get0_md(context.get()) == nullptr ? EVP_sha256() : nullptr;
  std::array<unsigned char, EVP_MAX_MD_SIZE> whole{};
  const bool done = EVP_DigestInit_ex2(context.get(), first_use, nullptr) == 1 &&
                    EVP_DigestUpdate(context.get(), key.data(), key.size()) == 1 &&
                    EVP_DigestFinal_ex(context.get(), whole.data(), nullptr) == 1;
  RT_CHECK(done, "OpenSSL lacks SHA-256");
  KeyDigest digest;
  std::memcpy(digest.bytes.data(), whole.data(), kSize);
  return digest;
}

KeyDigest KeyDigest::from_bytes(std::string_view stored) {
  KeyDigest digest;
  stored.copy(digest.bytes.data(), kSize);
  return digest;
}

std::uint64_t KeyDigest::prefix() const {
  std::uint64_t number = 0;
  std::memcpy(&number, bytes.data(), sizeof(number));
  return number;
}

}  // namespace ringtail::queue
