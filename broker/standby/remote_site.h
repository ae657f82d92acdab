// The other site, across an AMQP 0-9-1 connection that carries the link's packets.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "broker/bridge/amqp_uri.h"
#include "broker/standby/services.h"
#include "broker/standby/site.h"

namespace ringtail::broker::standby {

struct RemoteEvents {
  std::function<void()> opened;  // requests may follow
  // Once. No request is answered afterwards. It must not destroy the site.
  std::function<void(const std::string& reason)> lost;
};

std::unique_ptr<Site> connect_to_site(const Services& services, const AmqpUri& uri,
                                      const std::string& vhost, RemoteEvents events);

}  // namespace ringtail::broker::standby
