// What the stores of one shard's queues share: the journal, the directory, the requests under way,
// and how much of a backlog stays in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "broker/runtime/disk_calls.h"
#include "broker/runtime/feature_level.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/text/wall_time.h"
#include "queue/store/bodies/body_files.h"
#include "queue/store/index_format.h"
#include "queue/store/journal/journal.h"
#include "queue/store/memory_budget.h"
#include "queue/store/scrubber.h"
#include "queue/store/slots.h"
#include "queue/store/write_window.h"

namespace ringtail::queue::store {

// What a message costs in memory beside its body, about.
inline constexpr std::uint64_t kMessageOverhead = 160;

// Between a queue's directory name and the number of a retained replica (QueueStore::retain()).
inline constexpr std::string_view kRetainedInfix = ".retained-";

// In the name of a directory that is on its way out.
inline constexpr std::string_view kGoneInfix = ".gone-";

class DeletedQueues;
class DeletionWriter;
class QueueStore;
struct JournaledQueue;

// The node's limits for the messages of deleted queues (docs/operate/messages.md).
struct DeletedQueueOptions {
  std::uint64_t retention_ms = 0;  // 0: nothing is kept
  std::uint64_t max_bytes = 0;
  std::uint64_t max_count = 0;
  std::uint64_t disk_free_limit = 0;
};

// Sizes; a test makes them small.
struct StoreOptions {
  JournalOptions journal = {};
  // The node's memory budget, and what its shards have used of it (null: there is one shard).
  std::uint64_t memory_budget_bytes = 64 * 1024 * 1024;
  NodeMemory* node_memory = nullptr;
  // What stays in memory before the backlog of one queue, at most.
  std::size_t head_bytes_max = 8 * 1024 * 1024;
  std::size_t head_messages_max = 16 * 1024;
  // What one turn takes out of memory, writes to segments and reads from them, about.
  std::size_t paged_out_messages = 8 * 1024;
  std::size_t write_messages = 2 * 1024;
  std::size_t write_bytes = 1024 * 1024;
  // What all queues of a shard have on its way to segments, about.
  std::size_t write_window_bytes = 4 * 1024 * 1024;
  std::size_t load_bytes = 512 * 1024;
  // For each kind of buffer of all replicas of a shard that are being synchronised.
  std::size_t sync_bytes = 8 * 1024 * 1024;
  // Mirrors of a shard that fetch their backlog at the same time.
  std::size_t syncs_at_once = 32;
  // Queues of a shard that work on their files at the same time; each needs up to 4 descriptors.
  std::size_t busy_files_max = SIZE_MAX;
  // What a copy that joins is sent at once.
  std::size_t portion_bytes = 256 * 1024;
  // Publishes wait when so much of a backlog is not written yet.
  std::uint64_t unwritten_messages = 128 * 1024;
  std::uint64_t unwritten_bytes = 32 * 1024 * 1024;
  // A stream repeats its state after so many bytes, which bounds what a start reads of it.
  std::uint64_t stream_checkpoint_bytes = 256 * 1024;
  // A segment is not added to when it has so much.
  std::uint64_t segment_bytes = 16 * 1024 * 1024;
  // A segment that is shorter is left as it is, however little of it is alive.
  std::uint64_t compact_bytes = 1024 * 1024;
  // A link to a journal file costs a new segment. It is made only if it saves about this much.
  std::uint64_t link_bytes = 256 * 1024;
  // What a queue has in a journal file that is given up is written to the journal once more if it
  // is not more than this: a queue with little in it needs no segment.
  std::size_t light_messages = 64;
  std::size_t light_bytes = 64 * 1024;
  // How far ahead deliveries are noted: after a restart so many messages at most are called
  // redelivered that were not. Grows with use from the one to the other.
  std::uint64_t mark_step_min = 256;
  std::uint64_t mark_step_max = 16 * 1024;
  // The pause between two scrubs (0: there are none), and what a shard reads during one.
  std::uint64_t scrub_interval_ms = 0;
  std::uint64_t scrub_bytes_per_s = 8 * 1024 * 1024;
  DeletedQueueOptions deleted = {};
};

// One per shard, on its thread; outlives the queues.
class StoreShard {
 public:
  StoreShard(runtime::Shard& shard, std::string data_dir, StoreOptions options = {});
  ~StoreShard();

