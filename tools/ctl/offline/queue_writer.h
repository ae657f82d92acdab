// Writes a new directory for a queue, as a node would have left it: segments, index and name.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "queue/store/index_format.h"
#include "queue/store/message_codec.h"

namespace ringtail::ctl {

class QueueWriter {
 public:
  // `directory` exists and is empty.
  QueueWriter(std::string directory, queue::store::QueueIdentity identity)
      : directory_(std::move(directory)), identity_(std::move(identity)) {}

  // In the order of their positions. Each will be delivered as redelivered.
  void add(const queue::store::StoredMessage& message);
  // `covered`: the highest number that the queue has used. Returns the first failure of any write.
  runtime::Status finish(std::uint64_t covered);

 private:
  void end_segment();
  void write(const std::string& name);

  const std::string directory_;
  const queue::store::QueueIdentity identity_;
  std::vector<queue::store::SegmentState> segments_;
  queue::store::ByteBuffer content_;  // of the file that is being made
  runtime::Status status_;
};

}  // namespace ringtail::ctl
