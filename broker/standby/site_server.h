// The end of the link at the site that was connected to: passes requests to its LocalSite.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "broker/protocol/amqp091/tunnel.h"
#include "broker/standby/link_codec.h"
#include "broker/standby/local_site.h"

namespace ringtail::broker::standby {

// Owned by the connection, whose user is an administrator.
class SiteServer final : public TunnelEnd {
 public:
  SiteServer(const Services& services, std::string vhost, Send send);

  runtime::Status received(std::span<const std::uint8_t> bytes) override;

 private:
  LocalSite site_;
  const Send send_;
  PacketReader reader_;
  wire::Packet replies_;
  const std::unique_ptr<runtime::Timer> send_timer_;
  std::size_t outstanding_ = 0;
};

}  // namespace ringtail::broker::standby
