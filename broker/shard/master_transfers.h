// Transfers a node's masters to other nodes in small batches, before the node is marked as drained
// or stopping. That mark moves all remaining masters in one step, and the clients of each queue
// would wait for all the others.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "broker/runtime/timer.h"
#include "cluster/metadata/commands.h"

namespace ringtail::broker {

class BrokerShard;

// Owned by the BrokerShard, and used on shard 0.
class MasterTransfers {
 public:
  using Done = std::function<void(bool cancelled)>;

  explicit MasterTransfers(BrokerShard& shard);

  // `done` runs once, perhaps inside this call: when at most one batch is left, or after
  // `limit_ms`. A call during a run joins that run, and may shorten it.
  void start(std::uint64_t limit_ms, Done done);
  void cancel() { finish(true); }

 private:
  void send_batch();
  void batch_done();
  void finish(bool cancelled);
  std::uint64_t now_ms() const;

  BrokerShard& shard_;
  const std::unique_ptr<runtime::Timer> pause_timer_;
  const std::unique_ptr<runtime::Timer> limit_timer_;
  std::vector<cluster::metadata::TransferQueue> planned_;
  std::vector<Done> waiters_;  // empty: no run is in progress
  std::uint64_t run_ = 0;      // answers for an earlier run are ignored
  std::uint64_t deadline_ms_ = 0;
  std::uint64_t batch_sent_ms_ = 0;
  std::size_t batch_size_ = 0;
  std::size_t unanswered_ = 0;
};

}  // namespace ringtail::broker
