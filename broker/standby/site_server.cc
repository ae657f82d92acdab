#include "broker/standby/site_server.h"

#include <fmt/format.h>

#include <utility>

namespace ringtail::broker::standby {

namespace {

// Calls to queues that do not answer stay open, one for each queue and attempt.
constexpr std::size_t kOpenRequestsMax = 262'144;

}  // namespace

SiteServer::SiteServer(const Services& services, std::string vhost, Send send)
    : site_(services, std::move(vhost)),
      send_(std::move(send)),
      send_timer_(services.sessions.shard.env().timers().make(
          [this] { send_(encode_packet(std::exchange(replies_, {}))); })) {}

runtime::Status SiteServer::received(std::span<const std::uint8_t> bytes) {
  RT_TRY(reader_.read(bytes, [this](wire::Packet& packet) {
    for (wire::Request& request : *packet.mutable_requests()) {
      if (++outstanding_ > kOpenRequestsMax) return;
      const std::uint64_t id = request.id();
      site_.ask(std::move(request), [this, id](wire::Reply& reply) {
        --outstanding_;
        if (replies_.replies().empty()) send_timer_->start(0);
        reply.set_id(id);
        *replies_.add_replies() = std::move(reply);
      });
    }
  }));
  if (outstanding_ <= kOpenRequestsMax) return {};
  return {runtime::Code::kInvalid,
          fmt::format("the standby link has more than {} open requests", kOpenRequestsMax)};
}

}  // namespace ringtail::broker::standby
