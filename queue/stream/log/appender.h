// Writes a log's new records to its segments and syncs them, one batch at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "broker/runtime/fifo.h"
#include "queue/stream/log/log_shard.h"

namespace ringtail::queue::stream {

// Owned by its ChunkLog. A full disk and a lack of descriptors are waited for.
class Appender {
 public:
  // Whole records of one segment.
  struct Piece {
    std::uint64_t position = 0;
    runtime::Bytes records = {};
    Landmark segment = {};
    // As of its end: the positions of the last checkpoint, and of the log's beginning.
    std::uint64_t checkpoint = 0;
    std::uint64_t first = 0;
  };

  // The disk has the log from `first` to `synced`, and `marked` in its mark file. `on_progress`
  // runs when more is synced, when it has become idle and when it has failed.
  Appender(LogShard& shard, const Directory& directory, std::uint64_t first, const Mark& synced,
           const Mark& marked, std::function<void()> on_progress);
  ~Appender();
  Appender(const Appender&) = delete;
  Appender& operator=(const Appender&) = delete;

  void add(Piece piece) { pending_.push_back(std::move(piece)); }
  // Starts a write unless one is under way.
  void flush();
  // Unless the mark is up to date.
  void write_mark();
  // The records from that position on that are not synced yet, or a part of them.
  runtime::Bytes find(std::uint64_t position) const;

  std::uint64_t pending_bytes() const {
    return pending_.empty() ? 0
                            : pending_.back().position + pending_.back().records.size() -
                                  pending_.front().position;
  }
  std::uint64_t synced() const { return synced_.synced; }
  // The beginning of the log, as far as the disk knows it.
  std::uint64_t synced_first() const { return synced_first_; }
  const runtime::Status& failure() const { return failure_; }
  // It has written everything, or cannot go on for now.
  bool is_idle() const { return !busy_ && (pending_.empty() || waits_ || !failure_.ok()); }
  bool lacks_room() const { return lacks_room_; }

 private:
  void open_segment();
  void write();
  void written(const runtime::Status& status, std::size_t pieces);
  void give_up(const runtime::Status& status);
  void look_again_in(std::uint64_t ms);
  void look_again();

  LogShard& shard_;
  const Directory& directory_;
  const std::function<void()> on_progress_;
  runtime::Fifo<Piece> pending_;
  runtime::FileRef file_;
  Landmark file_segment_;
  Mark synced_;
  Mark marked_;
  std::uint64_t synced_first_;
  runtime::Status failure_;
  bool busy_ = false;
  bool writing_ = false;                   // counted in LogShard::writes
  bool waits_ = false;                     // for room or a descriptor
  bool has_warned_ = false;                // of that
  bool lacks_room_ = false;                // its last attempt found the disk full
  bool was_written_ = false;               // since the timer last ran
  std::unique_ptr<runtime::Timer> timer_;  // null: it does not run
  const runtime::Alive alive_;
};

}  // namespace ringtail::queue::stream
