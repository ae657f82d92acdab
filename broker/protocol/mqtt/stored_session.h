// An MQTT session as the cluster keeps it: up to two queues, whose bindings are its subscriptions.
//
// A stored session always has the queue for QoS 1, so that queue says whether the session exists.
// Resuming an unchanged session writes nothing to the metadata. All operations add steps.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/protocol/mqtt/client.h"
#include "broker/protocol/mqtt/filter_table.h"
#include "broker/protocol/mqtt/queues.h"

namespace ringtail::broker {

// The tags of a session's consumers. That of a shared subscription is the subscription itself.
inline constexpr std::array<std::string_view, 2> kMqttQueueTags = {"qos0", "qos1"};

class MqttStoredSession {
 public:
  using Subscribed = std::function<void(mqtt::Reason code)>;

  explicit MqttStoredSession(MqttClient& client) : client_(client) {}

  const MqttFilterTable& filters() const { return filters_; }
  // Null: it has no such queue.
  QueueRecordPtr queue(bool acknowledged) const;

  // Discards the earlier session or takes it over. Returns whether it is taken over. Deliveries
  // begin with start_deliveries().
  bool open(bool clean_start);
  void start_deliveries();
  // `done` gets the granted QoS, or the reason for a refusal.
  void subscribe(MqttSubscription wanted, Subscribed done);
  // Returns whether it had this subscription.
  bool unsubscribe(const std::string& filter);
  // Applies the final expiry interval when the connection ends, unless another connection has
  // taken the session over. It adds no steps.
  void close(const Session::Done& done);

 private:
  using Binding = cluster::metadata::BindingRecord;

  std::vector<Binding> bindings_of(std::string_view queue) const;
  Binding own_binding(const MqttSubscription& subscription) const;
  Binding member_binding(std::string_view subscription) const;
  MqttQueue wanted_queue(bool acknowledged) const;
  bool consumes(const QueueRecordPtr& queue, bool acknowledged) const;
  void require_if_subscribed(const QueueRecordPtr& queue, amqp::Permission permission);
  void load_subscriptions(const cluster::metadata::QueueRecord& queue, bool acknowledged);
  void consume_own(bool acknowledged, bool paused);
  void consume(const QueueRecordPtr& queue, std::string_view tag, bool paused);
  Refusal refuse_subscription(const MqttSubscription& wanted);
  void add_subscription_steps(const MqttSubscription& wanted);
  void add_sharing_steps(const std::string& subscription, bool paused);
  void bind(const Binding& binding);
  void unbind(const Binding& binding);
  void unbind_others(const std::string& filter, const Binding* kept);
  void remove_stale_members(const std::string& shared_queue);

  MqttClient& client_;
  MqttFilterTable filters_;
  std::array<runtime::Qid, 2> consumed_ = {};  // by `acknowledged`
};

}  // namespace ringtail::broker
