// How a node fetches the other nodes' samples for its ClusterHistory.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "broker/http/call.h"
#include "broker/http/history/history_point.h"
#include "broker/message/json_table.h"

namespace ringtail::broker::http {

// What GET /api/overview/samples returns. Both lists are oldest first.
struct SharedSamples {
  std::vector<HistoryPoint> node;     // the node's own newest samples
  std::vector<HistoryPoint> cluster;  // the cluster's totals that it has
};

Json shared_samples_json(const SharedSamples& samples);
// Skips malformed samples, and ignores series that a later version has appended.
SharedSamples read_shared_samples(const Json& json);

// Owned by TrafficHistory, and used on its thread. It never waits for another node, so a frozen one
// does not delay this node's sampling.
class SampleExchange {
 public:
  // Asks the running nodes that have the route for their samples, and for totals after `after_ms`.
  void ask(Call& call, std::uint64_t after_ms);
  // The last answer of each node since the previous call.
  std::map<runtime::NodeId, SharedSamples> take_answers();

 private:
  // Filled on shard 0, possibly after this object has ended.
  struct Inbox {
    std::mutex mutex;
    std::map<runtime::NodeId, std::string> bodies;
  };

  std::shared_ptr<Inbox> inbox_ = std::make_shared<Inbox>();
};

}  // namespace ringtail::broker::http
