#include "broker/session/connection_info.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "broker/auth/auth.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/protocol/amqp091/channel.h"
#include "broker/protocol/amqp091/connection.h"

namespace ringtail::broker {

HostPort split_host_port(const std::string& address) {
  HostPort out;
  const std::size_t colon = address.rfind(':');
  if (colon == std::string::npos) return {address, 0};
  out.host = address.substr(0, colon);
  if (out.host.size() >= 2 && out.host.front() == '[' && out.host.back() == ']') {
    out.host = out.host.substr(1, out.host.size() - 2);
  }
  std::from_chars(address.data() + colon + 1, address.data() + address.size(), out.port);
  return out;
}

const char* Connection::state_name() const {
  switch (state_) {
    case ConnectionState::kAwaitHeader:
    case ConnectionState::kAwaitStartOk:
    case ConnectionState::kRefusing:
      return "starting";
    case ConnectionState::kAwaitTuneOk:
      return "tuning";
    case ConnectionState::kAwaitOpen:
    case ConnectionState::kAwaitAdmission:
      return "opening";
    case ConnectionState::kOpen:
      if (blocked_by_alarm_) return "blocked";
      if (broker_shard_.alarm()) return "blocking";
      return full_links_ > 0 ? "flow" : "running";
    case ConnectionState::kClosing:
    case ConnectionState::kDraining:
      return "closing";
    case ConnectionState::kClosed:
      return "closed";
  }
  return "closed";
}

std::string Connection::name() const {
  const HostPort peer = split_host_port(stream_->peer_name());
  const HostPort local = split_host_port(stream_->local_name());
  return fmt::format("{}:{} -> {}:{}", peer.host, peer.port, local.host, local.port);
}

ConnectionFigures Connection::figures() const {
  return {.channels = channels_.size(),
          .recv_octets = recv_octets_,
          .send_octets = send_octets_,
          .recv_count = recv_count_,
          .send_count = send_count_,
          .send_pending = out_.size() + writing_};
}

std::string Connection::identity_note() const {
  if (user_.empty()) return {};
  std::string label = fmt::format(" (user '{}'", user_);
  if (!vhost_.empty()) label += fmt::format(", vhost '{}'", vhost_);
  const auto name = amqp::find_in_table(runtime::as_bytes(client_properties_), "connection_name");
  if (name && name->as_text()) label += fmt::format(", name '{}'", for_log(*name->as_text()));
  return label + ')';
}

ConnectionInfo Connection::info() const {
  ConnectionInfo out;
  static_cast<ConnectionFigures&>(out) = figures();
  out.id = id_;
  out.name = name();
  out.user = user_;
  out.vhost = vhost_;
  const HostPort peer = split_host_port(stream_->peer_name());
  const HostPort local = split_host_port(stream_->local_name());
  out.peer_host = peer.host;
  out.peer_port = peer.port;
  out.host = local.host;
  out.port = local.port;
  out.connected_at_ms = connected_at_ms_;
  out.state = state_name();
  out.frame_max = frame_max_;
  out.channel_max = channel_max_;
  out.timeout_s = heartbeat_s_;
  out.auth_mechanism = auth_mechanism_;
  out.client_properties = client_properties_;
  const auto given = amqp::find_in_table(runtime::as_bytes(client_properties_), "connection_name");
  if (given && given->as_text()) out.user_provided_name = *given->as_text();
  if (const runtime::TlsInfo* tls = stream_->tls()) out.tls = *tls;
  const auto rates =
      octet_rates_.per_second(shard_.env().clock().monotonic_ms(), {recv_octets_, send_octets_});
  out.recv_rate = rates[0];
  out.send_rate = rates[1];
  return out;
}

std::vector<ChannelFigures> Connection::channel_figures() const {
  std::vector<ChannelFigures> out;
  for (const auto& [number, slot] : channels_) {
    if (slot.channel) out.push_back(slot.channel->figures());
  }
  return out;
}

std::vector<ChannelInfo> Connection::channel_infos() const {
  std::vector<ChannelInfo> out;
  for (const auto& [number, slot] : channels_) {
    if (slot.channel) out.push_back(slot.channel->info());
  }
  return out;
}

VhostTraffic::PerSecond Connection::report_traffic() {
  VhostTraffic::PerSecond rates{};
  VhostTraffic* const vhost = broker_shard_.traffic_of(vhost_);
  if (vhost == nullptr) return rates;
  const runtime::Rates<2>::Totals octets = {recv_octets_, send_octets_};
  const auto octet_rates = octet_rates_.per_second(shard_.env().clock().monotonic_ms(), octets);
  for (std::size_t way = 0; way < octets.size(); ++way) {
    vhost->totals[VhostTraffic::kReceived + way] += octets[way] - octets_reported_[way];
    rates[VhostTraffic::kReceived + way] = octet_rates[way];
  }
  octets_reported_ = octets;
  for (const auto& [number, slot] : channels_) {
    if (!slot.channel) continue;
    const VhostTraffic::PerSecond more = slot.channel->report_traffic();
    for (std::size_t i = 0; i < VhostTraffic::kEvents; ++i) rates[i] += more[i];
  }
  return rates;
}

VhostTraffic::PerSecond Channel::report_traffic() {
  VhostTraffic::PerSecond rates{};
  if (traffic_ == nullptr) return rates;
  VhostTraffic* const vhost = broker_shard_.traffic_of(connection_.vhost());
  if (vhost == nullptr) return rates;
  const auto& counts = traffic_->counts.all;
  const auto all_rates = traffic_->rates.per_second(shard_.env().clock().monotonic_ms(), counts);
  for (std::size_t i = 0; i < VhostTraffic::kEvents; ++i) {
    const std::size_t event = queue::kQueueEvents + i;
    vhost->totals[i] += counts[event] - std::exchange(traffic_->reported[i], counts[event]);
    rates[i] = all_rates[event];
  }
  return rates;
}

ChannelFigures Channel::figures() const {
  return {.number = number_,
          .prefetch_count = prefetch_.local(),
          .global_prefetch_count = prefetch_.global(),
          .consumer_count = consumers_.size(),
          .messages_unacknowledged = unacked_.count(),
          .messages_unconfirmed = confirms_.outstanding(),
          .messages_uncommitted = tx_publishes_.size(),
          .acks_uncommitted = tx_acks_.size(),
          .counts = traffic_ == nullptr ? queue::ChannelCounts() : traffic_->counts};
}

ChannelInfo Channel::info() const {
  ChannelInfo out;
  static_cast<ChannelFigures&>(out) = figures();
  const bool behind =
      std::any_of(links_.begin(), links_.end(), [](const auto& link) { return link.second->full; });
  out.state = behind ? "flow" : "running";
  out.confirm = mode_ == Mode::kConfirm;
  out.transactional = mode_ == Mode::kTx;
  if (traffic_ != nullptr) {
    out.rates = traffic_->rates.per_second(shard_.env().clock().monotonic_ms(), out.counts.all);
  }
  for (const auto& [tag, consumer] : consumers_by_tag_) {
    out.consumers.push_back({tag, consumer->link->record->name, !consumer->no_ack,
                             consumer->exclusive, consumer->prefetch, consumer->arguments});
  }
  std::sort(out.consumers.begin(), out.consumers.end(),
            [](const auto& a, const auto& b) { return a.tag < b.tag; });
  return out;
}

}  // namespace ringtail::broker
