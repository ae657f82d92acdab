// What queues and vhosts take of this node, and which of them any node holds.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/http/call.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/explanation.h"
#include "broker/http/views/queue_rows.h"

namespace ringtail::broker::http {

// Messages in memory and rates are counted on the node of a queue's master only.
struct ResourceUse {
  std::uint64_t disk_bytes = 0;
  std::uint64_t memory_bytes = 0;
  double publish_rate = 0;
  double deliver_rate = 0;

  double load() const { return publish_rate + deliver_rate; }
  void add(const ResourceUse& more);
};

struct QueueUse {
  std::string vhost;
  std::string name;
  ResourceUse use = {};
};

struct VhostUse {
  ResourceUse use = {};
  std::optional<std::uint64_t> disk_limit = {};
};

// Owned by a route, on its thread.
class UsageSurvey {
 public:
  // Reads the vhosts, and what the node has measured of its replicas.
  explicit UsageSurvey(Call& call);

  // Once for each queue whose master is here.
  void add_master(const QueueRow& row);

  const std::map<runtime::Qid, QueueUse>& queues() const { return queues_; }
  const std::map<std::string, VhostUse>& vhosts() const { return vhosts_; }

 private:
  void add(runtime::Qid qid, const QueueUse& queue);

  std::map<runtime::Qid, QueueUse> queues_;
  std::map<std::string, VhostUse> vhosts_;
};

// Those of all nodes and vhosts.
std::vector<HoldFacts> read_holds(Call& call, const ClusterNodes& nodes);
// Sets `holds` to the first few in `vhosts`, and `hold_count` to the number of all in them.
void put_holds(Json& answer, const std::vector<HoldFacts>& holds,
               const std::set<std::string>& vhosts);

// Whether every running node that can have queues is among `reporters`.
bool have_all_reported(const ClusterNodes& nodes, const std::set<std::string>& reporters);

}  // namespace ringtail::broker::http
