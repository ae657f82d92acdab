#include "broker/shard/client_intake.h"

#include "broker/protocol/amqp091/channel.h"
#include "broker/protocol/amqp10/connection.h"
#include "broker/protocol/mqtt/connection.h"
#include "broker/protocol/stomp/connection.h"
#include "broker/protocol/stream/connection.h"
#include "broker/protocol/websocket/websocket_stream.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/proxy/proxy_stream.h"

namespace ringtail::broker {

using runtime::Protocol;

ClientIntake::StreamPtr ClientIntake::with_websocket(StreamPtr stream,
                                                     const runtime::Service& service) const {
  using Framing = WebSocketStream::Framing;
  static constexpr std::array<std::string_view, 2> kMqtt = {"mqtt", "mqttv3.1"};
  static constexpr std::array<std::string_view, 3> kStomp = {"v12.stomp", "v11.stomp", "v10.stomp"};
  static constexpr std::array<std::string_view, 2> kAmqp = {"amqp", "AMQPWSB10"};
  const runtime::Config& config = services_[0].config;
  const runtime::ServiceConfig& own = config.services.at(index_of(service));
  WebSocketEndpoint endpoint{own.path, own.origins,
                             service.protocol == Protocol::kMqtt ? kMqtt : kAmqp, true};
  Framing framing = Framing::kBinary;
  if (service.protocol == Protocol::kStomp) {
    endpoint = {own.path, own.origins, kStomp, false};
    framing = config.stomp.binary_websocket_frames ? Framing::kStompBinary : Framing::kStompText;
  }
  return std::make_unique<WebSocketStream>(std::move(stream), endpoint, framing);
}

void ClientIntake::adopt(Adopt& letter) {
  const runtime::Service* const service = letter.service;
  const SessionServices& services =
      services_.at(index_of(service == nullptr ? Protocol::kAmqp091 : service->protocol));
  const runtime::Config& config = services.config;
  ConnectionSet& connections = services.connections;
  auto adopted = services.shard.env().net().adopt(std::move(letter.socket));
  if (!adopted)
    runtime::log(runtime::LogLevel::kError, "listener", "cannot take a connection: {}",
                 adopted.status().text());
  if (!adopted || !connections.accepts_clients()) return connections.report_socket_closed();
  StreamPtr stream = std::move(adopted).value();
  if (const Refusal refusal = services.connection_budget.refuse_socket()) {
    if (refusals_logged_.admit(services.shard.env().clock().monotonic_ms()))
      runtime::log(runtime::LogLevel::kWarning, "listener", "{}: {}", stream->peer_name(),
                   refusal->text);
    return connections.report_socket_closed();
  }
  if (service == nullptr ? config.proxy_protocol
                         : config.services.at(index_of(*service)).proxy_protocol) {
    stream = std::make_unique<runtime::ProxyStream>(std::move(stream));
  }
  if (letter.tls != nullptr) {
    stream = std::make_unique<runtime::TlsStream>(std::move(stream), contexts_[letter.tls],
                                                  handshakes_, runtime::TlsStream::Side::kServer);
  }
  if (service != nullptr && service->websocket)
    stream = with_websocket(std::move(stream), *service);
  switch (services.protocol) {
    case Protocol::kAmqp091:
      return connections
          .add(std::make_unique<Connection>(services, std::move(stream),
                                            static_cast<Amqp10Intake&>(*this), open_tunnel_))
          .start();
    case Protocol::kMqtt:
      return connections
          .add(
              std::make_unique<MqttConnection>(services, std::move(stream), pending_subscriptions_))
          .start(config.mqtt.login_timeout_ms);
    case Protocol::kStomp:
      return connections.add(std::make_unique<StompConnection>(services, std::move(stream)))
          .start(config.stomp.login_timeout_ms);
    case Protocol::kAmqp10:
      return start_amqp10(std::move(stream), {});
    case Protocol::kStream:
      return connections
          .add(std::make_unique<StreamProtocolConnection>(services, std::move(stream),
                                                          stream_deletions_))
          .start(config.handshake_timeout_ms);
  }
}

void ClientIntake::start_amqp10(StreamPtr stream, std::string_view received) {
  const SessionServices& services = services_.at(index_of(Protocol::kAmqp10));
  services.connections.add(std::make_unique<Amqp10Connection>(services, std::move(stream)))
      .start(services.config.handshake_timeout_ms, received);
}

}  // namespace ringtail::broker
