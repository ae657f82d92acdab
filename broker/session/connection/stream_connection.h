// What the connections of MQTT, STOMP, AMQP 1.0 and the stream protocol share: buffering input,
// waiting for requests, logging in, alarms, holds, idle timeouts, output and the way a connection
// ends.
//
// A protocol handles one packet or frame at a time. While a request is in progress, later input
// waits. Input that has arrived is handled even if the client has closed its socket since.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "broker/runtime/log/log.h"
#include "broker/runtime/net.h"
#include "broker/session/connection/client_connection.h"
#include "broker/session/connection/client_login.h"
#include "broker/session/held_bytes.h"
#include "broker/session/steps.h"

namespace ringtail::broker {

class StreamConnection : public ClientConnection,
                         private runtime::StreamEvents,
                         private BodyTurns::Reader {
 public:
  ~StreamConnection() override;

  // `received` has already been read from the stream.
  void start(std::uint64_t login_timeout_ms, std::string_view received = {});
  void alarm_changed() override;

  // --- for the parts of a protocol ---
  // What is appended goes out at the end of the turn.
  runtime::OutChain& out() {
    services().shard.write_output_at_turn_end(output_task_);
    return socket_.out();
  }
  Steps& steps() { return steps_; }
  // Calls do_work(), and goes on with steps and input, at the end of the turn.
  void resume() { services().shard.flush_batches_at_turn_end(work_task_); }
  // The same at once. A refusal of an external back end is known only during its callback.
  void resume_now();
  bool ending() const { return ending_; }
  void log(runtime::LogLevel level, std::string_view text) const;
  // Call this before handling a publish, also while it is incomplete. False: an alarm is on, and
  // the input waits. An `exempt` publish never waits.
  bool admit_publish(bool complete, bool exempt = false);
  // The same for input that continues something unfinished, whose memory only this connection can
  // release. During a memory alarm, connections send such input in turns, until end_turn().
  bool admit_in_turn();
  void end_turn() { services().body_turns.finished(*this); }

 protected:
  // What handle_ahead() has done with a packet.
  struct Ahead {
    std::size_t size = 0;  // 0: it is incomplete, or must be offered again
    bool handled = false;  // otherwise it keeps its place
  };

  StreamConnection(const SessionServices& services, std::unique_ptr<runtime::Stream> stream);

  // Handles the first packet and returns its size. 0: it is incomplete, or must be offered again
  // when the request or the steps that it has started are done.
  virtual std::size_t handle_next(std::string_view input) = 0;
  // A request of its session is in progress.
  virtual bool is_busy() const = 0;
  virtual bool awaits_permission() const = 0;
  virtual void do_work() {}
  // The output has room again.
  virtual void on_output_written() {}
  // Followed by on_admission(), or by the end.
  virtual void on_logged_in() = 0;
  virtual void on_login_refused(const std::string& user) = 0;
  virtual void send_heartbeat() {}
  virtual void on_idle_timeout() = 0;
  // Closes its sessions. Called once, with no call of the protocol on the stack.
  virtual void on_ending() = 0;
  // The queues have all that the sessions sent. False: it has more to do, and calls resume() then.
  virtual bool is_finished() { return true; }
  // Called once, when is_finished(). It may still write.
  virtual void on_ended() {}
  // Deliveries wait inside the protocol, so consumers get no credit for what has been written.
  virtual bool holds_deliveries() const { return false; }
  virtual bool must_stop_reading() const { return is_throttled(); }
  // Input waits behind a publish to a held queue. Some is still read and offered to handle_ahead(),
  // so that the node notices when the client leaves.
  bool is_held() const { return hold.active() && !(handles_input_in_hold_ && hold.has_room()); }
  // The client consumes, so some input behind a publish that an alarm blocks is still read, and
  // offered to handle_ahead() packet by packet, beginning with that publish.
  virtual bool reads_ahead() const { return false; }
  virtual Ahead handle_ahead(std::string_view /*input*/) { return {}; }
  // The blocked client is leaving, so its waiting input is handled in spite of the alarm. False:
  // too much has passed this way during the alarm.
  bool exempt_last_input();

  const runtime::Stream& stream() const { return socket_.stream(); }
  // Input waits until the answer.
  void log_in(LoginRequest request);
  // Checks the password of the user who is logged in. A refusal ends the connection as above.
  void log_in_again(std::string password, std::function<void()> accepted);
  void refuse_login(const std::string& user, const std::string& reason);
  // Says why a login was refused.
  const ClientLogin& client_login() const { return login_; }
  void admit_to(std::string vhost);
  // Call this from on_admission(). `mechanism` lasts as long as the connection.
  void open(std::string_view mechanism);
  // Input must arrive, and output is sent, at least so often. 0: never.
  void set_timeouts(std::uint64_t receive_ms, std::uint64_t send_ms);
  // No further input is handled. The socket is closed when all is written, or `at_once`.
  void end(bool at_once = false);
  // Call this after end() if the client is probably still sending. The socket stays open for a
  // moment, because a reset could destroy the error before the client has read it.
  void linger();
  void describe(ConnectionInfo& info) const override;

  // The whole size of the incomplete packet, if handle_next() knows it. Only that packet is then
  // copied together, and what arrives behind it is handled in place.
  std::size_t incomplete_size_ = 0;
  // The bytes of waiting input that handle_ahead() has left in place. 0: it begins anew.
  std::uint32_t looked_ahead_ = 0;

  // An alarm takes the client's credit to publish, so the node does not see a publish that waits.
  bool publishes_on_credit_ = false;
  // The protocol stops only the session that waits for a held queue, so its input is handled as
  // long as the budget for kept messages has room.
  bool handles_input_in_hold_ = false;
  // The socket is closed, but input may still wait.
  bool client_has_left_ = false;

 private:
  template <void (StreamConnection::*kRun)()>
  struct Task final : runtime::TurnTask {
    explicit Task(StreamConnection& connection) : owner(connection) {}
    void turn_end() noexcept override { (owner.*kRun)(); }
    StreamConnection& owner;
  };

  void on_read(std::span<std::uint8_t> data) noexcept final;
  void on_written() noexcept final;
  void on_closed(const runtime::Status& status) noexcept final;
  void body_turn_came() noexcept final;
  void on_throttle_changed() final {
    update_reading();
    resume();
  }
  void on_released() final { resume(); }

  void on_login(const std::string& user, LoginOutcome outcome);
  bool run_steps();
  std::size_t handle_all(std::string_view input);
  void look_ahead();
  bool has_room_ahead() const;
  void keep(std::string_view input, std::size_t handled);
  void work();
  void finish_if_done();
  void write_output();
  void update_reading();
  void on_timer();
  void check_idleness();

  enum class Timing : std::uint8_t { kLogin, kIdleness };

  ClientSocket socket_;
  ClientLogin login_{services(), socket_};
  Steps steps_;
  std::string kept_;  // input that is incomplete or waits
  LoginInput login_input_{services().connections.login_input_bytes()};
  std::unique_ptr<runtime::Timer> timer_;
  Task<&StreamConnection::work> work_task_{*this};
  Task<&StreamConnection::write_output> output_task_{*this};
  std::uint64_t received_at_ms_ = 0;
  std::uint32_t receive_timeout_ms_ = 0;
  std::uint32_t send_interval_ms_ = 0;
  std::string_view mechanism_;
  Timing timing_ = Timing::kLogin;
  bool admitting_ = false;
  bool handling_ = false;
  bool waiting_ = false;   // for a step or request
  bool blocked_ = false;   // by an alarm
  bool exempt_ = false;    // from alarms
  bool was_held_ = false;  // at the last alarm_changed()
  bool in_publish_ = false;
  bool sent_ = false;  // since the last check
  bool ending_ = false;
  bool lingering_ = false;
  bool sessions_closed_ = false;
  bool ended_ = false;
};

}  // namespace ringtail::broker
