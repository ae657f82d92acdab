// An entry of a vhost's queue of wills (docs/FORMATS.md, "MQTT wills"). The last entry for a client
// id replaces the earlier ones.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/runtime/ids.h"
#include "queue/common/message.h"

namespace ringtail::broker {

// From runtime::kLossProtectionLevel on.
inline constexpr std::string_view kWillsQueue = "amq.mqtt.wills";

struct WillRecord {
  // The values are stored.
  enum class State : std::uint8_t {
    kConnected = 1,
    kDelayed = 2,  // its connection has ended
    kDue = 3,      // it is to be published, whatever follows it
    kRemoved = 4,  // the client id has no will
  };

  // None: the message is not such an entry.
  static std::optional<WillRecord> decode(const queue::Message& entry);
  // `will` is an MQTT message or an earlier entry. It is not used for kRemoved, and may be null.
  queue::MessageRef encode(const queue::MessageRef& will) const;

  State state = State::kRemoved;
  std::string client_id = {};
  // Whose permissions are checked at publication. Empty: an external back end has allowed it.
  std::string user = {};
  // The connection's WillRegistration, and the incarnation of its node.
  runtime::Address owner = {};
  std::uint64_t life = 0;
  std::uint32_t delay_s = 0;
  std::uint64_t due_ms = 0;  // of kDelayed and kDue, since 1970

  bool operator==(const WillRecord&) const = default;
};

}  // namespace ringtail::broker
