// What a consumer has asked for. The session keeps it, to subscribe again after a failover.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "cluster/metadata/records.h"
#include "queue/common/letters.h"

namespace ringtail::broker {

struct SubscribeOptions {
  std::string tag;  // not in use in this session
  bool no_ack = false;
  bool exclusive = false;
  // The client understands on_consumer_cancelled(). Otherwise a lost queue fails the session.
  bool accepts_cancel = true;
  // Cancel it when the queue gets a new master, or subscribe it again. Unset: cancel if the queue
  // was declared with x-ha-policy.
  std::optional<bool> cancel_on_failover = std::nullopt;
  std::string arguments = {};  // an encoded field table
  bool numbered = false;       // see queue::Delivery::number
  // How many deliveries it may get until set_credit(). Unset: any number.
  std::optional<std::uint32_t> credit = std::nullopt;
  // How it reads a stream. Unset: as `arguments` say. After a failover it continues behind its last
  // delivery, or behind its stored offset if it has a name for one.
  cluster::metadata::Rare<queue::StreamReading> stream = {};
};

bool cancels_on_failover(const SubscribeOptions& consumer,
                         const cluster::metadata::QueueRecord& queue);

std::size_t memory_of(const queue::StreamReading& reading);

// Notes where the consumer continues after a failover. Returns the number of messages.
std::uint64_t advance(queue::StreamReading& reading, std::span<const queue::Delivery> run);

}  // namespace ringtail::broker
