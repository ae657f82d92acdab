// RabbitMQ's "firehose": while a vhost is traced (VhostRecord::tracing), a copy of every message
// that a client publishes or is given there goes to its exchange amq.rabbitmq.trace, with the key
// publish.<exchange> or deliver.<queue>. Headers say who and where (docs/develop/routing.md).
//
// Nobody waits for copies, so nothing slows their source: they are left out, and the log says so,
// while kTraceBytesMax of them are under way or an alarm is on.
//
// One per shard, owned by its BrokerShard, on its thread.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/field_table.h"
#include "broker/queue_client/queue_publisher.h"
#include "broker/session/alarms.h"
#include "broker/topology/services.h"
#include "cluster/metadata/view.h"
#include "queue/common/message.h"

namespace ringtail::broker {

class Tracer final : public cluster::metadata::Observer {
 public:
  // The channel that a message passes.
  struct Place {
    const std::string& vhost;
    const std::string& user;
    std::string connection;  // its name
    std::uint16_t channel;
  };

  Tracer(const TopologyServices& services, const Alarms& alarms);

  // False: no vhost is traced. All that a message pays for tracing then.
  bool may_trace() const { return may_trace_; }
  // Whether that one is; the two below want that.
  bool traces(const std::string& vhost);
  void published(const Place& place, const queue::Message& message,
                 std::span<const std::string_view> queues);
  void delivered(const Place& place, const queue::Message& message, std::string_view queue,
                 bool redelivered);

  void peer_changed(runtime::NodeId peer, bool up) { publisher_.peer_changed(peer, up); }
  void access_changed() override { may_trace_ = vhosts_changed_ = true; }
  void queue_removed(const cluster::metadata::QueueRecord& record) override {
    publisher_.forget(record.qid);
  }
  void queue_changed(const std::shared_ptr<const cluster::metadata::QueueRecord>& record) override {
    publisher_.queue_changed(*record);
  }

 private:
  void copy(const Place& place, const queue::Message& message, std::string_view key,
            amqp::FieldTable headers);
  bool has_room();
  void await_settling();

  const TopologyServices services_;
  const Alarms& alarms_;
  QueuePublisher publisher_;
  bool may_trace_ = true;
  bool vhosts_changed_ = true;  // since `may_trace_` was found out
  std::uint64_t under_way_bytes_ = 0;
  bool awaiting_ = false;
  std::uint64_t left_out_ = 0;
  std::uint64_t next_warning_ms_ = 0;
};

}  // namespace ringtail::broker
