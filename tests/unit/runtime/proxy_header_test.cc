#include "broker/runtime/proxy/proxy_header.h"

#include <doctest/doctest.h>

#include <string>

namespace proxy_header_test {

using ringtail::runtime::parse_proxy_header;
using namespace std::string_literals;

namespace {

std::string binary_header(char command, char family, const std::string& rest) {
  return "\r\n\r\n\0\r\nQUIT\n"s + command + family + static_cast<char>(rest.size() >> 8U) +
         static_cast<char>(rest.size()) + rest;
}

void check_header(const std::string& header, const std::string& source, bool loopback) {
  CAPTURE(source);
  for (std::size_t size = 0; size < header.size(); ++size) {
    CHECK(parse_proxy_header(header.substr(0, size)).value().size == 0);
  }
  const auto parsed = parse_proxy_header(header + "AMQP");
  REQUIRE(parsed.ok());
  CHECK(parsed.value().size == header.size());
  CHECK(parsed.value().source == source);
  CHECK(parsed.value().source_is_loopback == loopback);
}

}  // namespace

TEST_CASE("PROXY headers of both versions name the client") {
  check_header("PROXY TCP4 192.0.2.1 192.0.2.2 65535 5672\r\n", "192.0.2.1:65535", false);
  check_header("PROXY TCP6 0:0:0:0:0:0:0:1 ::2 1 2\r\n", "[::1]:1", true);
  check_header("PROXY TCP6 ::ffff:127.0.0.1 ::2 1 2\r\n", "127.0.0.1:1", true);
  check_header("PROXY TCP6 ::10 ::2 1 2\r\n", "[::10]:1", false);
  check_header("PROXY UNKNOWN whatever\r\n", "", false);
  const std::string ipv4 = "\xC0\0\2\1\x7F\0\0\1\1\2\0\3"s;
  check_header(binary_header(0x21, 0x11, ipv4 + "extensions"), "192.0.2.1:258", false);
  check_header(binary_header(0x21, 0x21, std::string(15, '\0') + std::string(21, '\1')),
               "[::1]:257", true);
  check_header(binary_header(0x20, 0x11, ipv4), "", false);
}

TEST_CASE("what cannot become a PROXY header is refused at once") {
  for (const std::string& input :
       {"A"s, "PROXY \r\n"s, "PROXY TCP4 ::1 ::1 1 2\r\n"s,
        "PROXY TCP4 1.1.1.1 1.1.1.1 65536 2\r\n"s, "PROXY TCP4 1.1.1.1\0x 1.1.1.1 1 2\r\n"s,
        "PROXY TCP4 1.1.1.1 1.1.1.1 1\r\n"s, "PROXY " + std::string(101, 'x'),
        binary_header(0x11, 0x11, ""), binary_header(0x21, 0x11, "short"),
        binary_header(0x21, 0x11, std::string(5000, 'x')).substr(0, 16)}) {
    CHECK_MESSAGE(!parse_proxy_header(input).ok(), input);
  }
}

}  // namespace proxy_header_test
