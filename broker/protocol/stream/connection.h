// One connection of RabbitMQ's stream protocol: its frames, its handshake and its login.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/protocol/stream/client.h"
#include "broker/protocol/stream/publishers.h"
#include "broker/protocol/stream/subscriptions.h"
#include "broker/protocol/stream/topology.h"

namespace ringtail::broker {

class StreamProtocolConnection final : public StreamClient {
 public:
  StreamProtocolConnection(const SessionServices& services, std::unique_ptr<runtime::Stream> socket,
                           StreamDeletionWatch& deletions)
      : StreamClient(services, std::move(socket), deletions) {}

  void close_forced(const std::string& reason) override { drop(reason); }
  void node_cut_off() override;
  const StreamPublishers& publishers() const { return publishers_; }
  const StreamSubscriptions& subscriptions() const { return subscriptions_; }

 private:
  // The last step of the handshake that the client has taken. It may leave out all but the login.
  enum class Stage : std::uint8_t { kNew, kIntroduced, kOffered, kLoggedIn, kTuned, kOpen };

  std::uint32_t size_limit(std::optional<stream::Key> key) const;
  // `ahead`: it overtakes a publish that waits, and has been admitted.
  std::size_t handle_frame(std::string_view input, bool ahead);
  bool may_store_offset();
  bool overtakes(stream::Key key);
  bool hands_over(stream::Key key, std::string_view frame) const;
  RequestOrder::Claim claim_of(const stream::Command& command) const;
  // Handles the command, or defers its frame.
  void dispatch(const stream::Command& command, std::string_view frame);
  void handle_deferred();
  void handle(const stream::Command& command, RequestOrder::Number number);
  void handle_request(const stream::Command& command);
  void handle_handshake(const stream::Command& command);
  void introduce(const stream::Command& command);
  void offer_mechanisms();
  std::optional<LoginRequest> read_login(const stream::Command& command);
  void authenticate(const stream::Command& command);
  void renew_login(const stream::Command& command);
  void recheck_access();
  void recheck_stream(const std::string& name, amqp::Permission permission);
  void close(const stream::Command& command);

  // --- StreamConnection ---
  std::size_t handle_next(std::string_view input) override { return handle_frame(input, false); }
  bool reads_ahead() const override { return !subscriptions_.empty(); }
  Ahead handle_ahead(std::string_view input) override;
  // A client that has left gets no credit back from a stream that cannot confirm.
  bool is_busy() const override {
    return (publishers_.is_out_of_credit() && !client_has_left_) || StreamClient::is_busy();
  }
  bool must_stop_reading() const override { return is_throttled() || order().is_full(); }
  void do_work() override;
  void on_logged_in() override;
  void on_login_refused(const std::string& user) override;
  void on_admission(Refusal refusal) override;
  void send_heartbeat() override;
  void on_idle_timeout() override;
  void on_token_expired() override { drop("the token has expired"); }
  void on_ended() override;
  void describe(ConnectionInfo& info) const override;

  // --- StreamClient ---
  void on_confirmed(StreamSession& session, PublishId up_to) override {
    publishers_.on_confirmed(session, up_to);
  }
  void on_chunks(std::string_view tag, std::span<const queue::Delivery> chunks) override {
    subscriptions_.on_chunks(tag, chunks);
  }
  void on_activity(std::string_view tag, bool active) override {
    subscriptions_.on_activity(tag, active);
  }
  void on_stream_lost(StreamSession& session) override;

  StreamPublishers publishers_{*this};
  StreamSubscriptions subscriptions_{*this};
  StreamTopology topology_{*this};
  Stage stage_ = Stage::kNew;
  std::unique_ptr<runtime::Timer> open_deadline_;  // between the login and Open
  std::string client_properties_;                  // an encoded field table
  std::string connection_name_;
  std::string sasl_mechanism_;
  std::uint32_t heartbeat_s_ = 0;
  std::uint32_t waiting_offsets_ = 0;  // StoreOffset frames that handle_ahead() has left in place
  bool has_deferred_step_ = false;
  bool closed_by_client_ = false;
};

}  // namespace ringtail::broker
