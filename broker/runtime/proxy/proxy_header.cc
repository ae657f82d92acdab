#include "broker/runtime/proxy/proxy_header.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <vector>

namespace ringtail::runtime {

namespace {

constexpr std::string_view kTextSignature = "PROXY ";
constexpr std::size_t kTextHeaderMax = 107;
constexpr std::string_view kBinarySignature{"\r\n\r\n\0\r\nQUIT\n", 12};
constexpr std::size_t kBinaryFixedSize = 16;
constexpr std::uint8_t kLocalCommand = 0x20;
constexpr std::uint8_t kProxyCommand = 0x21;
constexpr std::uint8_t kTcpOverIpv4 = 0x11;
constexpr std::uint8_t kTcpOverIpv6 = 0x21;
constexpr std::size_t kIpv4Size = 4;
constexpr std::size_t kIpv6Size = 16;

Status invalid_header(std::string_view why) {
  return {Code::kInvalid, fmt::format("invalid PROXY header: {}", why)};
}

std::string_view without_ipv4_mapping(std::string_view address) {
  constexpr std::string_view kMapped{"\0\0\0\0\0\0\0\0\0\0\xFF\xFF", 12};
  return address.starts_with(kMapped) ? address.substr(kMapped.size()) : address;
}

// `address` is in network order.
std::string endpoint_text(std::string_view address, std::size_t port) {
  address = without_ipv4_mapping(address);
  const bool ipv4 = address.size() == kIpv4Size;
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(ipv4 ? AF_INET : AF_INET6, address.data(), text.data(), text.size());
  return ipv4 ? fmt::format("{}:{}", text.data(), port) : fmt::format("[{}]:{}", text.data(), port);
}

ProxyHeader header_of(std::size_t size, std::string source, std::string destination) {
  const bool loopback = source.starts_with("127.") || source.starts_with("[::1]");
  return {size, std::move(source), std::move(destination), loopback};
}

// Empty: either part is malformed.
std::string parse_endpoint(bool ipv4, const std::string& address, const std::string& port) {
  std::array<char, kIpv6Size> binary{};
  std::uint16_t number = 0;
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), number);
  if (error != std::errc() || end != port.data() + port.size() ||
      address.find('\0') != std::string::npos ||
      inet_pton(ipv4 ? AF_INET : AF_INET6, address.c_str(), binary.data()) != 1) {
    return {};
  }
  return endpoint_text({binary.data(), ipv4 ? kIpv4Size : kIpv6Size}, number);
}

Result<ProxyHeader> parse_text_header(std::string_view input) {
  const std::size_t end = input.substr(0, kTextHeaderMax).find("\r\n");
  if (end == std::string_view::npos) {
    if (input.size() < kTextHeaderMax) return ProxyHeader{};
    return invalid_header("the line is longer than 107 bytes");
  }
  std::vector<std::string> words(1);
  for (const char c : input.substr(0, end)) {
    if (c == ' ') {
      words.emplace_back();
    } else {
      words.back() += c;
    }
  }
  if (words[1] == "UNKNOWN") return ProxyHeader{end + 2};
  if (words.size() != 6 || (words[1] != "TCP4" && words[1] != "TCP6")) {
    return invalid_header("expected TCP4 or TCP6, two addresses and two ports");
  }
  std::string source = parse_endpoint(words[1] == "TCP4", words[2], words[4]);
  std::string destination = parse_endpoint(words[1] == "TCP4", words[3], words[5]);
  if (source.empty() || destination.empty()) return invalid_header("a malformed address or port");
  return header_of(end + 2, std::move(source), std::move(destination));
}

Result<ProxyHeader> parse_binary_header(std::string_view input) {
  if (input.size() < kBinaryFixedSize) return ProxyHeader{};
  const auto octet = [input](std::size_t at) { return static_cast<std::uint8_t>(input[at]); };
  const auto number = [&](std::size_t at) { return std::size_t{octet(at)} * 256 + octet(at + 1); };
  const std::uint8_t command = octet(12);
  const std::uint8_t family = octet(13);
  const std::size_t size = kBinaryFixedSize + number(14);
  if (command != kLocalCommand && command != kProxyCommand) {
    return invalid_header("an unknown version or command");
  }
  if (size > kProxyHeaderMax) return invalid_header("it is longer than 4096 bytes");
  if (input.size() < size) return ProxyHeader{};
  if (command == kLocalCommand || (family != kTcpOverIpv4 && family != kTcpOverIpv6)) {
    return ProxyHeader{size};
  }
  const std::size_t width = family == kTcpOverIpv4 ? kIpv4Size : kIpv6Size;
  const std::size_t ports = kBinaryFixedSize + 2 * width;
  if (size < ports + 4) return invalid_header("it is too short for its addresses");
  return header_of(size, endpoint_text(input.substr(kBinaryFixedSize, width), number(ports)),
                   endpoint_text(input.substr(kBinaryFixedSize + width, width), number(ports + 2)));
}

}  // namespace

Result<ProxyHeader> parse_proxy_header(std::string_view input) {
  if (input.starts_with(kTextSignature)) return parse_text_header(input);
  if (input.starts_with(kBinarySignature)) return parse_binary_header(input);
  if (kTextSignature.starts_with(input) || kBinarySignature.starts_with(input)) {
    return ProxyHeader{};
  }
  return Status(Code::kInvalid, "no PROXY header, which proxy_protocol = true requires");
}

}  // namespace ringtail::runtime
