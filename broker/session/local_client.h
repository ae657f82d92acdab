// A client inside the node: one session, no socket and no wire protocol. It is admitted, limited,
// listed and closed like any other connection. Neither alarms nor `hold` block it, so its user
// checks them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "broker/session/connection/client_connection.h"
#include "broker/session/session.h"

namespace ringtail::broker {

// Add it to its shard's ConnectionSet, then call start().
class LocalClient : public ClientConnection, protected SessionEvents, private runtime::TurnTask {
 public:
  // A user who has already been authenticated.
  struct Login {
    std::string user;
    std::string vhost;
    std::string host;      // the address that listings show
    bool may_all = false;  // see ClientIdentity
    // Of a user whom an external back end has checked; see on_permission_pending().
    std::optional<Principal> principal = {};
  };

  // It fails if it has not finished after `timeout_ms`; 0: never.
  void start(std::uint64_t timeout_ms);
  void close_forced(const std::string& reason) final;

 protected:
  LocalClient(const SessionServices& services, Login login);

  // session() may be used from now on.
  virtual void on_open() = 0;
  // The last call. Without an error, the queues have all that the session sent them.
  virtual void on_finished(const Refusal& error) = 0;

  Session& session() { return *session_; }
  // Publishes a complete message. `properties` are encoded as in AMQP 0-9-1.
  void publish(std::string_view exchange, std::string_view routing_key, std::string_view properties,
               std::string_view body, bool mandatory);
  // Closes the session at the end of the turn. It may be called from any event.
  void finish();
  // While deliveries are held, consumers get no more credit. Their open window still arrives.
  void hold_deliveries(bool held);

  // Deliveries count as written when this returns.
  virtual void on_delivery(std::string_view /*consumer_tag*/, const queue::Delivery& /*delivery*/,
                           DeliveryId /*id*/) {}
  void on_confirm(PublishId /*id*/, bool /*multiple*/, bool /*accepted*/) override {}
  void on_unroutable(const queue::Message& /*message*/) override {}
  void on_consumer_cancelled(std::string_view /*consumer_tag*/) override {}
  void describe(ConnectionInfo& info) const override;

 private:
  void on_deliveries(std::string_view consumer_tag, std::span<const queue::Delivery> deliveries,
                     DeliveryId first) final;
  void on_error(amqp::AmqpError error, ErrorCause cause) final;
  void on_admission(Refusal refusal) final;
  void on_released() final;
  std::string peer_name() const override;
  std::string local_name() const final { return "127.0.0.1:0"; }
  void turn_end() noexcept final;
  void close(bool wait);
  void end(const Refusal& error);

  const Login login_;
  std::optional<Session> session_;
  std::unique_ptr<runtime::Timer> timer_;
  bool finishing_ = false;
  bool holding_ = false;
};

}  // namespace ringtail::broker
