// Reads and validates the packets that a client sends. Results slice the input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/codec/mqtt/wire.h"

namespace ringtail::mqtt {

struct FixedHeader {
  PacketType type = PacketType::kReserved;
  std::uint8_t flags = 0;
  std::size_t header_size = 0;  // 0: the header is incomplete
  std::size_t packet_size = 0;  // with the header
};

// `input` is not empty.
Fault read_fixed_header(std::string_view input, Version version, FixedHeader& header);

// The part of a PUBLISH, or of a will, that is passed on.
struct ApplicationMessage {
  std::string_view topic;
  std::string_view properties;
  std::string_view payload;
  std::uint8_t qos = 0;
  bool retain = false;
};

struct Connect {
  // Set as soon as it is known, because it decides how a fault is answered.
  std::optional<Version> version;
  bool clean_start = false;
  std::uint16_t keep_alive_s = 0;
  std::string_view properties;
  std::string_view client_id;
  std::optional<ApplicationMessage> will;
  std::optional<std::string_view> user;
  std::optional<std::string_view> password;
};

struct Publish : ApplicationMessage {
  std::uint16_t packet_id = 0;
  std::optional<std::uint32_t> alias;  // with one, the topic may be empty
};

// PUBACK, PUBREC, PUBREL or PUBCOMP.
struct Acknowledgement {
  std::uint16_t packet_id = 0;
  bool failed = false;
};

struct SubscriptionOptions {
  enum class Retained : std::uint8_t { kAlways, kIfNew, kNever };

  std::uint8_t qos = 0;
  bool no_local = false;
  bool retain_as_published = false;
  std::uint32_t identifier = 0;  // 0: none
  bool operator==(const SubscriptionOptions&) const = default;
};

// SUBSCRIBE or UNSUBSCRIBE.
struct FilterList {
  struct Entry {
    std::string_view filter;
    SubscriptionOptions options = {};
    SubscriptionOptions::Retained retained = SubscriptionOptions::Retained::kAlways;
  };
  std::uint16_t packet_id = 0;
  std::vector<Entry> entries;
};

struct Disconnect {
  bool discards_will = true;
  std::optional<std::uint32_t> session_expiry_s;
};

// `body` is what follows the fixed header.
Fault read_connect(std::string_view body, Connect& packet);
Fault read_publish(std::uint8_t flags, std::string_view body, Version version, Publish& packet);
Fault read_acknowledgement(PacketType type, std::string_view body, Version version,
                           Acknowledgement& packet);
Fault read_filters(PacketType type, std::string_view body, Version version, FilterList& packet);
Fault read_disconnect(std::string_view body, Version version, Disconnect& packet);

}  // namespace ringtail::mqtt
