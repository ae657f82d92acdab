#include "queue/classic/features/key_digest.h"

#include <cstring>

#include "broker/runtime/text/digest.h"

namespace ringtail::queue {

KeyDigest KeyDigest::of(std::string_view key) {
  KeyDigest digest;
  std::memcpy(digest.bytes.data(), runtime::sha256(key).data(), kSize);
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
