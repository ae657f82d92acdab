// What happens to messages, as RabbitMQ's message_stats counts it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace ringtail::queue {

enum class MessageEvent : std::uint8_t {
  kPublish,
  kDeliver,       // to a consumer that acknowledges
  kDeliverNoAck,  // to one that does not
  kGet,
  kGetNoAck,
  kGetEmpty,  // a get that found nothing
  kRedeliver,
  kAck,
  // --- of channels alone ---
  kConfirm,
  kReturnUnroutable,
  kDropUnroutable,
};
inline constexpr std::size_t kQueueEvents = 8;
inline constexpr std::size_t kChannelEvents = 11;

// Totals of the first `Size` events.
template <std::size_t Size>
struct EventCounts {
  std::array<std::uint64_t, Size> all{};

  std::uint64_t& operator[](MessageEvent event) { return all[static_cast<std::size_t>(event)]; }
  std::uint64_t operator[](MessageEvent event) const {
    return all[static_cast<std::size_t>(event)];
  }
  friend bool operator==(const EventCounts&, const EventCounts&) = default;
};
using QueueCounts = EventCounts<kQueueEvents>;
using ChannelCounts = EventCounts<kChannelEvents>;

// Changes per second: of the counts, then of the ready and of the unacknowledged messages.
using QueueRates = std::array<float, kQueueEvents + 2>;

}  // namespace ringtail::queue
