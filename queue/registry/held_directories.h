// The directories that a start keeps although this node has no replica of their queues. These
// queues have no master, so the files may hold the only copy of their messages.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/metadata/view.h"
#include "queue/store/store_shard.h"

namespace ringtail::queue {

// On shard 0. Removes each directory when its queue has a master again, or sets it aside if the
// queue is deleted or reports a possible loss. StreamShard holds the directories of streams.
class HeldDirectories {
 public:
  HeldDirectories(store::StoreShard& stores, const cluster::metadata::View& view);

  // During the start, for each such queue, whether or not it has a directory yet.
  void hold(const cluster::metadata::QueueRecord& queue);
  // When every shard has restored its queues. Blocks.
  void watch();

 private:
  struct Held {
    std::string directory;
    store::QueueIdentity queue;
    runtime::Qid stored;
  };

  void revisit();
  void release(const Held& held, bool keep);

  store::StoreShard& stores_;
  const cluster::metadata::View& view_;
  std::map<std::string, store::QueueIdentity> queues_;  // by directory name, until watch()
  std::vector<Held> held_;
  const std::unique_ptr<runtime::Timer> timer_;
  const runtime::Alive alive_;
};

}  // namespace ringtail::queue