  runtime::Shard& shard() { return shard_; }
  const StoreOptions& options() const { return options_; }
  runtime::FeatureLevel feature_level() const { return feature_level_; }
  void set_feature_level(runtime::FeatureLevel level);
  Journal& journal() { return journal_; }
  BodyFiles& body_files() { return body_files_; }
  // See Journal::set_headroom(). Sparse body files are then reclaimed sooner too.
  void set_headroom(std::uint64_t bytes);
  runtime::DiskCalls& calls() { return calls_; }

  // All stores of the shard, whoever owns them, by an id that is never used again.
  const std::map<std::uint64_t, QueueStore*>& stores() const { return stores_; }
  std::uint64_t add_store(QueueStore& store) {
    stores_.emplace(++last_store_, &store);
    return last_store_;
  }
  void remove_store(std::uint64_t id) {
    scrubber_.store_ends(id);
    stores_.erase(id);
  }
  const ScrubStatistics& scrub_statistics() const { return scrubber_.statistics(); }
  void count_scrubbed(std::uint64_t bytes) { scrubber_.count(bytes); }
  // How often damage was found since the node started.
  std::uint64_t damage_found() const { return damage_found_; }
  void count_damage() { ++damage_found_; }
  // Where a queue's files lie. A queue that is not durable has its under paged/, which a start
  // empties.
  std::string directory_of(std::string_view vhost, std::string_view name, bool durable) const;
  const std::string& set_aside() const { return set_aside_; }
  // What copies had that is not of their queue's history (queue/mirror/cut_tails.h).
  std::string cut_tails() const { return data_dir_ + "/cut"; }
  std::string queues() const { return data_dir_ + "/queues"; }
  std::string journals() const { return data_dir_ + "/journal"; }
  std::string paged() const { return data_dir_ + "/paged"; }
  std::string deleted() const { return data_dir_ + "/deleted"; }

  bool keeps_deleted() const { return options_.deleted.retention_ms > 0; }
  void set_disk_free_limit(std::uint64_t bytes) { options_.deleted.disk_free_limit = bytes; }
  DeletionWriter& deletion_writer() { return *deletion_writer_; }
  // Deleted queues of this shard whose messages could not be kept, since the node started.
  std::uint64_t deleted_not_kept() const;
  // On shard 0, once, when the node starts. Blocks.
  void open_deleted_queues();
  // Null before that, and on the other shards.
  DeletedQueues* deleted_queues() { return deleted_queues_.get(); }

  // Milliseconds since 1970 for a time of the shard's clock, and back.
  std::uint64_t wall_of(std::uint64_t monotonic_ms) const { return time_.wall_of(monotonic_ms); }
  std::uint64_t monotonic_of(std::uint64_t wall_ms) const { return time_.monotonic_of(wall_ms); }

  MemoryBudget& memory() { return memory_; }
  Slots& sync_slots() { return sync_slots_; }
  Slots& file_slots() { return file_slots_; }
  WriteWindow& write_window() { return write_window_; }
  // Limits the catch-up data that is being read for that node, or is on its way there.
  WriteWindow& sync_window(runtime::NodeId node);
  // Replicas that are being synchronised, on either side, share a part of the budget.
  void backlog_reader_began() { ++backlog_readers_; }
  void backlog_reader_ended() { --backlog_readers_; }
  // How much of `wanted` bytes one of them may have in a buffer.
  std::size_t sync_share(std::size_t wanted) const;

