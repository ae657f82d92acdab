// An MQTT session as the cluster keeps it: up to two queues, whose bindings are its subscriptions.
//
// A session is stored from CONNECT on if its user may use the queue for QoS 1, and otherwise from
// its first subscription. Resuming an unchanged session writes nothing to the metadata. All
// operations add steps.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/protocol/mqtt/client.h"
#include "broker/protocol/mqtt/filter_table.h"

namespace ringtail::broker {

// The tags of a session's consumers. That of a shared subscription is the subscription itself.
inline constexpr std::array<std::string_view, 2> kMqttQueueTags = {"qos0", "qos1"};

class MqttStoredSession {
 public:
  // The code of SUBACK or UNSUBACK. `why` explains a refusal.
  using Answer = std::function<void(mqtt::Reason code, std::string_view why)>;
  using Subscribed = std::function<void(const PermittedFilter&)>;

  explicit MqttStoredSession(MqttClient& client) : client_(client) {}

  const MqttFilterTable& filters() const { return filters_; }
  // Null: it has no such queue.
  QueueRecordPtr queue(bool acknowledged) const;

  // Refuses a user whom open() would refuse for a stored session, and changes nothing.
  void check_access(bool clean_start);
  // Discards the earlier session or takes it over. Deliveries begin with start_deliveries().
  void open(bool clean_start);
  // These two are known when the steps of open() have run.
  bool is_resumed() const { return slots_[0].resumed || slots_[1].resumed; }
  bool found_earlier_session() const { return found_earlier_; }
  void start_deliveries();
  // `subscribed` runs before `done`, unless the subscription is refused.
  void subscribe(MqttSubscription wanted, Subscribed subscribed, Answer done);
  void unsubscribe(std::string filter, Answer done);
  // Applies the final expiry interval when the connection ends, unless another connection has
  // taken the session over. It adds no steps.
  void close(const Session::Done& done);

 private:
  using Binding = cluster::metadata::BindingRecord;

  // What is known of one of the two queues.
  struct Slot {
    runtime::Qid consumed = {};
    bool resumed = false;
    bool may_configure = false;
  };

  std::vector<Binding> bindings_of(std::string_view queue, std::size_t limit = SIZE_MAX) const;
  Binding own_binding(const MqttSubscription& subscription) const;
  void unbind_others(const std::string& filter, const Binding* kept);
  void remove_stale_members(const Binding& own);

  void add_check(amqp::Permission permission, bool acknowledged, std::function<void(Refusal)> then);
  void add_earlier_steps(const QueueRecordPtr& earlier, bool acknowledged, bool resumes);
  void leave_alone(const cluster::metadata::QueueRecord& earlier, Refusal refusal);
  void load_subscriptions(const cluster::metadata::QueueRecord& queue, bool acknowledged);
  void discard(const cluster::metadata::QueueRecord& queue, bool acknowledged);
  void add_marking_steps();
  void add_resuming_steps();

  bool consumes(const QueueRecordPtr& queue, bool acknowledged) const;
  void consume(const std::string& queue, std::string_view tag, bool paused);
  void ensure_own_queue(bool acknowledged);
  void add_consuming_step(bool acknowledged, bool paused);
  void add_sharing_steps(const std::string& subscription, bool paused);
  Refusal refuse_one_more(const std::string& filter) const;
  Refusal refuse_subscription(const MqttSubscription& wanted, PermittedFilter& permitted);
  void add_subscription_steps(const MqttSubscription& wanted);

  MqttClient& client_;
  MqttFilterTable filters_;
  // By filter, the bindings that own_binding() does not give. Another client has made them, or an
  // interrupted change has left them.
  std::multimap<std::string, Binding> other_bindings_;
  std::array<Slot, 2> slots_ = {};  // by `acknowledged`
  bool found_earlier_ = false;
};

}  // namespace ringtail::broker
