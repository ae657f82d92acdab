// What a shard's registry, the recovery and the listings need of a queue of any type.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "broker/runtime/letter.h"
#include "broker/runtime/status.h"
#include "cluster/metadata/records.h"
#include "queue/common/flow_facts.h"
#include "queue/common/queue_stats.h"

namespace ringtail::queue {

namespace store {
struct JournaledQueue;
class QueueStore;
}  // namespace store

using QueueRecordPtr = std::shared_ptr<const cluster::metadata::QueueRecord>;

// What one replica takes of its node.
struct ReplicaUsage {
  // Its files, and its messages that are only in the shared journal so far.
  std::uint64_t disk_bytes = 0;
  // Memory that publishes increase and paging cannot free, such as deduplication keys.
  std::uint64_t pinned_bytes = 0;
  // Further publishes replace that memory instead of adding to it, as in a full window of keys.
  bool pinned_is_bounded = false;

  bool empty() const { return disk_bytes == 0 && pinned_bytes == 0; }
  bool operator==(const ReplicaUsage&) const = default;
};

// The part of a queue that serves clients. While a node starts, it also takes what is on the disk.
class ServedQueue {
 public:
  virtual const QueueRecordPtr& shared_record() const = 0;
  const cluster::metadata::QueueRecord& record() const { return *shared_record(); }

  // --- statistics ---
  virtual QueueStats stats() const = 0;
  // The consumers, and all others who hold messages.
  virtual std::vector<ConsumerStats> holders() const = 0;
  std::vector<ConsumerStats> consumer_stats() const {
    std::vector<ConsumerStats> all = holders();
    std::erase_if(all, [](const ConsumerStats& one) { return !one.is_consumer(); });
    return all;
  }
  // Its cost does not depend on the number of messages or consumers.
  virtual FlowFacts flow_facts() const = 0;
  // It is empty while a consumer of priority 0 or more waits for a message.
  virtual bool is_starved() = 0;

  // The feature level or the mode of its virtual host has changed.
  virtual void reconfigure() {}

  // --- files ---
  // Null: it has nothing on disk.
  virtual store::QueueStore* store() = 0;
  // Why the queue takes no persistent messages; ok: it does.
  virtual runtime::Status damage() const = 0;
  // The number that its files have.
  virtual Qid stored_qid() const = 0;
  // Whether it also takes files under a number that they had earlier.
  virtual bool takes_any_files() const = 0;
  // Takes what a restart found under the number `stored`, before anything else happens to the
  // queue. `done` gets the damage that makes the queue unusable, if any.
  virtual void restore(Qid stored, store::JournaledQueue journaled,
                       std::function<void(const runtime::Status&)> done) = 0;

 protected:
  ~ServedQueue() = default;
};

// A queue, or one replica of it, on its shard. It receives the requests of requests.h under its
// qid. The registry creates it from the queue's record and destroys it after removed().
class QueueActor : public runtime::Actor {
 public:
  // Null: this replica is not the master.
  virtual ServedQueue* served() = 0;
  // The metadata has a new record of the queue.
  virtual void changed(QueueRecordPtr record) = 0;
  // Every queue of the node is restored, so this one may handle the requests that have waited.
  virtual void serve() = 0;
  // That node's channels have ended, and nothing reaches it.
  virtual void peer_down(runtime::NodeId peer) = 0;
  // That node can be reached again. Earlier messages to and from it may have been lost.
  virtual void peer_up(runtime::NodeId /*peer*/) {}
  // A node has restarted, changed its state or been forgotten.
  virtual void nodes_changed() {}
  // A replica's catch-up has made no progress for a long time.
  virtual bool is_sync_stalled() const { return false; }
  // Of a master or a mirror. It is asked for after StoreShard::usage_changed(), and now and then.
  virtual ReplicaUsage usage() const { return {}; }
  // The node is short of disk: frees the files of messages that have left, without waiting for
  // more traffic.
  virtual void release_disk() {}
  // The queue was deleted from the metadata: cancels the consumers and erases the messages.
  virtual void removed() = 0;
};

}  // namespace ringtail::queue
