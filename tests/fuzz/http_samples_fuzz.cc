// The samples that a node gets from the others: nothing crashes, and what was read is written and
// read again unchanged.
#include <cstddef>
#include <cstdint>

#include "broker/http/history/sample_exchange.h"
#include "broker/runtime/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace http = ringtail::broker::http;
  using ringtail::broker::Json;
  const Json written = http::shared_samples_json(
      http::read_shared_samples(Json::parse(data, data + size, {}, false)));
  RT_CHECK(http::shared_samples_json(http::read_shared_samples(written)) == written,
           "other samples come back");
  return 0;
}
