// Which segments a stream no longer keeps, by the size and the age of its messages. Stored
// offsets and checkpoints do not count, so that no reader can displace a message.
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/metadata/queue_options.h"
#include "queue/stream/log/chunk_log.h"
#include "queue/stream/sealer.h"

namespace ringtail::queue::stream {

class Retention {
 public:
  Retention() = default;
  explicit Retention(const cluster::metadata::QueueOptions& options);

  // `most` is the node's limit. Segments are small enough for a size limit to be met closely.
  std::uint64_t segment_bytes(std::uint64_t most) const;
  // Trims the log up to `limit` at most, and ends a segment whose messages are getting old.
  // It may start a read of the log, and continues in the turn that follows that read.
  void apply(ChunkLog& log, Sealer& sealer, std::uint64_t limit, std::uint64_t now_ms);
  // When apply() has more to do though nothing is published; 0: never.
  std::uint64_t due_ms() const { return due_ms_; }
  // The last apply() would have trimmed beyond its limit.
  bool is_held_back() const { return is_held_back_; }

 private:
  bool is_surplus(ChunkLog& log, const LogState& state, std::uint64_t position);

  std::optional<std::uint64_t> max_bytes_;
  std::uint64_t max_age_ms_ = 0;
  std::uint64_t segment_bytes_ = 0;
  std::uint64_t due_ms_ = 0;
  bool is_held_back_ = false;
  // The segment whose checkpoint was read last, and the counted bytes before it.
  std::uint64_t measured_position_ = 0;
  std::uint64_t measured_bytes_ = 0;
};

}  // namespace ringtail::queue::stream
