// Carries broadcasts and replies between the brokers while `migrate --follow` runs: it defines two
// shovels in each virtual host, and binds their queues like those of the subscribers
// (docs/decisions/0057-following-a-migration.md).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/runtime/status.h"
#include "tools/ctl/api.h"
#include "tools/ctl/migrate/host.h"
#include "tools/ctl/migrate/plan.h"
#include "tools/ctl/migrate/progress.h"
#include "tools/ctl/migrate/remote.h"
#include "tools/ctl/migrate/settings.h"
#include "tools/ctl/migrate/snapshot.h"
#include "tools/ctl/migrate/subscribers.h"
#include "tools/ctl/migrate/tap.h"

namespace ringtail::ctl::migrate {

class Forwarding {
 public:
  Forwarding(const Settings& settings, const Brokers& brokers, std::vector<AmqpEndpoint> endpoints,
             Host& host, Progress& progress);

  // Brings the shovels and bindings up to date, unless the last update was too recent for its cost.
  // Only a broker that does not respond is a failure; other problems are reported as warnings.
  runtime::Status update();
  // Warns of the shovels' failures, and of messages that they have not forwarded.
  runtime::Status check_shovels();
  // At the last update, each shovel was running with its queue bound, or had failed.
  bool has_started() const { return ready_ || failed_; }

 private:
  runtime::Status synchronise();
  std::set<std::string> vhosts_in_use(const Topology& source, const Topology& destination) const;
  runtime::Status start_in(const std::set<std::string>& vhosts);
  runtime::Status define_shovels(const std::string& vhost, const std::set<std::string>& queues);
  runtime::Status copy_exchanges(const Subscribers& subscribers, const Topology& source,
                                 Topology& destination);
  void warn_of(const Subscribers& subscribers);
  runtime::Status tolerate(const runtime::Status& status);

  const Settings& settings_;
  const Brokers brokers_;
  const std::vector<AmqpEndpoint> endpoints_;
  Host& host_;
  Progress& progress_;
  Tap broadcasts_;
  Tap replies_;
  bool may_impersonate_ = false;
  std::set<std::string> considered_;
  std::set<std::string> served_;  // those whose connection limits had room
  // For each virtual host with shovels, the queues that their definitions name.
  std::map<std::string, std::set<std::string>> defined_;
  std::uint64_t next_update_ms_ = 0;
  bool ready_ = false;
  bool failed_ = false;
};

// Whether this cluster's feature level allows it.
bool supports_forwarding(const Snapshot& snapshot);
// Whether the queue in the other broker must be a quorum queue, so that no policy mirrors it. A
// mirror of RabbitMQ 3 stops confirming a channel that mixes messages for its queue alone with
// messages for several queues, and that is what this queue receives.
runtime::Result<bool> needs_quorum_tap(const Snapshot& snapshot, Api& remote);
// Adds what changes under --follow, or what is lost without it, to the plan.
void review_forwarding(const Snapshot& snapshot, const Settings& settings, Plan& plan);

// The messages that wait in the queues of those shovels, of this run or an earlier one. `remote`
// may be null.
runtime::Result<std::uint64_t> forwarding_backlog(Api& home, Api* remote);
// Removes the bindings of those queues. A publish that meets their deletion may be nacked.
runtime::Status unbind_forwarding_queues(Api& broker);
// Deletes the shovels, and their queues in this cluster. A shovel that is running deletes its queue
// in the other broker. `wait` pauses while the shovels stop, or returns false to give up.
runtime::Status remove_forwarding(Api& home, const std::function<bool()>& wait);
// Deletes the reply proxies, and the queues of shovels that were not running when they were
// deleted.
runtime::Status remove_forwarding_queues(Api& broker);

}  // namespace ringtail::ctl::migrate
