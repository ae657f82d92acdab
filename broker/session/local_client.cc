#include "broker/session/local_client.h"

#include <fmt/format.h>

#include <utility>

#include "broker/auth/auth.h"
#include "broker/runtime/log/log.h"

namespace ringtail::broker {

LocalClient::LocalClient(const SessionServices& services, Login login)
    : ClientConnection(services, nullptr), login_(std::move(login)) {
  set_user(login_.user, login_.may_all);
  if (login_.principal) set_principal(*login_.principal);
  read_clock();
}

void LocalClient::start(std::uint64_t timeout_ms) {
  if (timeout_ms != 0) {
    timer_ = services().shard.env().timers().make(
        [this] { end(amqp::internal_error("no answer in time")); });
    timer_->start(timeout_ms);
  }
  request_admission(login_.vhost);
}

void LocalClient::on_admission(Refusal refusal) {
  if (refusal) return end(refusal);
  mark_open();
  SessionEvents& events = *this;
  session_.emplace(*this, events, 1);
  session_->open([this](const Refusal& error) { error ? end(error) : on_open(); });
}

void LocalClient::publish(std::string_view exchange, std::string_view routing_key,
                          std::string_view properties, std::string_view body, bool mandatory) {
  if (exchange.size() > runtime::kShortStringMax || routing_key.size() > runtime::kShortStringMax) {
    return end(amqp::precondition_failed(fmt::format(
        "an exchange name and a routing key have at most {} bytes", runtime::kShortStringMax)));
  }
  read_clock();
  const std::string route = fmt::format("{}{}{}{}", static_cast<char>(exchange.size()), exchange,
                                        static_cast<char>(routing_key.size()), routing_key);
  const AuthorisedMessage message = session_->begin_publish(
      {runtime::as_bytes(route)}, runtime::as_bytes(properties), body.size());
  if (!message) return;
  if (!body.empty()) message->append_body(runtime::as_bytes(body));
  session_->publish(message, mandatory);
}

void LocalClient::on_deliveries(std::string_view consumer_tag,
                                std::span<const queue::Delivery> deliveries, DeliveryId first) {
  for (const queue::Delivery& delivery : deliveries) on_delivery(consumer_tag, delivery, first++);
  services().shard.write_output_at_turn_end(*this);
}

void LocalClient::finish() {
  finishing_ = true;
  services().shard.write_output_at_turn_end(*this);
}

void LocalClient::hold_deliveries(bool held) {
  if (std::exchange(holding_, held) && !held) services().shard.write_output_at_turn_end(*this);
}

void LocalClient::turn_end() noexcept {
  if (removed()) return;
  if (!holding_) grant_credit();
  if (!finishing_) return;
  close(true);
  if (is_released()) end(std::nullopt);
}

void LocalClient::on_released() {
  if (finishing_ && !is_open()) end(std::nullopt);
}

void LocalClient::on_error(amqp::AmqpError error, ErrorCause /*cause*/) { end(std::move(error)); }

void LocalClient::close_forced(const std::string& reason) { end(amqp::connection_forced(reason)); }

void LocalClient::close(bool wait) {
  begin_close();
  if (session_ && !session_->closed()) close_session(*session_, wait);
  delete_exclusive_queues();
}

void LocalClient::end(const Refusal& error) {
  if (removed()) return;
  if (error) {
    runtime::log(runtime::LogLevel::kWarning, "channel", "{}: {} {} (user '{}', vhost '{}')",
                 peer_name(), static_cast<unsigned>(error->code), for_log(amqp::reply_text(*error)),
                 for_log(user()), for_log(vhost()));
  }
  close(false);
  if (timer_ != nullptr) timer_->stop();
  remove();
  on_finished(error);
}

std::string LocalClient::peer_name() const {
  const bool ipv6 = login_.host.find(':') != std::string::npos;
  return ipv6 ? "[" + login_.host + "]:0" : login_.host + ":0";
}

void LocalClient::describe(ConnectionInfo& info) const {
  info.state = is_open() ? "running" : session_ ? "closing" : "opening";
  if (hold.active()) info.state = "blocked";
}

}  // namespace ringtail::broker
