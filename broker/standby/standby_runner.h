// Looks after the paired virtual hosts that this shard owns: keeps their links connected, and takes
// the steps of a role that need no other site. One node owns each vhost, chosen by a hash among
// those in service.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "broker/protocol/amqp091/tunnel.h"
#include "broker/runtime/lifeline.h"
#include "broker/standby/definition_watch.h"
#include "broker/standby/services.h"
#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker::standby {

// A primary whose drain copies no message for this long serves clients again.
inline constexpr std::uint64_t kDrainTimeoutMs = 30'000;
// A planned switch that does not begin, or copies no message, for this long is no longer asked for.
inline constexpr std::uint64_t kSwitchTimeoutMs = 60'000;

class StandbyLink;

// One for each BrokerShard, on its thread.
class StandbyRunner final : public cluster::metadata::Observer {
 public:
  StandbyRunner(const SessionServices& sessions, std::uint16_t shards, QueueCalls& queue_calls,
                runtime::TlsHandshakes& tls_handshakes, decltype(Services::propose) propose);
  ~StandbyRunner() override;

  // The node has recovered its queues.
  void serve();
  void shut_down();
  // For a connection from the other site.
  std::unique_ptr<TunnelEnd> accept(const std::string& vhost, TunnelEnd::Send send);

  void access_changed() override { schedule(); }
  // SB6. Closes the clients of a vhost that no longer serves.
  void vhost_mode_changed(const cluster::metadata::VhostRecord& vhost) override;
  void node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>& /*node*/) override {
    schedule();
  }

 private:
  struct Owned {
    cluster::metadata::SiteRolePtr role;
    std::uint64_t since_ms = 0;  // when the role got its revision, or a switch last advanced
    bool is_changing = false;
    std::unique_ptr<StandbyLink> link;
  };

  void schedule();
  void reconcile();
  bool owns(const std::string& vhost) const;
  void look_after(const std::string& vhost, Owned& owned);
  void change_role(const std::string& vhost, const cluster::metadata::SiteRole& role,
                   std::function<void(cluster::metadata::SiteRole)> in_force = {});

  DefinitionWatch definitions_;
  const Services services_;
  const std::uint16_t shards_;
  runtime::Lifeline lifeline_;
  const std::unique_ptr<runtime::Timer> timer_;
  std::map<std::string, Owned> owned_;
  bool serves_ = false;
  bool is_scheduled_ = false;
};

}  // namespace ringtail::broker::standby
