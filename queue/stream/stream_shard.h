// What the streams of one shard share, and the work that concerns all of them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "queue/common/removals.h"
#include "queue/common/stream_codec.h"
#include "queue/replica/membership.h"
#include "queue/stream/log/log_shard.h"

namespace ringtail::queue::stream {

// Owned by the shard's registry. Outlives the streams.
class StreamShard {
 public:
  // `replicas` has stores.
  StreamShard(const ReplicaServices& replicas, Removals& removals);
  ~StreamShard();
  StreamShard(const StreamShard&) = delete;
  StreamShard& operator=(const StreamShard&) = delete;

  void set_codec(const StreamCodec& codec) { codec_ = &codec; }
  const StreamCodec& codec() const { return *codec_; }
  const ReplicaServices& replicas() const { return replicas_; }
  Removals& removals() { return removals_; }
  LogShard& logs() { return logs_; }

  // What the consumers of one stream may read in one round of a turn, as Source::budget.
  std::int64_t read_budget() const;
  // A stream has begun (1) or ceased (-1) to use up that budget.
  void count_busy_streams(int change) { busy_streams_ += change; }

  // While the node starts: removes the directories of streams that were deleted, or moved away,
  // while it was down. Blocks. Those of streams without a master are decided on later.
  void remove_unused();

 private:
  void scrub();
  void hold(const cluster::metadata::QueueRecord& stream, const std::string& path);
  void revisit_held();

  const ReplicaServices& replicas_;
  Removals& removals_;
  const StreamCodec* codec_ = nullptr;
  LogShard logs_;
  int busy_streams_ = 0;
  std::unique_ptr<runtime::Timer> scrub_timer_;
  std::uint64_t scrubbed_log_ = 0;  // the one that is being checked, or was last
  std::uint64_t scrubbed_up_to_ = 0;
  // Directories without a replica, which are kept as long as their streams have no master.
  std::vector<Directory> held_;
  std::unique_ptr<runtime::Timer> held_timer_;
};

}  // namespace ringtail::queue::stream
