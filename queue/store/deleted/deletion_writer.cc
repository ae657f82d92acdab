#include "queue/store/deleted/deletion_writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/store/deleted/deleted_queues.h"
#include "queue/store/deleted/kept_segment.h"
#include "queue/store/queue_files.h"
#include "queue/store/segment_format.h"
#include "queue/store/store_shard.h"

namespace ringtail::queue::store {

using runtime::Code;
using runtime::Disk;
using runtime::Status;

namespace {

constexpr runtime::DiskLane kDeletionLane{"deletions"};
// The directory and the three small files of an entry.
constexpr std::uint64_t kDeletionOverheadBytes = 16 * 1024;
// The journal cannot reuse its files while it is held, and a start reads all of them into memory.
constexpr std::uint64_t kHeldJournalBytesMax = 64 * 1024 * 1024;
// For a shortage of file descriptors to pass.
constexpr std::uint64_t kDeletionRetryMs = 500;
constexpr unsigned kDeletionRetriesMax = 120;

// The blocking part of writing one entry, on the lane's thread. It can be repeated after a failure.
struct EntryFiles {
  DeletionRecord record;
  runtime::LaneState<DeletedContents> contents;
  std::string root;
  std::string target;
  std::uint64_t salt = 0;
  std::uint64_t segment_bytes = 0;
  std::uint64_t free_bytes_min = 0;

  Status write(Disk& disk) const {
    const std::string& directory = contents->directory;
    RT_TRY(disk.make_directory(directory));
    const auto free = disk.free_bytes(directory);
    if (free.ok() && free.value() < free_bytes_min) {
      return {Code::kNoSpace, "free disk space is too close to disk_free_limit"};
    }
    // The deleted queue may still have writes under way to these.
    (void)disk.remove(directory + "/queue.new");
    (void)disk.remove(directory + "/index.new");
    ByteBuffer identity;
    put_identity(identity, {contents->stored, record.vhost, record.name});
    RT_TRY(put(disk, "queue", identity));
    RT_TRY(write_segments(disk, contents->unwritten, segment_bytes));
    RT_TRY(copy_bodies_out(disk));
    RT_TRY(write_index(disk));
    RT_TRY(remove_unused(disk));
    ByteBuffer description;
    put_deletion(description, record);
    RT_TRY(put(disk, kDeletionFile, description));
    RT_TRY(disk.make_directory(root));
    RT_TRY(disk.sync_directory(root.substr(0, root.rfind('/'))));
    RT_TRY(disk.rename(directory, target));
    Status synced = disk.sync_directory(root);
    if (!synced.ok() && !disk.rename(target, directory).ok()) (void)disk.remove_tree(target);
    return synced;
  }

  Status put(Disk& disk, const std::string& name, const ByteBuffer& bytes) const {
    return disk.replace(contents->directory + "/" + name, runtime::as_text(bytes.span()));
  }

  // Each is replaced by one segment, so that a failure leaves no message in two of them.
  Status copy_bodies_out(Disk& disk) const {
    for (auto& numbers = contents->to_unshare; !numbers.empty(); numbers.pop_back()) {
      std::vector<StoredMessage> messages;
      RT_TRY(read_kept_segment(disk, contents->directory + "/" + segment_file_name(numbers.back()),
                               contents->index.segments.at(numbers.back()), 0, messages));
      // A damaged one stays as it is, for salvage.
      if (messages.size() < contents->index.segments.at(numbers.back()).live) continue;
      RT_TRY(write_segments(disk, messages, UINT64_MAX));
      contents->index.segments.erase(numbers.back());
    }
    return {};
  }

  Status write_segments(Disk& disk, std::vector<StoredMessage>& messages,
                        std::uint64_t bytes_each) const {
    std::sort(messages.begin(), messages.end(),
              [](const auto& left, const auto& right) { return left.position < right.position; });
    while (!messages.empty()) {
      auto at = messages.begin();
      SegmentState segment{.number = contents->index.next_segment++,
                           .lane = lane_of(at->position),
                           .first = number_of(at->position)};
      ByteBuffer out;
      put_segment_header(out, {contents->stored, segment.lane, segment.number, salt});
      do {
        put_segment_record(out, salt, at->position, *at->message, at->expires_at_ms, at->delivered);
        segment.last = number_of(at->position);
        ++segment.live;
        segment.live_bytes += at->message->body_size();
        if (at->expires_at_ms != kNoExpiration) ++segment.expiring;
        ++at;
      } while (at != messages.end() && lane_of(at->position) == segment.lane &&
               out.size() < bytes_each);
      segment.bytes = out.size();
      RT_TRY(put(disk, segment_file_name(segment.number), out));
      contents->index.segments[segment.number] = segment;
      messages.erase(messages.begin(), at);
    }
    return {};
  }

