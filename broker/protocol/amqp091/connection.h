// One AMQP 0-9-1 connection: handshake, heartbeats and the table of its channels.
//
// Lifecycle: made with an accepted stream; start(); ends when the stream has closed and its
// exclusive queues are on their way out.
//
// Reading stops, and resumes by itself, while one of these holds (each is bounded by limits.h):
// a queue that a channel publishes to has too much unsettled; frames wait for channels that await
// an answer; too much output is unwritten; the memory alarm is on and the connection publishes;
// or it has published to a held queue.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/amqp091/frame_reader.h"
#include "broker/codec/amqp091/frame_writer.h"
#include "broker/codec/amqp091/methods.h"
#include "broker/codec/amqp091/reply_codes.h"
#include "broker/protocol/amqp091/connection_state.h"
#include "broker/protocol/amqp091/tunnel.h"
#include "broker/runtime/net.h"
#include "broker/session/connection/client_connection.h"
#include "broker/session/connection/client_login.h"
#include "broker/session/held_bytes.h"
#include "broker/session/transaction_budget.h"
#include "broker/session/warning_limit.h"

namespace ringtail::broker {

class Channel;

// Takes over the stream of a client whose protocol header is that of AMQP 1.0.
class Amqp10Intake {
 public:
  virtual void start_amqp10(std::unique_ptr<runtime::Stream> stream, std::string_view received) = 0;

