// All that an MQTT client does with queues beyond a session's ordinary calls. It derives every name
// from the client id and makes the checks itself, so the protocol cannot reach another queue.
//
// A change needs the same permissions as over AMQP, and fails the session without them. It is
// called from a step, which is repeated if a back end must be asked first. No back end can be asked
// when a connection ends, so the calls made then rely on what earlier checks have allowed.
//
// The connection owns it, beside its session.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "broker/session/mqtt_names.h"
#include "broker/session/session.h"

namespace ringtail::broker {

// One of the two queues of the client's own session, which its user was allowed to read.
class MqttOwnQueue : public ReadableQueue {
 public:
  MqttOwnQueue() = default;

 private:
  friend class MqttQueues;

  explicit MqttOwnQueue(ReadableQueue queue) : ReadableQueue(std::move(queue)) {}
};

// A topic filter that the user was allowed to subscribe to.
class PermittedFilter {
 public:
  // It matches no topic.
  PermittedFilter() = default;

  const std::string& text() const { return text_; }

 private:
  friend class MqttQueues;

  explicit PermittedFilter(std::string text) : text_(std::move(text)) {}

  std::string text_;
};

// Of an existing queue. UINT32_MAX: never.
std::uint32_t expiry_of_mqtt_queue(const cluster::metadata::QueueRecord& queue);
// What RabbitMQ needs to declare its queue for a delayed will, and to publish to it.
Refusal refuse_delayed_will(const Declarer& who);

class MqttQueues {
 public:
  using Binding = cluster::metadata::BindingRecord;
  using QueueDone = std::function<void(const ReadableQueue&)>;

  MqttQueues(const ClientConnection& client, Session& session)
      : client_(client), session_(session) {}

  // --- the session's queues: `acknowledged` selects that for QoS 1 ---
  Refusal refuse_own(amqp::Permission permission, bool acknowledged);
  // Empty: it is missing, or the user has not been allowed to read it.
  MqttOwnQueue own(bool acknowledged) const;
  // Creates the queue, or changes its expiry (UINT32_MAX: never). Nothing is written if it is as
  // wanted. One that is not `stored` ends with the connection.
  void ensure_own(bool acknowledged, bool stored, std::uint32_t expiry_s);
  void delete_own(bool acknowledged, runtime::Qid qid);
  // Gives a stored queue its final expiry, or deletes it if that is 0. The user must have been
  // allowed to configure it.
  void release_own(bool acknowledged, std::uint32_t expiry_s);

  // --- subscriptions ---
  // All that the steps of a subscription need. Sets `permitted` unless it refuses.
  Refusal refuse_subscription(const std::string& filter, bool acknowledged,
                              PermittedFilter& permitted);
  // What bind() or unbind() would fail with.
  Refusal refuse_binding(const Binding& binding, bool unbind) const;
  // The queue may be one that is still being created. Both then share one write.
  void bind(const Binding& binding);
  void unbind(const Binding& binding);
  // Like ensure_own(). `subscription` begins with "$share/".
  void ensure_shared(std::string_view subscription, std::uint32_t expiry_s);
  // Each member has a binding, so a shared queue gets messages as long as it has members.
  Binding member_binding(std::string_view subscription) const;
  // Removes that binding. The session's queue for QoS 1 must be gone, or the user must have been
  // allowed to configure it.
  void end_membership(std::string_view subscription);

  // --- retained messages ---
  // Creates the vhost's queue for them, on behalf of a client that may publish one.
  void ensure_retained(const AuthorisedMessage& message, Session::Done done);
  // Does nothing if that queue is missing.
  void retain(const AuthorisedMessage& message);
  void enqueue_copy(const queue::MessageRef& copy, const MqttOwnQueue& queue);

  // --- the log of the session's QoS 2 state ---
  // The user must have been allowed to read one of the session's queues.
  void ensure_log(std::uint32_t expiry_s, QueueDone done);
  bool has_log() const { return log_ != nullptr; }
  // The log publishes the message when its delivery is rejected.
  void add_to_log(const AuthorisedMessage& message);
  // An entry that is never published.
  void add_to_log(std::string_view key, std::string_view body);

  // --- delayed wills ---
  Refusal refuse_delaying_will();
  bool may_delay_will() const { return may_delay_will_; }
  // To cancel the delayed will of an earlier connection, or to cut its delay short.
  Refusal refuse_ending_will();
  bool may_end_will() const { return may_end_will_; }
  // For a will that the cluster has not stored. Its queue publishes it when it expires.
  void delay_will(const AuthorisedMessage& will, std::uint32_t queue_expiry_s, Session::Done done);
  // Publishes or cancels the will in that queue, if there is one.
  void end_delayed_will(bool publish);

 private:
  struct Wanted {
    enum class Use : std::uint8_t { kAtMostOnce, kAtLeastOnce, kState };

    std::string name;
    Use use = Use::kState;
    bool stored = true;
    std::uint32_t expiry_s = UINT32_MAX;
  };
  using Written = std::function<void(const QueueRecordPtr&)>;

  const std::string& client_id() const { return client_.identity().client_id; }
  const std::string& exchange() const { return client_.services().config.mqtt.exchange; }
  QueueRecordPtr find(std::string_view name) const;
  Wanted wanted_own(bool acknowledged, bool stored, std::uint32_t expiry_s) const;
  bool is_as_wanted(const Wanted& wanted) const;
  bool is_share_record(const Binding& binding) const;
  // Fails the session unless an earlier check has `allowed` the use of this queue.
  bool require_earlier(bool allowed, const std::string& name);

  // These check no permission.
  std::string arguments_for(const Wanted& wanted) const;
  void create(const Wanted& wanted, Written done);
  void write(const Wanted& wanted, Written done);
  void write_deletion(const std::string& name, runtime::Qid qid);
  void write_unbinding(const Binding& binding);

  const ClientConnection& client_;
  Session& session_;
  QueueRecordPtr log_;
  // What the user has been allowed. The arrays are by `acknowledged`.
  std::array<bool, 2> may_read_ = {};
  std::array<bool, 2> may_configure_ = {};
  bool may_delay_will_ = false;
  bool may_end_will_ = false;
};

}  // namespace ringtail::broker
