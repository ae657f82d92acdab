// Cryptographic digests. Any thread. The process aborts if OpenSSL lacks the algorithm.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace ringtail::runtime {

enum class DigestAlgorithm : std::uint8_t { kMd5, kSha1, kSha256, kSha512 };

inline constexpr std::size_t kPasswordSaltSize = 4;

// Returns the raw bytes of the digest.
std::string digest(DigestAlgorithm algorithm, std::string_view bytes);

// For a digest of every message: it reuses the thread's context, and does not allocate.
std::array<unsigned char, 32> sha256(std::string_view bytes);

// A password hash in RabbitMQ's format: the salt, then the digest of salt and password.
std::string salted_hash(DigestAlgorithm algorithm, std::string_view password,
                        std::string_view salt);

}  // namespace ringtail::runtime
