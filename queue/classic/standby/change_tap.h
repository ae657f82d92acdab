// What a durable queue tells the feed of a standby, and what a standby adds to its own queue.
#pragma once

#include <cstdint>
#include <vector>

#include "queue/common/message.h"
#include "queue/common/side_tables.h"
#include "queue/common/terms.h"
#include "queue/store/segment_table.h"

namespace ringtail::queue {

// A persistent message with the number that it has at both sites.
struct CopiedMessage {
  std::uint64_t number = 0;
  MessageRef message;
  Terms terms;
};

class ChangeTap {
 public:
  virtual void added(CopiedMessage message) = 0;
  virtual void removed(std::uint64_t number) = 0;
  // All messages have left but `spared`.
  virtual void purged(const std::vector<store::CountedMessage>& spared) = 0;
  virtual void row_written(const SideRow& row) = 0;

 protected:
  ~ChangeTap() = default;
};

}  // namespace ringtail::queue
