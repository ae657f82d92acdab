// One connection of STOMP 1.0, 1.1 or 1.2: its frames, login, publishing and transactions.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/protocol/stomp/client.h"
#include "broker/protocol/stomp/subscriptions.h"
#include "broker/session/transaction_budget.h"

namespace ringtail::broker {

class StompConnection final : public StompClient, private SessionEvents {
 public:
  StompConnection(const SessionServices& services, std::unique_ptr<runtime::Stream> stream)
      : StompClient(services, std::move(stream)) {}

  void close_forced(const std::string& reason) override {
    fail({"connection_forced", "CONNECTION_FORCED - " + reason});
  }

 private:
  // A frame of a transaction: SEND if it has a message, otherwise ACK or NACK.
  struct Action {
    queue::MessageRef message = {};
    std::optional<std::string> receipt = {};
    StompAcknowledgement acknowledgement = {};
  };
  struct Transaction {
    std::vector<Action> actions;
    std::size_t bytes = 0;  // in the budget
    CountedBytes counted;   // the same without the messages, which count themselves
    bool has_message = false;
  };

  std::size_t handle_next(std::string_view input) override;
  // False: the frame must be offered again.
  bool handle(stomp::Frame& frame);
  void connect(const stomp::Frame& frame);
  bool negotiate(const stomp::Frame& frame);
  bool read_destination(const stomp::Frame& frame);
  // Null: the frame is incomplete. False: an alarm is on, and the frame waits.
  bool admit_send(const stomp::Frame* frame);
  bool send(stomp::Frame& frame);
  bool replace_reply_to(stomp::Frame& frame);
  void acknowledge(const stomp::Frame& frame);
  void control_transaction(const stomp::Frame& frame);
  Transaction* find_transaction(std::string_view name);
  void add_to_transaction(std::string_view name, Action action);
  void set_probing(bool probing);
  void commit(std::vector<Action> actions);

  // --- StreamConnection ---
  bool is_busy() const override {
    return session_ &&
           (session_->busy() || has_receipt_backlog() || (draining_receipts_ && owes_receipts()));
  }
  bool awaits_permission() const override { return session_ && session_->awaits_permission(); }
  void on_logged_in() override { admit_to(wanted_vhost_); }
  void on_login_refused(const std::string& user) override;
  void on_admission(Refusal refusal) override;
  void send_heartbeat() override { out().append_copy("\n", 1); }
  void on_idle_timeout() override {
    fail({"Missed heartbeats", "The client has sent nothing for two heartbeat intervals.\n"});
  }
  void on_token_expired() override {
    fail({"access_refused", "ACCESS_REFUSED - the token has expired"});
  }
  void on_ending() override;
  void on_ended() override;
  void describe(ConnectionInfo& info) const override;

  // --- SessionEvents ---
  void on_deliveries(std::string_view tag, std::span<const queue::Delivery> deliveries,
                     DeliveryId first) override {
    if (!ending()) subscriptions_.on_deliveries(tag, deliveries, first);
  }
  void on_confirm(PublishId id, bool multiple, bool accepted) override;
  void on_unroutable(const queue::Message& /*message*/) override {}
  void on_consumer_cancelled(std::string_view tag) override { subscriptions_.on_cancelled(tag); }
  void on_error(amqp::AmqpError error, ErrorCause cause) override;
  void on_reply_handled() override { resume(); }
  void on_permission_known() override { resume_now(); }

  stomp::FrameReader reader_;
  StompSubscriptions subscriptions_{*this};
  std::map<std::string, Transaction, std::less<>> transactions_;
  TransactionBudget budget_;
  std::size_t actions_ = 0;  // in all transactions
  // Of the last frame that had a destination.
  std::string destination_text_;
  StompDestination destination_;
  std::string route_;
  std::string wanted_vhost_;
  const char* mechanism_ = "PLAIN";
  std::uint32_t send_interval_ms_ = 0;
  std::uint32_t receive_interval_ms_ = 0;
  bool implicit_ = false;
  bool probing_ = false;
  bool draining_receipts_ = false;  // no step or frame is handled until all receipts are sent
  bool disconnected_ = false;
};

}  // namespace ringtail::broker
