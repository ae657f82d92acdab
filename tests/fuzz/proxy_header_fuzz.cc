// PROXY headers: a header lies within its input and the limit, and does not depend on what follows.
#include <cstdint>
#include <string_view>

#include "broker/runtime/check.h"
#include "broker/runtime/proxy/proxy_header.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using ringtail::runtime::kProxyHeaderMax;
  using ringtail::runtime::parse_proxy_header;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const auto parsed = parse_proxy_header(input);
  if (!parsed.ok()) return 0;
  const std::size_t length = parsed.value().size;
  RT_CHECK(length <= size && length <= kProxyHeaderMax, "a header beyond its bounds");
  RT_CHECK(length > 0 || size < kProxyHeaderMax, "it waits beyond the limit");
  if (length == 0) return 0;
  RT_CHECK(parse_proxy_header(input.substr(0, length)).value().source == parsed.value().source,
           "it depends on what follows");
  RT_CHECK(parse_proxy_header(input.substr(0, length - 1)).value().size == 0, "it ends too late");
  return 0;
}
