// One connection of MQTT 3.1, 3.1.1 or 5.0: reads its packets, opens its session and ends it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "broker/mqtt_cluster/pending_subscriptions.h"
#include "broker/mqtt_cluster/will_registration.h"
#include "broker/protocol/mqtt/client.h"
#include "broker/protocol/mqtt/filter_request.h"
#include "broker/protocol/mqtt/inbound.h"
#include "broker/protocol/mqtt/outbound.h"
#include "broker/protocol/mqtt/stored_session.h"
#include "broker/protocol/mqtt/will.h"

namespace ringtail::broker {

class MqttConnection final : public MqttClient,
                             private SessionEvents,
                             private WillRegistration::Events {
 public:
  MqttConnection(const SessionServices& services, std::unique_ptr<runtime::Stream> stream,
                 PendingSubscriptions& pending)
      : MqttClient(services, std::move(stream)), pending_(pending) {}

  void disconnect(mqtt::Reason reason, std::string_view text) override;
  void close_forced(const std::string& reason) override;
  void shut_down() override {
    disconnect(mqtt::Reason::kServerShuttingDown, "the node is shutting down");
  }
  void node_cut_off() override;
  void own_node_changed() override;

 private:
  enum class Stage : std::uint8_t { kSilent, kConnecting, kConnected };
  // What is needed between CONNECT and CONNACK only.
  struct Opening {
    std::string vhost;
    std::string properties = {};  // of CONNACK
    const char* mechanism = "";
    std::uint32_t asked_expiry_s = 0;
    bool clean_start = false;
    bool claiming = false;
  };

  // --- packets ---
  std::size_t handle_next(std::string_view input) override;
  bool reads_ahead() const override { return stored_.filters().size() != 0; }
  Ahead handle_ahead(std::string_view input) override;
  bool handle(const mqtt::FixedHeader& header, std::string_view body);
  bool accepts(mqtt::Fault fault);
  void on_connect(std::string_view body);
  void agree_on_terms(const mqtt::Connect& packet);
  bool on_publish(std::uint8_t flags, std::string_view body);
  bool on_acknowledgement(mqtt::PacketType type, std::string_view body);
  bool client_accepts(std::string_view reply, std::size_t length);
  void on_filters(mqtt::PacketType type, std::string_view body);
  void on_disconnect(std::string_view body);
  MqttInbound& inbound();
  MqttOutbound& outbound();
  bool awaits_subscription(std::string_view topic);
  bool has_log();
  bool exceeds_limits(const mqtt::Publish& packet, std::size_t size);
  void fetch_retained(const PermittedFilter& filter);

  // --- opening and ending ---
  void on_logged_in() override { admit_to(opening_->vhost); }
  void on_login_refused(const std::string& user) override;
  void on_admission(Refusal refusal) override;
  void open_log();
  bool cancels_delayed_will() const;
  void register_will();
  void accept();
  std::uint32_t limited_expiry(std::uint32_t wanted_s) const;
  std::string client_id_key() const { return vhost() + '\0' + client_id(); }
  void on_ending() override;
  bool was_declared_down() const { return incarnation_ == 0 || incarnation_ != node_incarnation(); }
  bool is_will_overtaken() const;
  void settle_will();
  void store_session_end();
  void close_session_now();
  bool is_finished() override;
  void on_ended() override { release_client_id(); }
  void release_client_id();
  void post_client_id(runtime::LetterKind kind);

  // --- StreamConnection ---
  bool is_busy() const override;
  bool awaits_permission() const override { return session_ && session_->awaits_permission(); }
  void do_work() override;
  bool holds_deliveries() const override {
    return outbound_ != nullptr && outbound_->holds_deliveries();
  }
  void on_idle_timeout() override {
    disconnect(mqtt::Reason::kKeepAliveTimeout, "the client has missed its keep alive");
  }
  void on_token_expired() override {
    disconnect(mqtt::Reason::kMaximumConnectTime, "the token has expired");
  }
  void on_letter(runtime::Letter& letter) override;
  void describe(ConnectionInfo& info) const override;

  // --- SessionEvents ---
  void on_deliveries(std::string_view tag, std::span<const queue::Delivery> deliveries,
                     DeliveryId first) override;
  void on_confirm(PublishId id, bool multiple, bool accepted) override;
  void on_unroutable(const queue::Message& /*message*/) override { inbound().on_unroutable(); }
  void on_consumer_cancelled(std::string_view tag) override;
  void on_error(amqp::AmqpError error, ErrorCause cause) override;
  void on_reply_handled() override { resume(); }
  void on_permission_known() override { resume_now(); }

  // --- WillRegistration::Events ---
  void on_registration_changed() override { resume(); }
  void on_will_unprotected(std::string_view reason) override;
  void on_taken_over() override;
  void on_finish_delayed() override;

  PendingSubscriptions& pending_;
  const std::uint64_t incarnation_ = node_incarnation();  // the connection ends with it
  std::uint64_t may_wait_from_ms_ = 0;                    // for a pending subscription
  std::uint64_t lease_awaited_ms_ = 0;                    // by a will that is not stored
  std::uint64_t taken_over_ms_ = 0;  // 0: no other connection has claimed its client id
  MqttStoredSession stored_{*this};
  MqttOutbound::Helpers helpers_;
  // Null until they are needed, because most connections are idle.
  std::unique_ptr<MqttInbound> inbound_;
  std::unique_ptr<MqttOutbound> outbound_;
  std::unique_ptr<MqttWill> will_;
  std::unique_ptr<WillRegistration> registration_;
  std::unique_ptr<runtime::Timer> lease_timer_;
  std::unique_ptr<Opening> opening_;
  std::unique_ptr<MqttFilterRequest> filter_request_;
  Stage stage_ = Stage::kSilent;
  bool awaits_subscription_ = false;
  bool claimed_ = false;  // its client id
  bool leaving_ = false;  // its will and its session's end are being written
  bool keeper_publishes_will_ = false;
};

}  // namespace ringtail::broker
