// Which segments a stream no longer keeps, by its size and the age of its messages.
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
  void apply(const ChunkLog& log, Sealer& sealer, std::uint64_t limit, std::uint64_t now_ms);
  // When apply() has more to do though nothing is published; 0: never.
  std::uint64_t due_ms() const { return due_ms_; }
  // The last apply() would have trimmed beyond its limit.
  bool is_held_back() const { return is_held_back_; }

 private:
  std::optional<std::uint64_t> max_bytes_;
  std::uint64_t max_age_ms_ = 0;
  std::uint64_t segment_bytes_ = 0;
  std::uint64_t due_ms_ = 0;
  bool is_held_back_ = false;
};

}  // namespace ringtail::queue::stream
