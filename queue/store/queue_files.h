// The files of one queue's directory. What is asked for runs in its order, one thing at a time;
// reads run beside it. Files that are not in use are closed.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/disk_calls.h"
#include "broker/runtime/env.h"
#include "broker/runtime/status.h"
#include "queue/store/byte_buffer.h"
#include "queue/store/index_format.h"
#include "queue/store/slots.h"

namespace ringtail::queue::store {

// The lane for work on a queue's directory, under any of its names. `directory` outlives it.
runtime::DiskLane directory_lane(const std::string& directory);

std::string segment_file_name(std::uint64_t number);
// The path of the identity among a directory's files. It gets its final name at the first sync,
// which may come after many segments.
std::string identity_file(const std::string& directory, const std::vector<std::string>& names);
// The qid that a directory's files have, if it holds more than a readable identity. Blocks.
std::optional<runtime::Qid> replica_in(runtime::Disk& disk, const std::string& directory);
// Moves it into `set_aside`, under its name and `suffix`, and logs the reason. Blocks.
void set_unknown_directory_aside(runtime::Disk& disk, const std::string& directory,
                                 const std::string& set_aside, std::uint64_t suffix,
                                 std::string_view why);

// Lives in its queue's store, on its shard. A full disk and a want of descriptors are waited for.
// After any other failure everything that is asked for fails with it. A callback may run inside the
// call, but not after the end of the object.
class QueueFiles {
 public:
  using Done = std::function<void(const runtime::Status&)>;
  using ReadDone = std::function<void(const runtime::Status&, std::vector<std::uint8_t>& bytes)>;

  // `durable`: sync() means it; else it does nothing. Work waits for one of `slots`.
  // `set_aside` outlives the object.
  QueueFiles(runtime::Env& env, runtime::DiskCalls& calls, Slots& slots, std::string directory,
             const std::string& set_aside, QueueIdentity identity, bool durable);
  ~QueueFiles();
  QueueFiles(const QueueFiles&) = delete;
  QueueFiles& operator=(const QueueFiles&) = delete;

  const std::string& directory() const { return directory_; }
  const QueueIdentity& identity() const { return identity_; }
  // The directory has another name from here on.
  void move_to(std::string directory) { directory_ = std::move(directory); }
  // What was found there has another number. Before anything is written.
  void set_qid(runtime::Qid qid) { identity_.qid = qid; }
  std::string segment_path(std::uint64_t number) const;
  std::string index_path() const { return directory_ + "/index"; }
  std::string identity_path() const { return directory_ + "/queue"; }

  // Writes at `offset` of a segment, which is made for offset 0.
  void write_segment(std::uint64_t number, std::uint64_t offset, ByteBuffer bytes, Done done);
  // Makes a whole segment. If there is no space or descriptor, it removes the file and passes that
  // status on, without waiting and without failing later work.
  void try_segment(std::uint64_t number, ByteBuffer bytes, Done done);
  // All that was written is on stable storage, and so are the files' names.
  void sync(Done done);
  // Adds to the index, on stable storage. A `whole` one takes the place of the file.
  void write_index(ByteBuffer bytes, bool whole, Done done);
  std::uint64_t index_size() const { return index_size_; }
  void restore_index_size(std::uint64_t size) { index_size_ = size; }
  // Whether read_segment() waits for a descriptor (it does), or fails.
  void set_patient(bool yes) { patient_ = yes; }
  // Up to `size` bytes; short at the end of the file.
  void read_segment(std::uint64_t number, std::uint64_t offset, std::size_t size, ReadDone done);
  // Makes the journal file `from` the body file of a segment that is yet to be written. `done`
  // never runs inside the call. A failure affects nothing else.
  void link_bodies(std::uint64_t number, std::string from, Done done);
  // Like read_segment(), from the segment's body file.
  void read_bodies(std::uint64_t number, std::uint64_t offset, std::size_t size, ReadDone done) {
    read_segment(number | kBodyFileKey, offset, size, std::move(done));
  }
  // The next read_bodies() opens the file by its name.
  void close_bodies(std::uint64_t number) { segments_.erase(number | kBodyFileKey); }
  struct Listing {
    // No directory, or nothing in it but the queue's name: most queues of most nodes.
    bool holds_nothing = false;
    std::vector<std::uint64_t> body_files;  // the numbers of their segments
  };
  // Blocks.
  Listing list() const;
  // All of a small file of the directory ("queue", "index"); relied on: it is on stable storage
  // then.
  void read_small(const std::string& name, bool relied_on, ReadDone done);
  // Writes one anew, so that it is there as a whole or not at all; `done` when it is on stable
  // storage.
  void write_small(const std::string& name, ByteBuffer bytes, Done done);
  void remove_small(const std::string& name);
  // Other work on the directory, off the loop and in order with all of the above that has begun.
  void offload(runtime::DiskCalls::Work work, Done done = nullptr);
  void open(const std::string& path, runtime::OpenMode mode, const runtime::Alive& asker,
            runtime::DiskCalls::Opened done);
  // With its body file, if any. Behind everything asked for before.
  void remove_segment(std::uint64_t number);
  // It was found there with an index, and is this queue's.
  void directory_exists() { directory_made_ = parent_synced_ = true; }
  bool idle() const { return waiting_.empty() && !running_ && reads_ == 0; }
  // Closes what is open, when all is done.
  void close_when_idle() { close_wanted_ = true; }

