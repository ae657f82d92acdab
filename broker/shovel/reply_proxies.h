// Lets a server in another broker answer a caller in this cluster. A request's reply_to is replaced
// by a proxy: a queue in that broker which dead-letters each reply at once into one collecting
// queue. The proxy's name, and so the reply's x-death header, holds the original address.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "broker/bridge/endpoint.h"
#include "broker/codec/amqp091/content_header.h"

namespace ringtail::broker {

// Owned by a shovel with a local source and a remote destination.
class ReplyProxies {
 public:
  ReplyProxies(const SessionServices& services, std::string vhost, std::string collecting_queue)
      : services_(services),
        vhost_(std::move(vhost)),
        collecting_queue_(std::move(collecting_queue)) {}

  // The message with a proxy in place of a private queue or a direct reply-to name of this cluster.
  queue::MessageRef redirected(const queue::MessageRef& request) const;
  // Call this before each publish. It declares the message's proxy, if it has one.
  void declare_for(const queue::Message& request, Endpoint& destination);
  // Call this when the destination has reconnected.
  void forget_declarations() { declared_ms_.clear(); }

 private:
  bool is_private_address(const std::string& reply_to) const;

  const SessionServices& services_;
  const std::string vhost_;
  const std::string collecting_queue_;
  std::unordered_map<std::string, std::uint64_t> declared_ms_;
};

// For a reply that came through a proxy: the original reply_to. The headers that dead-lettering has
// added are removed from `properties`.
std::optional<std::string> take_proxied_address(amqp::BasicProperties& properties);

}  // namespace ringtail::broker
