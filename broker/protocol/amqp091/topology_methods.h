// The exchange and queue methods of one channel, translated into calls of its TopologyClient.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/methods.h"
#include "broker/topology/topology_client.h"

namespace ringtail::broker {

class Channel;

class TopologyMethods {
 public:
  explicit TopologyMethods(Channel& channel) : channel_(channel) {}

  // Whether this method may be handled while earlier ones of the same kind are pending. None of
  // those reads what the others change before the cluster has agreed on them, in their order.
  static bool may_pipeline(std::uint32_t key, std::span<const std::uint8_t> arguments);

  // An empty name stands for the queue that was declared last. Without one, the channel fails.
  std::optional<std::string> queue_name(std::string_view given);

  void handle(const amqp::ExchangeDeclare& method);
  void handle(const amqp::ExchangeDelete& method);
  void handle(const amqp::ExchangeBind& method);
  void handle(const amqp::ExchangeUnbind& method);
  void handle(const amqp::QueueDeclare& method);
  void handle(const amqp::QueueBind& method);
  void handle(const amqp::QueueUnbind& method);
  void handle(const amqp::QueuePurge& method);
  void handle(const amqp::QueueDelete& method);

 private:
  TopologyClient& topology();
  template <typename Reply>
  TopologyClient::Done reply_unless(bool no_wait);
  template <typename Reply>
  TopologyClient::CountDone reply_with_count_unless(bool no_wait);
  template <typename Method>
  cluster::metadata::BindingRecord exchange_binding(const Method& method) const;
  template <typename Method>
  std::optional<cluster::metadata::BindingRecord> queue_binding(const Method& method);
  void queue_declared(const QueueStatus& queue, bool no_wait);

  Channel& channel_;
  std::string last_queue_;
};

}  // namespace ringtail::broker