 protected:
  ~Amqp10Intake() = default;
};

class Connection final : public ClientConnection,
                         public runtime::StreamEvents,
                         public BodyTurns::Reader {
 public:
  Connection(const SessionServices& services, std::unique_ptr<runtime::Stream> stream,
             Amqp10Intake& amqp10, const TunnelEnd::Open& open_tunnel);
  ~Connection() override;

  void start();
  // connection.close 320, or an end without words before the handshake has got that far.
  void close_forced(const std::string& text) override;
  void shut_down() override;
  void alarm_changed() override;

  // --- for its channels ---
  const ClientSocket& transport() const { return socket_; }
  std::uint32_t frame_max() const { return frame_max_; }
  bool client_can_hear_cancel() const { return client_.consumer_cancel_notify; }
  // The client takes basic.qos as the specification has it, because this broker is not RabbitMQ.
  bool client_expects_spec_qos() const { return client_.spec_qos; }
  // Where a channel writes its frames; output_added() afterwards makes them go out at the turn's
  // end.
  runtime::OutChain& out() { return socket_.out(); }
  void output_added() { shard_.write_output_at_turn_end(output_task_); }
  template <typename Method>
  void send(std::uint16_t channel, const Method& method) {
    amqp::write_method(out(), channel, method);
    output_added();
  }
  // A channel keeps frames because the output overflows: its handle_kept() is to be called when
  // there is room.
  void frames_kept_by_overflow() { overflowed_ = true; }
  // A client's mistake on a channel: channel.close, or connection.close where the code is a hard
  // one.
  void channel_failed(Channel& channel, const amqp::AmqpError& error);
  void fail(const amqp::AmqpError& error);
  // The client closed the channel: close-ok, and its number is free again.
  void channel_closed(Channel& channel);
  // Frames kept for channels that await an answer, in bytes.
  void count_pending(std::ptrdiff_t change);
  // A publish arrived during an alarm, or waits for a held queue.
  void block_input();
  // Whether the channel may publish despite an alarm, so that its transaction can end.
  bool continues_transaction(std::uint16_t channel);
  TransactionBudget& transactions() { return transactions_; }
  // Call this during a memory alarm. Refuses if several partly received messages hold too much.
  Refusal refuse_unfinished() const;
  // A part of a body has come during an alarm.
  void body_under_alarm();
  void body_turn_came() noexcept override;

  // --- StreamEvents ---
  void on_read(std::span<std::uint8_t> data) noexcept override;
  void on_written() noexcept override;
  void on_closed(const runtime::Status& status) noexcept override;

 private:
  struct Slot {
    std::unique_ptr<Channel> channel;  // null: closed by us (close-ok awaited) or by the client
    // Closed by the client: the ticket of close_session(). close-ok waits for the queues, so that
    // whoever hears it finds the channel's messages there.
    std::uint64_t farewell = 0;
  };
  struct ClientCapabilities {
    bool authentication_failure_close = false;
    bool consumer_cancel_notify = false;
    bool connection_blocked = false;
    bool spec_qos = false;
  };
  struct OutputTask : runtime::TurnTask {
    explicit OutputTask(Connection& connection) : owner(connection) {}
    void turn_end() noexcept override { owner.write_output(); }
    Connection& owner;
  };

  // Destroys ended channels when nothing of them is on the stack any more.
  struct BuryTask : runtime::TurnTask {
    explicit BuryTask(Connection& connection) : owner(connection) {}
    void turn_end() noexcept override;
    Connection& owner;
  };

  // For the end of a log line: the user, vhost and connection name, as far as they are known.
  std::string identity_note() const;
  void transition(ConnectionState to);
  const char* state_name() const;
  void describe(ConnectionInfo& info) const override;
  void parse(std::span<const std::uint8_t> input);
  bool take_protocol_header(std::span<const std::uint8_t>& input);
  void handle_frame(const amqp::Frame& frame);
  void handle_channel_frame(const amqp::Frame& frame);
  void handle_closing_channel(std::map<std::uint16_t, Slot>::iterator slot,
                              const amqp::Frame& frame);
  void open_channel(const amqp::Frame& frame);
  void frame_fault();
  void count_login_input();
  void count_input();

  // connection_handshake.cc
  void send_start();
  void handle_connection_method(const amqp::Frame& frame);
  void handle_handshake_method(std::uint32_t key, std::span<const std::uint8_t> arguments);
  void handle_open_method(std::uint32_t key, std::span<const std::uint8_t> arguments);
  void fail_method(std::uint32_t key);
  void handle_start_ok(const amqp::ConnectionStartOk& method);
  void on_login(const std::string& name, LoginOutcome outcome);
  void on_secret_checked(const AuthVerdict& verdict);
  void read_client_properties(std::span<const std::uint8_t> table);
  void refuse_login(const std::string& name, const std::string& reason);
  void refuse_silently();
  void refuse(std::uint64_t pause_ms, void (Connection::*then)());
  void explain_refusal();
  void handle_tune_ok(const amqp::ConnectionTuneOk& method);
  void handle_open(const amqp::ConnectionOpen& method);
  void on_admission(Refusal refusal) override;
  void opened();
  bool check_tuned(std::uint32_t wanted, std::uint32_t minimum, std::uint32_t maximum,
                   const char* name);

  // connection_close.cc
  void begin_client_close();
  void client_close_done();
  // What fail() has kept back until the exclusive queues are gone.
  void send_owed_close();
  void both_close();
  void end_channels();
  // Returns the ticket of close_session().
  std::uint64_t bury_channel(std::unique_ptr<Channel> channel, bool wait);
  void on_session_closed(std::uint16_t number) override;
  void close_channel_ok(std::uint16_t number);
  void on_released() override;
  void close_stream();
  void end_if_done();

  // Stops or resumes reading as the conditions above have it.
  void update_reading();
  void on_throttle_changed() override { update_reading(); }
  void write_output();
  void output_written();
  void heartbeat_tick();
  void probe_while_blocked();
  void set_timer(std::uint64_t delay_ms, std::uint64_t repeat_ms, void (Connection::*fired)());
  void handshake_timed_out();

  runtime::Shard& shard_;
  Amqp10Intake& amqp10_;
  const TunnelEnd::Open& open_tunnel_;
  ClientSocket socket_;
  ClientLogin login_{services(), socket_};
  ConnectionState state_ = ConnectionState::kAwaitHeader;
  bool overflowed_ = false;  // channels keep frames because too much output was waiting

  amqp::FrameReader reader_;
  std::vector<std::uint8_t> leftover_;
  CountedBytes input_bytes_;  // a partly received frame, and the frames that channels keep
  LoginInput login_input_{services().connections.login_input_bytes()};
  TransactionBudget transactions_;
  WarningLimit warnings_;
  std::map<std::uint16_t, Slot> channels_;
  std::uint16_t last_number_ = 0;
  Channel* last_channel_ = nullptr;
  std::vector<std::unique_ptr<Channel>> ended_channels_;

  OutputTask output_task_{*this};
  BuryTask bury_task_{*this};
  std::unique_ptr<Tunnel> tunnel_;  // null unless it is the link of a standby
  bool close_when_written_ = false;
  bool close_ok_sent_ = false;
  bool close_deferred_ = false;  // connection.close came while channels kept frames

  std::string auth_mechanism_;
  std::string client_properties_;
  std::uint32_t frame_max_;
  std::uint32_t channel_max_;
  std::uint16_t heartbeat_s_ = 0;
  ClientCapabilities client_;

  std::size_t pending_frames_ = 0;
  bool blocked_ = false;   // by an alarm or a hold
  bool was_held_ = false;  // since the last alarm_changed() without a hold
  bool told_blocked_ = false;

  std::unique_ptr<runtime::Timer> timer_;
  void (Connection::*timer_fired_)() = nullptr;
  std::unique_ptr<runtime::Timer> probe_timer_;  // null until it is needed
  bool received_since_tick_ = false;
  bool sent_since_tick_ = false;
  bool written_since_tick_ = false;  // the peer took some of the output that had to wait
  int silent_ticks_ = 0;

  std::optional<amqp::AmqpError> owed_close_;
  bool client_closes_too_ = false;
};

}  // namespace ringtail::broker
