// Applies one command to a store. A node's failure, return or drain ends with a pass over its
// queues, which the caller may interrupt for other work.
#pragma once

#include <cstddef>

#include "cluster/metadata/store.h"

namespace ringtail::cluster::metadata {

// On the store's shard. Until advance() has returned true, the store may be read but not changed.
class SlicedCommand {
 public:
  // Does all that precedes the pass. `shared` may be null, and outlives this object.
  SlicedCommand(Store& store, const Command& command, SharedRecords* shared);
  SlicedCommand(const SlicedCommand&) = delete;
  SlicedCommand& operator=(const SlicedCommand&) = delete;

  // Visits at most so many queues. True: the command is applied completely.
  bool advance(std::size_t queues);
  CommandResult& result() { return result_; }

 private:
  Store::State& state_;
  const bool affects_links_;
  CommandResult result_;
  bool is_sliced_ = false;  // the observers know that it takes several calls
};

}  // namespace ringtail::cluster::metadata
