// One connection's requests to the WillKeeper of its vhost, repeated until they are answered. A
// connection without a will makes them too, because they settle the will of an earlier one.
//
// It lives on the connection's shard. Nothing is sent once the node's incarnation has ended.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "broker/mqtt_cluster/letters.h"
#include "broker/session/connection/client_connection.h"
#include "broker/session/mqtt_queues.h"

namespace ringtail::broker {

class WillRegistration final : public runtime::Actor {
 public:
  // The calls do not destroy the registration.
  class Events {
   public:
    // delays_connack() or is_idle() may have changed.
    virtual void on_registration_changed() = 0;
    // Until further notice, the will would be lost with this node.
    virtual void on_will_unprotected(std::string_view reason) = 0;
    virtual void on_taken_over() = 0;
    // The request of finish() is taking long.
    virtual void on_finish_delayed() = 0;

   protected:
    ~Events() = default;
  };

  static bool is_needed(const ClientConnection& client, bool has_will);

  // `will` may be empty. `resumes`: the client has resumed its session. `queues` knows what its
  // user may do with delayed wills.
  WillRegistration(const ClientConnection& client, const MqttQueues& queues, Events& events,
                   const AuthorisedMessage& will, std::uint32_t delay_s, bool resumes);
  ~WillRegistration() override;

  // For a limited time, and not while the keeper is known to be unavailable.
  bool delays_connack() const { return request_ != 0 && is_connecting(); }
  // The will could not be stored through this node, but may be through another one or later.
  bool refuses() const { return refuses_; }
  // The client id has a delayed will that the user may not end.
  bool is_denied() const { return denied_; }
  bool is_idle() const { return request_ == 0; }
  // The cluster publishes the will if this node is lost.
  bool is_stored() const;
  bool is_keeper_available() const;
  // Publishes the will after the delay, or discards it if there is none. It is done when idle.
  // A further call can only turn an unanswered publication into a discard.
  void finish(std::optional<std::uint32_t> delay_s);

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  using Action = WillRequest::Action;

  bool is_connecting() const { return action_ == Action::kStart || action_ == Action::kResume; }
  bool is_finishing() const { return action_ == Action::kPublish || action_ == Action::kDiscard; }
  QueueRecordPtr find_queue() const;
  bool is_isolated() const;
  void begin(Action action);
  void attempt();
  void create_queue();
  void send(const cluster::metadata::QueueRecord& queue);
  void answered(const WillReply& reply);
  void stop_delaying_connack();
  void stop();

  const ClientConnection& client_;
  const MqttQueues& queues_;
  Events& events_;
  const runtime::Address address_;
  const std::uint64_t life_;
  const queue::MessageRef will_;
  std::uint32_t delay_s_;
  Action action_ = Action::kStart;
  std::uint64_t request_ = 0;  // the same for every attempt; 0: there is none
  std::uint64_t began_ms_ = 0;
  std::uint64_t pause_ms_ = 0;
  std::unique_ptr<runtime::Timer> timer_;
  runtime::Qid sent_to_{};  // the queue that may hold the will; 0: none does
  bool stored_ = false;
  bool refuses_ = false;
  bool denied_ = false;
  bool creating_ = false;
};

}  // namespace ringtail::broker
