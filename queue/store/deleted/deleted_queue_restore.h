// Reads the messages of a deleted queue in their order, and passes them on in batches.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/disk_calls.h"
#include "broker/runtime/status.h"
#include "queue/common/message.h"
#include "queue/store/deleted/deletion_format.h"
#include "queue/store/index_format.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue::store {

class StoreShard;

struct RestoreStatus {
  enum class State : std::uint8_t { kRunning, kFinished, kFailed };
  std::string destination;
  State state = State::kRunning;
  std::string error = {};
};

// Owned by DeletedQueues, on shard 0; it must not be destroyed while it runs, unless the shard
// ends. Progress is stored after each batch, so a later restore repeats at most one batch.
class DeletedQueueRestore {
 public:
  // How many of the messages, from the first on, are confirmed; and why the restore cannot go on.
  using Published = std::function<void(std::size_t confirmed, const runtime::Status&)>;
  using Publish = std::function<void(std::vector<MessageRef>, Published)>;
  using Ended = std::function<void(const DeletedQueueRestore&)>;

  // Starts at once. `ended` runs once, never inside this call.
  DeletedQueueRestore(StoreShard& stores, std::string directory, DeletionRecord record,
                      std::string destination, Publish publish, Ended ended);

  const DeletionRecord& record() const { return record_; }
  const RestoreStatus& status() const { return status_; }
  bool running() const { return status_.state == RestoreStatus::State::kRunning; }
  // It fails after its current step, and touches no file from here on.
  void cancel(std::string why) { cancelled_ = std::move(why); }

 private:
  // What the disk threads read.
  struct Loaded {
    std::vector<SegmentState> segments;  // still to be read, the next one last
    std::vector<StoredMessage> messages;
    std::string disposable;  // their file, if all of its messages could be read
  };

  void offload(runtime::DiskCalls::Work work);
  void next();
  void read_segment();
  void publish_batch();
  void published(std::size_t confirmed, const runtime::Status& status);
  void end(std::string error);

  StoreShard& stores_;
  const std::string directory_;
  DeletionRecord record_;
  RestoreStatus status_;
  const Publish publish_;
  const Ended ended_;
  const runtime::LaneState<Loaded> loaded_ = runtime::make_lane_state<Loaded>();
  std::size_t next_message_ = 0;
  runtime::Status refusal_;  // of the destination
  std::optional<std::string> cancelled_;
  const runtime::Alive alive_;
};

}  // namespace ringtail::queue::store
