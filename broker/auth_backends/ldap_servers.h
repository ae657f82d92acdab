// The configured LDAP servers: which of them is used, and the connections that are kept for reuse.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/auth_backends/idle_pool.h"
#include "broker/auth_backends/ldap_connection.h"

namespace ringtail::broker {

class LdapServers {
 public:
  using Work = std::function<runtime::Result<BackendReply>(LdapConnection&)>;

  // `config` outlives it.
  explicit LdapServers(const runtime::LdapConfig& config);

  // Runs `work` on the server that last answered, and on the next ones while connections fail. A
  // server that is only slow has all of the time. The connection may have any user's identity.
  runtime::Result<BackendReply> run(Deadline deadline, const Work& work);

 private:
  struct Link {
    std::size_t server = 0;
    std::unique_ptr<LdapConnection> connection = {};
  };

  Link take_kept();
  runtime::Status connect(Link& link, Deadline deadline, bool is_last);
  Link probe(std::size_t server, Deadline deadline) const;
  Link find_substitute(const Link& silent, Deadline deadline) const;

  const runtime::LdapConfig& config_;
  std::vector<std::string> hosts_;
  IdlePool<Link> idle_;
  std::atomic<std::size_t> preferred_ = 0;
  // Half of the time was too short to connect to any server, so the next attempt gets all of it.
  std::atomic<bool> all_slow_ = false;
};

}  // namespace ringtail::broker
