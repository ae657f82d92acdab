#include "broker/runtime/text/digest.h"

#include <doctest/doctest.h>

#include "broker/runtime/text/base64.h"

namespace ringtail::runtime::digest_test {

using broker::base64_encode;

TEST_CASE("each digest algorithm gives the known result for abc") {
  CHECK(base64_encode(digest(DigestAlgorithm::kMd5, "abc")) == "kAFQmDzST7DWlj99KOF/cg==");
  CHECK(base64_encode(digest(DigestAlgorithm::kSha1, "abc")) == "qZk+NkcGgWq6PiVxeFDCbJzQ2J0=");
  CHECK(base64_encode(digest(DigestAlgorithm::kSha256, "abc")) ==
        "ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=");
  CHECK(base64_encode(digest(DigestAlgorithm::kSha512, "abc")) ==
        "3a81oZNherrMQXNJriBBMRLm+k6JqX6iCp7u5ktV05oh"
        "kpkqJ0/BqDa6PCOj/uu9RU1EI2Q86A4qmslPpUyknw==");
}

TEST_CASE("a salted hash is the salt, then the digest of salt and password") {
  CHECK(salted_hash(DigestAlgorithm::kSha512, "bc", "a") ==
        "a" + digest(DigestAlgorithm::kSha512, "abc"));
}

}  // namespace ringtail::runtime::digest_test
