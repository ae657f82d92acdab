// Keeps a Replicator running for one virtual host: connects to the other site's nodes in turn, and
// records in the role why that fails.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "broker/standby/services.h"
#include "broker/standby/site.h"

namespace ringtail::broker::standby {

class Replicator;

class StandbyLink {
 public:
  // `uris`: as SiteRole has them.
  StandbyLink(const Services& services, std::string vhost, std::string uris);
  ~StandbyLink();

 private:
  void connect();
  void fail(const std::string& reason);
  void disconnect();

  const Services& services_;
  const std::string vhost_;
  const std::string uris_;
  const std::unique_ptr<runtime::Timer> connect_timer_;
  const std::unique_ptr<runtime::Timer> disconnect_timer_;
  std::size_t attempts_ = 0;
  std::uint64_t connected_ms_ = 0;
  std::uint64_t delay_ms_ = 0;
  std::string shown_;
  std::string failure_;  // empty: this connection has not failed
  std::unique_ptr<Site> local_;
  std::unique_ptr<Site> remote_;
  std::unique_ptr<Replicator> replicator_;
};

}  // namespace ringtail::broker::standby
