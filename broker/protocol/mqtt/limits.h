// Limits on what one MQTT client can make a node hold (docs/reference/limits.md).
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/session/client_limits.h"

namespace ringtail::broker {

inline constexpr std::size_t kMqttSubscriptionsMax = 10'000;
// The text of a session's filters: over 400 bytes each for the most subscriptions.
inline constexpr std::size_t kMqttFilterBytesMax = 4 * 1024 * 1024;
// Of one PUBLISH. They are never paged out apart from the message, and conversion multiplies them.
inline constexpr std::size_t kMqttPropertyBytesMax = 1024 * 1024;
// Replies that wait for a queue or for the session's log. Input waits beyond this.
inline constexpr std::size_t kMqttWaitingRepliesMax = 65'536;
// Of one connection, apart from the reason for its end.
inline constexpr std::uint8_t kMqttWarningsMax = 10;
// What an entry of a map or set takes beside its text.
inline constexpr std::size_t kMqttEntryBytes = 96;

// The QoS 2 messages of a session that await their PUBREL; a single one may be larger. An alarm
// could keep the PUBREL from being read, so one session must not be able to raise it with them.
inline std::uint64_t mqtt_unreleased_bytes_max(const SessionServices& services) {
  return highest_watermark(services) / 4;
}

}  // namespace ringtail::broker