  Status write_index(Disk& disk) const {
    std::vector<const SegmentState*> segments;
    segments.reserve(contents->index.segments.size());
    for (const auto& [number, segment] : contents->index.segments) segments.push_back(&segment);
    ByteBuffer out;
    put_index_header(out, {contents->stored, salt});
    put_index_commit(out, salt, segments, {}, contents->index);
    return put(disk, "index", out);
  }

  Status remove_unused(Disk& disk) const {
    std::set<std::string> used{"queue", "index"};
    for (const auto& [number, segment] : contents->index.segments) {
      used.insert(segment_file_name(number));
      if (segment.body_file != 0) used.insert(body_file_of(segment_file_name(number)));
    }
    const auto names = disk.list(contents->directory);
    RT_TRY(names.status());
    for (const std::string& name : names.value()) {
      if (!used.contains(name)) RT_TRY(disk.remove(contents->directory + "/" + name));
    }
    return {};
  }
};

}  // namespace

std::string DeletionWriter::staging_directory(const DeletionRecord& record) const {
  return fmt::format("{}{}{}", stores_.directory_of(record.vhost, record.name, true),
                     kDeletingInfix, record.qid.value);
}

bool DeletionWriter::keep(DeletionRecord record, DeletedContents contents) {
  std::uint64_t memory_bytes = 0;
  for (const StoredMessage& one : contents.unwritten) {
    ++record.messages;
    record.message_bytes += one.message->body_size();
    memory_bytes += segment_record_size_max(*one.message);
  }
  record.disk_bytes = kDeletionOverheadBytes + memory_bytes;
  for (const auto& [number, segment] : contents.index.segments) {
    record.messages += segment.live;
    record.message_bytes += segment.live_bytes;
    record.disk_bytes += segment.bytes;
    if (segment.body_file == 0) continue;
    // A kept queue takes no part in reclaiming body files, so it gives up the sparse ones now.
    const std::uint64_t file_bytes = contents.body_file_bytes[number];
    const bool is_sparse = 2 * segment.live_bytes < file_bytes;
    if (is_sparse) contents.to_unshare.push_back(number);
    record.disk_bytes += is_sparse ? segment.live_bytes : std::max(file_bytes, segment.live_bytes);
  }
  if (record.messages == 0) return false;
  if (const std::string why = exceeded_limit(record, memory_bytes); !why.empty()) {
    not_kept(record, why);
    return false;
  }
  limit_journal_growth();
  if (holding_++ == 0) {
    held_at_ = stores_.journal().appended();
    stores_.journal().hold_files(true);
  }
  memory_bytes_ += memory_bytes;
  const runtime::Qid stored = contents.stored;
  pending_.push_back({std::move(record), stored,
                      runtime::make_lane_state<DeletedContents>(std::move(contents)),
                      memory_bytes});
  stage(pending_.back());
  return true;
}

// Empty: none.
std::string DeletionWriter::exceeded_limit(const DeletionRecord& record,
                                           std::uint64_t memory_bytes) const {
  const StoreOptions& options = stores_.options();
  if (record.disk_bytes > options.deleted.max_bytes) {
    return fmt::format("they need {} bytes, and deleted_queues.max_size is {}", record.disk_bytes,
                       options.deleted.max_bytes);
  }
  // One large queue is always accepted: its messages were in memory before.
  const bool backlog = pending_.size() >= options.deleted.max_count ||
                       (memory_bytes_ > 2 * options.memory_budget_bytes && memory_bytes > 0);
  return backlog ? "too many deleted queues are waiting to be written" : "";
}

void DeletionWriter::not_kept(const DeletionRecord& record, std::string_view why) {
  ++not_kept_;
  runtime::log(runtime::LogLevel::kWarning, "storage",
               "the messages of deleted queue '{}' in vhost '{}' are not kept: {}", record.name,
               record.vhost, why);
}

// At once, and on the directory's own lane, because the queue may be declared again.
void DeletionWriter::stage(Pending& pending) {
  const std::string to = staging_directory(pending.record);
  const std::string from = std::exchange(pending.contents->directory, to);
  stores_.calls().run(
      stores_.shard().env().disk(), directory_lane(from), alive_,
      [from, to](Disk& disk) { return from == to ? Status() : disk.rename(from, to); },
      [this, entry = &pending](const Status& moved) {
        // A queue without segments needs no directory.
        if (!entry->contents->index.segments.empty()) entry->failure = moved;
        entry->staged = true;
        if (entry == &pending_.front()) sync_next();
      });
}

void DeletionWriter::sync_next() {
  const Pending& first = pending_.front();
  if (!first.failure.ok()) return finish(Status(first.failure));
  DeletedContents& contents = *first.contents;
  if (contents.unsynced.empty()) return write();
  const std::string path = contents.directory + "/" + segment_file_name(contents.unsynced.back());
  const auto synced = [this](const Status& status, runtime::DiskCall&) {
    status.ok() ? sync_next() : finish(status);
  };
  stores_.calls().open(stores_.shard().env().disk(), kDeletionLane, alive_, path,
                       runtime::OpenMode::kReadWrite,
                       [this, synced](const Status& opened, const runtime::FileRef& file) {
                         if (!opened.ok()) return retry_or_finish(opened);
                         pending_.front().contents->unsynced.pop_back();
                         file->sync(stores_.calls().make(file, alive_, synced).request);
                       });
}

void DeletionWriter::write() {
  const Pending& first = pending_.front();
  runtime::Env& env = stores_.shard().env();
  std::uint64_t new_bytes = first.memory_bytes;
  for (const std::uint64_t number : first.contents->to_unshare) {
    new_bytes += first.contents->index.segments.at(number).live_bytes;
  }
  EntryFiles files{first.record,
                   first.contents,
                   stores_.deleted(),
                   stores_.deleted() + "/" + entry_name(first.record),
                   env.rng().next() | 1,
                   stores_.options().segment_bytes,
                   free_bytes_wanted(stores_.options().deleted.disk_free_limit) + new_bytes};
  stores_.calls().run(
      env.disk(), kDeletionLane, alive_,
      [files = std::move(files)](Disk& disk) { return files.write(disk); },
      [this](const Status& status) { retry_or_finish(status); });
}

void DeletionWriter::retry_or_finish(const Status& status) {
  if (status.code() != Code::kUnavailable || ++pending_.front().retries > kDeletionRetriesMax) {
    return finish(status);
  }
  if (retry_timer_ == nullptr) {
    retry_timer_ = stores_.shard().env().timers().make([this] {
      if (!stores_.closing()) sync_next();
    });
  }
  retry_timer_->start(kDeletionRetryMs);
}

void DeletionWriter::finish(const Status& status) {
  Pending& first = pending_.front();
  release_journal(first);
  if (status.ok()) {
    runtime::log(runtime::LogLevel::kInfo, "storage",
                 "queue '{}' in vhost '{}' was deleted (cause: {}) with {} persistent messages; "
                 "restore_deleted_queue brings them back",
                 first.record.name, first.record.vhost, cause_name(first.record.cause),
                 first.record.messages);
    DeletedQueues::announce(stores_.shard(), first.record);
  } else {
    not_kept(first.record, status.text());
    stores_.remove_directory(first.contents->directory);
  }
  memory_bytes_ -= first.memory_bytes;
  pending_.pop_front();
  limit_journal_growth();
  if (pending_.empty() || !pending_.front().staged) return;
  // Through the lane, so that a long run of failures does not recurse.
  stores_.calls().run(
      stores_.shard().env().disk(), kDeletionLane, alive_, [](Disk&) { return Status(); },
      [this](const Status&) { sync_next(); });
}

void DeletionWriter::release_journal(Pending& pending) {
  if (!std::exchange(pending.holds_journal, false)) return;
  stores_.journal().deleted(pending.stored);
  if (--holding_ == 0) stores_.journal().hold_files(false);
}

// The waiting entries are still written, but a crash would now lose them.
void DeletionWriter::limit_journal_growth() {
  if (holding_ == 0 || stores_.journal().appended() - held_at_ <= kHeldJournalBytesMax) return;
  for (Pending& pending : pending_) release_journal(pending);
}

}  // namespace ringtail::queue::store