  // What queues with little in them have written to the journal again, instead of to segments: a
  // part of the journal, or it would be full of that alone. False: no room for `octets` in place of
  // `before`.
  bool take_light(std::size_t before, std::size_t octets);
  void give_light(std::size_t octets) { light_ -= octets; }

  // A replica's QueueActor::usage() may have changed. Call it per batch, not per message.
  void usage_changed(Qid qid) {
    if (on_usage_changed_) on_usage_changed_(qid);
  }
  void on_usage_changed(std::function<void(Qid)> action) { on_usage_changed_ = std::move(action); }

  // One queue of a shard at a time puts its segments together.
  bool begin_compaction() { return !std::exchange(compacting_, true); }
  void end_compaction() { compacting_ = false; }

  // A start: not every queue of the node has yet what it had, so that none delivers or drops
  // anything (a dead letter could reach a queue before its own messages do).
  bool starting() const { return starting_; }
  void set_starting(bool yes) { starting_ = yes; }

  // Makes a queue's directory, for who looks into the data directory: the queue's store does not
  // rely on it. Blocks for some ten microseconds.
  void make_directory(const QueueIdentity& identity, const runtime::Alive& asker,
                      std::function<void()> done);
  // The node stops: nobody begins anything any more.
  bool closing() const { return closing_; }
  // `action` runs when closing begins, and may still start work that close() waits for.
  void on_closing(std::function<void()> action) { on_closing_ = std::move(action); }
  // Writes what is under way and waits for it; nothing may be appended any more.
  void close(std::function<void()> done);
  // Moves a queue's directory to set_aside/, with `rest` as a journal of its own, and then deletes
  // the queue from the journal. No journal file goes meanwhile; if it fails, the journal does.
  void quarantine(const std::string& directory, const QueueIdentity& queue,
                  const JournaledQueue& rest);
  // Whether one of those is under way.
  bool quarantines() const { return quarantines_ > 0; }
  // Removes a directory that a queue has left, a file at a time.
  void remove_directory(const std::string& directory);
  // The same during a start, before anything else has used the directory: the name is free when it
  // returns. Blocks.
  void remove_directory_now(const std::string& directory);
  // Gives a directory another name, which is returned; whoever reads it says when it may go, or the
  // next start removes it.
  std::string set_directory_aside(const std::string& directory);
  // The same for those that a former start of the node had no time for.
  runtime::Status remove_gone();
  // An unused name for a directory that is being removed. A start removes what has such a name.
  std::string name_of_gone(const std::string& directory);

 private:
  void add_trash(std::string directory);
  void remove_some();

  runtime::Shard& shard_;
  const std::string data_dir_;
  const std::string set_aside_ = data_dir_ + "/set_aside";
  StoreOptions options_;
  runtime::WallTime time_;
  runtime::DiskCalls calls_;
  Journal journal_;
  BodyFiles body_files_;
  MemoryBudget memory_;
  Slots sync_slots_;
  Slots file_slots_;
  WriteWindow write_window_;
  std::map<runtime::NodeId, WriteWindow> sync_windows_;
  runtime::FeatureLevel feature_level_ = runtime::kBaseLevel;
  bool starting_ = false;
  std::size_t backlog_readers_ = 0;
  std::size_t light_ = 0;
  bool compacting_ = false;
  bool closing_ = false;
  const runtime::Alive alive_;
  std::function<void()> on_closing_;
  std::function<void(Qid)> on_usage_changed_;
  std::function<void()> closed_;
  std::uint64_t last_trash_ = 0;
  std::list<std::string> trash_;
  std::unique_ptr<runtime::Timer> trash_timer_;
  std::map<std::uint64_t, QueueStore*> stores_;
  std::uint64_t last_store_ = 0;
  std::uint64_t damage_found_ = 0;
  std::size_t quarantines_ = 0;
  Scrubber scrubber_{*this};
  std::unique_ptr<DeletionWriter> deletion_writer_;
  std::unique_ptr<DeletedQueues> deleted_queues_;
};

}  // namespace ringtail::queue::store
