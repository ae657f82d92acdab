// A running shovel.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/bridge/bridge.h"
#include "broker/shovel/reply_proxies.h"
#include "broker/shovel/shovel_definition.h"

namespace ringtail::broker {

class Shovel final : public Bridge {
 public:
  // `finished` runs once, when src-delete-after has been reached and the connections are closed.
  Shovel(const BridgeServices& services, std::string vhost, std::string name,
         ShovelDefinition definition, Done finished);

  void describe(Json& row) const override;

 private:
  void on_connected() override;
  void on_progress() override;
  bool needs_destination_queue() const override {
    return definition_.destination.queue.has_value();
  }
  // Stopping would delete the temporary queue of src-exchange, with this message and all others.
  bool skips(const MessageFault& fault, const queue::Message* /*message*/) override {
    return definition_.source.queue.value_or("").empty() &&
           fault.kind == MessageFault::Kind::kInvalid;
  }
  queue::MessageRef transform(const queue::MessageRef& message, bool redelivered) override;
  void before_publish(const queue::Message& message) override;
  void on_destination_reconnected() override;
  void redeclare_destination(const Done& done) override;

  queue::MessageRef routed(const queue::MessageRef& message);
  void prepare_queue(Endpoint& endpoint, const QueueDeclaration& queue, bool predeclared,
                     const Endpoint::QueueDone& done);
  void prepare_destination();
  void prepare_source();
  void prepare_static_source();
  void bind_source_queue(const Done& done);
  void repeat_binding();
  void consume_from(const QueueStatus& queue);
  amqp::FieldTable forward_header() const;

  const std::string vhost_;
  const std::string name_;
  const ShovelDefinition definition_;
  const bool changes_properties_;
  const Done finished_;
  std::optional<std::uint64_t> total_;  // the messages to move; unset: no limit

  std::optional<ReplyProxies> proxies_;

  // With src-exchange.
  std::string source_queue_;
  std::uint64_t forwarded_at_check_ = 0;
  bool binding_ = false;  // the source has yet to answer
  std::unique_ptr<runtime::Timer> check_timer_;
};

}  // namespace ringtail::broker
