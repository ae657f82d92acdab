// The broker that is migrated from. It is only read: the shovels run in the destination.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/runtime/status.h"
#include "tools/ctl/api.h"
#include "tools/ctl/migrate/host.h"
#include "tools/ctl/migrate/management.h"
#include "tools/ctl/migrate/settings.h"

namespace ringtail::ctl::migrate {

class Source {
 public:
  Source(const Settings& settings, Host& host);

  // From the node that responded last, or else from the next one that responds.
  runtime::Result<Json> get(const std::string& path, std::uint32_t timeout_ms = kRequestTimeoutMs);
  // All queues, with message counts. RabbitMQ asks classic queues for these, whereas its ordinary
  // listing shows statistics that are seconds old. The counts of quorum queues lag in both.
  runtime::Result<Json> queues();
  // Those of --from-amqp. Otherwise each host of --from, with the port of its node's listener.
  std::vector<AmqpEndpoint> endpoints(const Json& overview);
  bool accepts_connections(const AmqpEndpoint& endpoint);

 private:
  const Settings& settings_;
  std::vector<std::unique_ptr<Api>> nodes_;
  std::size_t current_ = 0;
};

}  // namespace ringtail::ctl::migrate
