// RabbitMQ's STOMP destinations, and the queues that they declare.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/codec/stomp/frame.h"
#include "broker/topology/topology_client.h"

namespace ringtail::broker {

// An ERROR frame's summary and body.
struct StompError {
  std::string message;
  std::string detail;
};
using StompRefusal = std::optional<StompError>;

inline constexpr std::string_view kTemporaryQueuePrefix = "/temp-queue/";

struct StompDestination {
  enum class Kind : std::uint8_t {
    kTemporaryQueue,
    kExchange,
    kTopic,
    kQueue,
    kExistingQueue,
    kReplyQueue
  };

  StompRefusal parse(std::string_view text, std::string_view topic_exchange);
  bool has_own_queue() const { return kind == Kind::kExchange || kind == Kind::kTopic; }

  Kind kind = Kind::kQueue;
  std::string exchange;
  std::string key;  // or the name of the queue
};

bool is_durable_subscription(const stomp::Frame& frame);
// Of a subscription to an exchange or a topic. Empty: any name will do.
std::string subscription_queue_name(const StompDestination& destination, const stomp::Frame& frame);
// All but the name.
StompRefusal read_queue_headers(const StompDestination& destination, const stomp::Frame& frame,
                                QueueDeclaration& queue);
// `number` keeps its value if the header is absent.
StompRefusal read_number_header(const stomp::Frame& frame, std::string_view name,
                                std::int64_t lowest, std::int64_t highest,
                                std::optional<std::int64_t>& number);

void append_destination(std::string& out, std::string_view exchange, std::string_view key);
// What a reply-to property is shown as.
std::string reply_destination(std::string_view reply_to);

}  // namespace ringtail::broker
