#include "broker/runtime/text/gzip.h"

#include <doctest/doctest.h>

#include <string>

namespace gzip_test {

using ringtail::broker::gunzip;
using ringtail::broker::gzip;

TEST_CASE("a packed text comes out as it went in, and smaller") {
  for (const std::string& text : {std::string(), std::string("x"), std::string(100'000, 'x')}) {
    const auto unpacked = gunzip(gzip(text), text.size());
    REQUIRE(unpacked.ok());
    CHECK(unpacked.value() == text);
  }
  CHECK(gzip(std::string(100'000, 'x')).size() < 1000);
}

TEST_CASE("what is damaged, or would be too long, is no text") {
  const std::string packed = gzip("a text of some length");
  CHECK_FALSE(gunzip(packed, 5).ok());
  CHECK_FALSE(gunzip("", 100).ok());
  for (std::size_t cut = 0; cut < packed.size(); ++cut) {
    CHECK_FALSE(gunzip(packed.substr(0, cut), 100).ok());
  }
  std::string changed = packed;
  changed[12] = static_cast<char>(changed[12] ^ 1);
  CHECK_FALSE(gunzip(changed, 100).ok());
}

}  // namespace gzip_test
