// The data types of MQTT (5.0, section 1.5), and its reason codes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/utf8.h"

namespace ringtail::mqtt {

// The protocol level in CONNECT.
enum class Version : std::uint8_t { kV31 = 3, kV311 = 4, kV5 = 5 };

enum class PacketType : std::uint8_t {
  kReserved,
  kConnect,
  kConnack,
  kPublish,
  kPuback,
  kPubrec,
  kPubrel,
  kPubcomp,
  kSubscribe,
  kSuback,
  kUnsubscribe,
  kUnsuback,
  kPingreq,
  kPingresp,
  kDisconnect,
  kAuth,
};

enum class Reason : std::uint8_t {
  kSuccess = 0x00,
  kDisconnectWithWill = 0x04,
  kNoMatchingSubscribers = 0x10,
  kNoSubscriptionExisted = 0x11,
  kUnspecifiedError = 0x80,
  kMalformedPacket = 0x81,
  kProtocolError = 0x82,
  kImplementationSpecificError = 0x83,
  kUnsupportedProtocolVersion = 0x84,
  kClientIdentifierNotValid = 0x85,
  kBadUserNameOrPassword = 0x86,
  kNotAuthorized = 0x87,
  kServerUnavailable = 0x88,
  kServerShuttingDown = 0x8B,
  kBadAuthenticationMethod = 0x8C,
  kKeepAliveTimeout = 0x8D,
  kSessionTakenOver = 0x8E,
  kTopicNameInvalid = 0x90,
  kPacketIdentifierNotFound = 0x92,
  kReceiveMaximumExceeded = 0x93,
  kTopicAliasInvalid = 0x94,
  kPacketTooLarge = 0x95,
  kQuotaExceeded = 0x97,
  kAdministrativeAction = 0x98,
  kMaximumConnectTime = 0xA0,
};

// Why a packet is refused. Without a text there is no fault.
struct Fault {
  Reason reason = Reason::kSuccess;
  const char* text = nullptr;

  explicit operator bool() const { return text != nullptr; }
};
constexpr Fault malformed(const char* text) { return {Reason::kMalformedPacket, text}; }
constexpr Fault protocol_error(const char* text) { return {Reason::kProtocolError, text}; }

inline constexpr std::uint32_t kVarintMax = 268'435'455;
inline constexpr std::size_t kStringMax = 65'535;

inline bool is_mqtt_text(std::string_view text) {
  return text.size() <= kStringMax && text.find('\0') == std::string_view::npos &&
         amqp::valid_utf8(text);
}

// After the first fault it returns zeros and empty texts.
class Reader {
 public:
  explicit Reader(std::string_view bytes) : left_(bytes) {}

  const Fault& fault() const { return fault_; }
  bool at_end() const { return left_.empty(); }
  std::string_view rest() const { return left_; }
  void fail(Fault fault) {
    if (!fault_) fault_ = fault;
    left_ = {};
  }

  std::string_view take(std::size_t size) {
    if (size > left_.size()) {
      fail(malformed("a field is cut off"));
      return {};
    }
    const std::string_view taken = left_.substr(0, size);
    left_.remove_prefix(size);
    return taken;
  }
  std::uint8_t u8() { return static_cast<std::uint8_t>(number(1)); }
  std::uint16_t u16() { return static_cast<std::uint16_t>(number(2)); }
  std::uint32_t u32() { return number(4); }
  std::uint32_t varint() {
    std::uint32_t value = 0;
    for (unsigned shift = 0; shift < 28; shift += 7) {
      const std::uint8_t byte = u8();
      value |= (byte & 0x7FU) << shift;
      if (byte == 0 && shift > 0) break;
      if ((byte & 0x80) == 0) return value;
    }
    fail(malformed("a variable byte integer is too long"));
    return 0;
  }
  std::string_view binary() { return take(u16()); }
  std::string_view text() {
    const std::string_view bytes = binary();
    if (is_mqtt_text(bytes)) return bytes;
    fail(malformed("a string is not UTF-8 or contains U+0000"));
    return {};
  }

 private:
  std::uint32_t number(std::size_t size) {
    std::uint32_t value = 0;
    for (const char byte : take(size)) value = value << 8 | static_cast<std::uint8_t>(byte);
    return value;
  }

  std::string_view left_;
  Fault fault_;
};

constexpr std::size_t varint_size(std::size_t value) {
  return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x200000 ? 3 : 4;
}

inline std::uint8_t* store_varint(std::uint8_t* at, std::size_t value) {
  for (; value >= 0x80; value >>= 7) *at++ = static_cast<std::uint8_t>(value | 0x80);
  *at = static_cast<std::uint8_t>(value);
  return at + 1;
}

inline void append_number(std::string& out, std::uint64_t value, std::size_t size) {
  while (size-- > 0) out += static_cast<char>(value >> (8 * size));
}
inline void append_varint(std::string& out, std::size_t value) {
  for (; value >= 0x80; value >>= 7) out += static_cast<char>(value | 0x80);
  out += static_cast<char>(value);
}
// At most kStringMax bytes.
inline void append_binary(std::string& out, std::string_view bytes) {
  append_number(out, bytes.size(), 2);
  out += bytes;
}

}  // namespace ringtail::mqtt
