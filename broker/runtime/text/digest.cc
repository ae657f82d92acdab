#include "broker/runtime/text/digest.h"

#include <openssl/evp.h>

#include <array>
#include <memory>

#include "broker/runtime/check.h"

namespace ringtail::runtime {

namespace {

const EVP_MD* openssl_digest(DigestAlgorithm algorithm) {
  switch (algorithm) {
    case DigestAlgorithm::kMd5:
      return EVP_md5();
    case DigestAlgorithm::kSha1:
      return EVP_sha1();
    case DigestAlgorithm::kSha256:
      return EVP_sha256();
    case DigestAlgorithm::kSha512:
      return EVP_sha512();
  }
  return nullptr;
}

}  // namespace

std::string digest(DigestAlgorithm algorithm, std::string_view bytes) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> result{};
  unsigned size = 0;
  const int done = EVP_Digest(bytes.data(), bytes.size(), result.data(), &size,
                              openssl_digest(algorithm), nullptr);
  RT_CHECK(done == 1, "OpenSSL lacks one of MD5, SHA-1, SHA-256 and SHA-512");
  return {reinterpret_cast<const char*>(result.data()), size};
}

std::array<unsigned char, 32> sha256(std::string_view bytes) {
  thread_local const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(
      EVP_MD_CTX_new(), EVP_MD_CTX_free);
  const EVP_MD* const first_use =
      EVP_MD_CTX_get0_md(context.get()) == nullptr ? EVP_sha256() : nullptr;
  std::array<unsigned char, 32> result{};
  const bool done = EVP_DigestInit_ex2(context.get(), first_use, nullptr) == 1 &&
                    EVP_DigestUpdate(context.get(), bytes.data(), bytes.size()) == 1 &&
                    EVP_DigestFinal_ex(context.get(), result.data(), nullptr) == 1;
  RT_CHECK(done, "OpenSSL lacks SHA-256");
  return result;
}

std::string salted_hash(DigestAlgorithm algorithm, std::string_view password,
                        std::string_view salt) {
  return std::string(salt).append(digest(algorithm, std::string(salt).append(password)));
}

}  // namespace ringtail::runtime
