#include "tools/ctl/stream_age.h"

#include <doctest/doctest.h>

namespace ringtail::ctl::stream_age_test {

TEST_CASE("--max-age takes ISO 8601 durations and the broker's own ages") {
  CHECK(stream_age("PT10M30S") == "630s");
  CHECK(stream_age("P5DT8H") == "460800s");
  CHECK(stream_age("P1Y1M1W") == "34732800s");
  CHECK(stream_age("P1MT1M") == "2592060s");
  CHECK(stream_age("7D") == "7D");
  for (const char* invalid : {"", "P", "PT", "P1DT", "PT0S", "P1H", "P1D1Y", "PD", "P-1D", "P1.5D",
                              "P99999999999D", "7", "D", "7d", "7DD"}) {
    CAPTURE(invalid);
    CHECK_FALSE(stream_age(invalid));
  }
}

}  // namespace ringtail::ctl::stream_age_test
