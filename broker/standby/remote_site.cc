#include "broker/standby/remote_site.h"

#include <fmt/format.h>

#include <map>
#include <utility>

#include "broker/amqp_client/client.h"
#include "broker/bridge/dial.h"
#include "broker/protocol/amqp091/tunnel.h"
#include "broker/standby/link_codec.h"

namespace ringtail::broker::standby {

namespace {

bool knows_standbys(std::string_view version) {
  return !version.empty() && !version.starts_with("0.1.") && !version.starts_with("0.2.") &&
         !version.starts_with("0.3.");
}

class RemoteSite final : public Site, private amqp::ClientUser {
 public:
  RemoteSite(const Services& services, const AmqpUri& uri, const std::string& vhost,
             RemoteEvents events)
      : env_(services.sessions.shard.env()),
        events_(std::move(events)),
        client_(env_, {.connect = [this, &tls = services.tls_handshakes,
                                   uri](Dialed done) { dial(env_, tls, uri, std::move(done)); },
                       .name = uri.shown,
                       .product = "Ringtail",
                       .connection_name = "standby link",
                       .user = uri.user.value_or("guest"),
                       .password = uri.password.value_or("guest"),
                       .vhost = vhost,
                       .mechanisms = uri.mechanisms,
                       .heartbeat_s = uri.heartbeat_s,
                       .frame_max = uri.frame_max,
                       .capability = std::string(kStandbyCapability)}),
        send_timer_(env_.timers().make([this] { send(); })),
        open_timer_(env_.timers().make([this, limit = uri.connection_timeout_ms] {
          lose(fmt::format("no connection within {} ms", limit));
        })) {
    open_timer_->start(uri.connection_timeout_ms);
    client_.open(*this, [this] {
      open_timer_->stop();
      if (!knows_standbys(client_.ringtail_version())) {
        return lose("it is not a Ringtail cluster of release 0.4.0 or later");
      }
      events_.opened();
    });
  }

  void ask(wire::Request request, Done done) override {
    if (is_lost_) return;
    if (requests_.requests().empty()) send_timer_->start(0);
    request.set_id(++last_id_);
    waiting_.emplace(last_id_, std::move(done));
    *requests_.add_requests() = std::move(request);
  }

 private:
  void send() {
    if (is_lost_) return;
    write_tunnel_bytes(client_.out(), amqp::kChannel, client_.frame_max(),
                       encode_packet(std::exchange(requests_, {})));
    client_.flush();
  }

  bool on_frame(const amqp::Frame& frame) noexcept override {
    if (frame.type != amqp::FrameType::kBody) return false;
    if (is_lost_) return true;
    const runtime::Status status = reader_.read(frame.payload, [this](wire::Packet& packet) {
      for (wire::Reply& reply : *packet.mutable_replies()) {
        const auto asked = waiting_.extract(reply.id());
        if (!asked.empty() && !is_lost_) asked.mapped()(reply);
      }
    });
    if (!status.ok()) lose(status.text());
    return true;
  }

  void on_lost(const std::string& reason) noexcept override { lose(reason); }

  void lose(const std::string& reason) {
    if (!std::exchange(is_lost_, true)) events_.lost(reason);
  }

  runtime::Env& env_;
  const RemoteEvents events_;
  amqp::Client client_;
  PacketReader reader_;
  wire::Packet requests_;
  const std::unique_ptr<runtime::Timer> send_timer_;
  const std::unique_ptr<runtime::Timer> open_timer_;
  std::map<std::uint64_t, Done> waiting_;
  std::uint64_t last_id_ = 0;
  bool is_lost_ = false;
};

}  // namespace

std::unique_ptr<Site> connect_to_site(const Services& services, const AmqpUri& uri,
                                      const std::string& vhost, RemoteEvents events) {
  return std::make_unique<RemoteSite>(services, uri, vhost, std::move(events));
}

}  // namespace ringtail::broker::standby