 private:
  // Added to a segment's number, it stands for that segment's body file.
  static constexpr std::uint64_t kBodyFileKey = std::uint64_t{1} << 63;

  void enqueue(std::function<void()> start);
  bool acquire_slot();
  void slot_granted();
  void run_next();
  void run_next_in(std::uint64_t delay_ms);
  void close_synced();
  void finished();
  void ready_directory(const Done& then);
  void write_synced(const runtime::FileRef& file, const runtime::Bytes& bytes, std::uint64_t offset,
                    const Done& then);
  // Replaces a file of that name.
  void create(const std::string& path, runtime::DiskCalls::Opened done);
  void segment_file(std::uint64_t number, bool make, const runtime::DiskCalls::Opened& then);
  void start_write(std::uint64_t number, std::uint64_t offset, const runtime::Bytes& bytes,
                   bool waits, const Done& done);
  void start_link(std::uint64_t number, const std::string& from, const Done& done);
  void sync_next(std::vector<runtime::FileRef> files, const Done& done);
  void start_sync(const Done& done);
  void sync_failed(const runtime::Status& status, const Done& done);
  void sync_files(const Done& done);
  void sync_names(const Done& then);
  void start_index(const runtime::Bytes& bytes, bool whole, const Done& done);
  void end_index(const runtime::Bytes& bytes, bool whole, const runtime::Status& result,
                 const Done& done);
  void index_written(const runtime::Bytes& bytes, bool whole, const runtime::Status& status,
                     const Done& done);
  void read_from(const runtime::FileRef& file, std::uint64_t offset, std::size_t size,
                 const ReadDone& done);
  void end_read(const runtime::Status& status, std::vector<std::uint8_t> bytes,
                const ReadDone& done);
  void read_again(std::uint64_t number, std::uint64_t offset, std::size_t size,
                  const ReadDone& done);
  void retry(std::function<void()> start, const runtime::Status& why);

  runtime::Env& env_;
  runtime::DiskCalls& calls_;
  Slots& slots_;
  std::string directory_;
  const std::string& set_aside_;
  QueueIdentity identity_;
  const bool durable_;
  bool directory_made_ = false;
  bool names_changed_ = false;
  bool parent_synced_ = false;
  bool identity_written_ = false;  // and synced, but without its name
  std::map<std::uint64_t, runtime::FileRef> segments_;
  std::map<std::uint64_t, bool> unsynced_;
  runtime::FileRef index_;
  std::uint64_t index_size_ = 0;
  std::list<std::function<void()>> waiting_;
  bool running_ = false;
  int reads_ = 0;
  std::uint32_t segments_removed_ = 0;
  bool close_wanted_ = false;
  bool patient_ = true;
  bool full_ = false;  // the disk: what is first is tried again, by the timer
  std::unique_ptr<runtime::Timer> retry_timer_;
  std::optional<Slots::Request> slot_;  // while there is work
  runtime::Status failure_;
  const runtime::Alive alive_;
};

}  // namespace ringtail::queue::store
