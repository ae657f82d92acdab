// Turns the sockets that a shard is handed into connections: PROXY, TLS and WebSocket as the
// listener has them, and then the listener's protocol.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "broker/mqtt_cluster/pending_subscriptions.h"
#include "broker/protocol/amqp091/connection.h"
#include "broker/protocol/stream/deletion_watch.h"
#include "broker/runtime/tls/tls_stream.h"
#include "broker/session/services.h"
#include "broker/session/warning_limit.h"

namespace ringtail::broker {

struct Adopt : runtime::Letter {
  Adopt() : Letter(kAdopt) {}
  std::unique_ptr<runtime::AcceptedSocket> socket;
  const runtime::Service* service = nullptr;  // null: it came to a port for AMQP
  const runtime::TlsConfig* tls = nullptr;    // null: it came to a listener without TLS
};
struct UseCertificate : runtime::Letter {
  UseCertificate(const runtime::TlsConfig& of, runtime::TlsContext own)
      : Letter(kUseCertificate), config(&of), context(std::move(own)) {}
  const runtime::TlsConfig* config;
  runtime::TlsContext context;
};

class ClientIntake final : private Amqp10Intake {
 public:
  using Services = std::array<SessionServices, runtime::kProtocols>;

  ClientIntake(const Services& services, runtime::TlsHandshakes& handshakes, std::uint16_t shards)
      : services_(services),
        handshakes_(handshakes),
        pending_subscriptions_(services[0].shard, shards) {
    services[0].metadata.store().add_observer(stream_deletions_);
  }

  void use_certificate(UseCertificate& letter) {
    contexts_[letter.config] = std::move(letter.context);
  }
  void on_tunnel(TunnelEnd::Open open) { open_tunnel_ = std::move(open); }
  void adopt(Adopt& letter);

 private:
  using StreamPtr = std::unique_ptr<runtime::Stream>;

  StreamPtr with_websocket(StreamPtr stream, const runtime::Service& service) const;
  void start_amqp10(StreamPtr stream, std::string_view received) override;

  const Services& services_;
  runtime::TlsHandshakes& handshakes_;
  PendingSubscriptions pending_subscriptions_;
  StreamDeletionWatch stream_deletions_;
  TunnelEnd::Open open_tunnel_;
  WarningLimit refusals_logged_;
  std::map<const runtime::TlsConfig*, runtime::TlsContext> contexts_;
};

}  // namespace ringtail::broker
