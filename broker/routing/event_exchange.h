// Publishes what happens at this node to the exchange amq.rabbitmq.event
// (docs/operate/monitoring.md).
//
// Nobody waits for an event. Events are dropped, and the log says so, while their queues are too
// far behind. One per shard, on its thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/field_table.h"
#include "broker/queue_client/queue_publisher.h"
#include "broker/routing/route_table.h"
#include "broker/runtime/config/config.h"
#include "cluster/metadata/commands.h"

namespace ringtail::broker {

inline constexpr const char* kEventExchangeName = "amq.rabbitmq.event";

class EventExchange final : public cluster::metadata::Observer {
 public:
  EventExchange(runtime::Shard& shard, const runtime::Config& config, RouteTable& routes)
      : shard_(shard), config_(config), routes_(routes), publisher_(shard) {}

  // Callers build no headers if this is false.
  bool enabled() const { return config_.event_exchange; }
  const std::string& vhost() const {
    return config_.event_vhost.empty() ? config_.default_vhost : config_.event_vhost;
  }

  // `user` has caused it; empty: unknown.
  void publish(std::string_view key, amqp::FieldTable headers, std::string_view user);
  // Publishes the events, if any, of a change of the metadata that `user` proposed.
  void command_done(const cluster::metadata::Command& command, cluster::metadata::Outcome outcome,
                    std::string_view user);
  void login(std::string_view user, std::string_view address, bool accepted);

  void peer_changed(runtime::NodeId peer, bool up) { publisher_.peer_changed(peer, up); }
  void queue_removed(const cluster::metadata::QueueRecord& record) override {
    publisher_.forget(record.qid);
  }
  void queue_changed(const std::shared_ptr<const cluster::metadata::QueueRecord>& record) override {
    publisher_.queue_changed(*record);
  }

 private:
  bool has_room();

  runtime::Shard& shard_;
  const runtime::Config& config_;
  RouteTable& routes_;
  QueuePublisher publisher_;
  std::uint64_t dropped_ = 0;
  std::uint64_t next_warning_ms_ = 0;
};

}  // namespace ringtail::broker
