// The journal of a shard: takes every persistent change of all its queues in sequence and brings
// them to the disk together. What came while one write was under way goes with the next: the more
// load, the larger the batch. Most messages are consumed before their file is given up, and never
// reach their queue's segments.
//
// Files are used in a ring: a queue that still needs what an old file says is told to leave it
// (writing to its segments, or here once more); a file that nobody needs is written anew.
#pragma once

#include <array>
#include <boost/intrusive/list.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/runtime/histogram.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/status.h"
#include "queue/store/journal/journal_format.h"
#include "queue/store/journal/journal_pace.h"

namespace ringtail::queue::store {

// Octets of batches appended since the node began: a change is kept when kept() has reached what
// its append returned.
using JournalPosition = std::uint64_t;
// Of a journal's files; grows.
using JournalFileNumber = std::uint64_t;

class Journal;
class JournalFiles;

// A queue, for the journal. Called on the shard's thread, never inside a call to the journal.
class JournalUser {
 public:
  JournalUser() = default;
  JournalUser(const JournalUser&) = delete;
  JournalUser& operator=(const JournalUser&) = delete;

  // After await(): more is kept. True: it waits for more still.
  virtual bool journal_kept(JournalPosition kept) noexcept = 0;
  // The journal has failed for good: nothing that was not kept ever will be. Once, to every user
  // that waits, has something in a file, or appends later.
  virtual void journal_failed(const runtime::Status& why) noexcept = 0;
  // What this user appended up to the end of file `last` has to be safe elsewhere, soon; then
  // Journal::left(). Told once until then.
  virtual void leave_journal(JournalFileNumber last) noexcept = 0;

 protected:
  ~JournalUser() = default;  // leaves the journal's lists

 private:
  friend class Journal;
  friend class JournalFiles;
  using Hook = boost::intrusive::list_member_hook<
      boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;

  Hook waiting_;
  Hook needing_;                         // on the list of the oldest file it needs
  JournalFileNumber oldest_needed_ = 0;  // 0: none
  JournalFileNumber newest_ = 0;         // that it appended to
  bool leaves_ = false;                  // it was told to
  bool told_of_failure_ = false;
};

// How long a write takes, in microseconds.
inline constexpr std::array<std::uint64_t, 12> kWriteTimes = {
    100, 250, 500, 1'000, 2'500, 5'000, 10'000, 25'000, 50'000, 100'000, 250'000, 1'000'000};

// For listings and tests; totals since the node began.
struct JournalStatistics {
  std::uint64_t octets = 0;   // of batches, their headers included
  std::uint64_t batches = 0;  // so many writes, each synced
  runtime::Histogram<kWriteTimes> write_times;
  std::uint64_t files = 0;  // in use now
};

struct JournalOptions {
  // A file is left behind when it has file_size octets and file_messages messages, or
  // file_size_max: a start reads the files in use, which costs by the message more than by the
  // octet, and large messages that wait for a short while should not be written twice.
  std::uint64_t file_size = 5 * 1024 * 1024;  // that much room is made when a file begins
  std::uint64_t file_size_max = 16 * 1024 * 1024;
  std::uint64_t file_messages = 40 * 1024;
  std::size_t files = 2;  // with more than so many in use the oldest is given up
  // Giving up a file costs each user a write and a sync, whatever it has in it. With many users
  // more files are kept, up to this number, so that each user has about `user_bytes` in them.
  std::size_t files_max = 0;
  std::uint64_t user_bytes = 128 * 1024;
  // So many users or more are told to leave one after the other as the journal grows. All at once
  // they would write a burst that holds up the journal's own syncs.
  std::size_t staggered_users = 16;
  // The room that a file gets, if that is less than file_size, until the journal is first written.
  std::uint64_t unused_file_size = UINT64_MAX;
  std::size_t leaving_users = 1024;  // at a time: each has a few files open meanwhile
  // From the beginning of one awaited write to the next, at least. Where the disk stands still
  // again and again the journal rests by itself (journal_pace.h).
  std::uint64_t sync_interval_ms = 0;
};

// A large body in a journal file. The pointers are valid until the journal is next called.
struct JournaledBody {
  JournalFileNumber number = 0;
  FileBodies* file = nullptr;
  FileBodies::Body* body = nullptr;
  const FormerJournalFile* former = nullptr;  // if set, `number` is 0
};

// One per shard, on its thread; outlives the queues.
class Journal : private runtime::TurnTask {
 public:
  Journal(runtime::Shard& shard, std::string directory, JournalOptions options = {});
  ~Journal();
  Journal(const Journal&) = delete;
  Journal& operator=(const Journal&) = delete;

  // Begins a new file behind `last`, the highest number that the directory holds for this shard
  // (0: none); it leaves one number out, so that the reader knows where a life of the node ended.
  // `done` later, once: appended changes may leave for the disk, or why they never will. Appending
  // is allowed before.
  void open(JournalFileNumber last, std::function<void(const runtime::Status&)> done);
  // Writes what was appended; `done`, perhaps at once, when it is kept (or has failed) and no
  // request is under way. A full disk is waited for no longer: what it did not take has failed.
  void close(std::function<void()> done);

  // --- appending: never fails here (see journal_failed) ---
  // Nor ever inside calls the users. A publish record: begin, add() at least once, end. Nothing
  // else in between.
  void begin_publish(JournalUser& user, Qid qid);
  void add(Position position, const Message& message, std::uint64_t expires_at_ms, bool delivered) {
    ++file_messages_;
    batch_.add(position, message, expires_at_ms, delivered);
  }
  JournalPosition end_publish();
  // The same for messages that are dead letters of `source`: the disk has both or neither.
  JournalPosition end_publish(Qid qid, Qid source, std::uint64_t up_to);
  JournalPosition remove(JournalUser& user, Qid qid, std::span<const PositionRange> ranges);
  JournalPosition delivered(JournalUser& user, Qid qid, Position up_to);
  JournalPosition deleted(Qid qid);
  JournalPosition outbox(JournalUser& user, Qid qid, const OutboxRun& run);
  JournalPosition source(JournalUser& user, Qid qid, Qid source, std::uint64_t up_to);
  // `carried`: it is repeated from a file that is being given up.
  JournalPosition side_row(JournalUser& user, Qid qid, const SideRow& row, bool carried);
  // The records that are appended during its life are in one batch, so a disk has all or none.
  class Atomic {
   public:
    explicit Atomic(Journal* journal) : journal_(journal) {
      if (journal_ != nullptr) ++journal_->atomic_depth_;
    }
    Atomic(const Atomic&) = delete;
    Atomic& operator=(const Atomic&) = delete;
    ~Atomic() {
      if (journal_ != nullptr && --journal_->atomic_depth_ == 0) journal_->finish_full_batch();
    }

   private:
    Journal* const journal_;  // null: nothing is kept on a disk
  };
  // The cluster has reached kTaggedRowsLevel.
  void use_tagged_rows() { tags_rows_ = true; }

  // From here on it writes version 3, in which a start can tell what is missing.
  void use_checkpoints();
  bool uses_checkpoints() const { return checkpointed_; }
  // Raises the queue's checkpoint, which every later file repeats until deleted().
  JournalPosition checkpoint(Qid qid, const Checkpoint& checkpoint);
  // Records outside the journal how far it is kept, so that a lost end is noticed.
  void mark_end(std::function<void(const runtime::Status&)> done);
  JournalPosition appended() const { return appended_; }
  JournalPosition kept() const { return kept_; }
  // Calls the user's journal_kept() after each batch until that returns false.
  void await(JournalUser& user);
  // Has it fail at the end of the turn, so that its files stay as they are for the next start.
  void abandon(const runtime::Status& why);
  void on_failure(std::function<void(const runtime::Status&)> tell) {
    on_failure_ = std::move(tell);
  }
  const runtime::Status& failure() const { return failure_; }

  // --- giving up files ---
  // The file that the next change goes to. Before open() the numbers count from 1 and grow with it.
  JournalFileNumber current_file() const;
  // While held no file is given up: a change that is removed by what it says may stand in the
  // journals of a former start, and must go first. Holds are counted.
  void hold_files(bool held);
  // What the user appended to files before `needed` is safe elsewhere, on stable storage. Not above
  // current_file().
  void left(JournalUser& user, JournalFileNumber needed);
  // The user ends, and nothing that it appended is needed any more (its queue was deleted). One
  // whose queue goes on with the next start ends after close().
  void forget(JournalUser& user);

  // The disk has this much room for this shard before the alarm. The journal keeps its files to
  // about a quarter of that and of what they take now, and gives up larger ones even if it is idle.
  // Returns the size at which files now end.
  std::uint64_t set_headroom(std::uint64_t bytes);

  // --- shared bodies ---
  // From here on each file has a large body once. `left` is told the FileBodies::id() and size of
  // each linked file that is given up.
  void share_bodies(std::function<void(std::uint64_t file, std::uint64_t bytes)> left);
  // The files that this shard has read at the start. find_body() prefers them until they are gone.
  void share_former_files(std::vector<FormerJournalFile> files);
  bool shares_bodies() const { return shares_bodies_ && failure_.ok(); }
  // The message's large body. Of several files that have it, the one with the id `preferred` is
  // chosen, or else the oldest to which the queue has published, or else the oldest.
  std::optional<JournaledBody> find_body(Qid qid, const Message& message, std::uint64_t preferred);
  // By FileBodies::id(). Null: that file can no longer be linked. Valid as a JournaledBody is.
  FileBodies* bodies_of(std::uint64_t file);

  JournalStatistics statistics() const;

 private:
  using WaitingUsers = boost::intrusive::list<
      JournalUser,
      boost::intrusive::member_hook<JournalUser, JournalUser::Hook, &JournalUser::waiting_>,
      boost::intrusive::constant_time_size<false>>;
  // A finished batch that is not kept yet.
  struct Batch {
    BatchWriter writer;
    std::span<const std::uint8_t> content;  // up to the writer's more_pieces()
    JournalFileNumber file = 0;
    std::uint64_t offset = 0;
    JournalPosition end = 0;
  };

  void turn_end() noexcept override;
  void appends(JournalUser& user);
  JournalPosition record_appended();
  bool is_full_at(std::uint64_t offset) const;
  void begin_batch();
  void finish_batch();
  void finish_full_batch();
  std::uint64_t backpressure_ms() const;
  bool batch_rests();
  void note_rest();
  void rest_ends();
  void write_next();
  void write_done(const runtime::Status& status);
  bool waits_for_room(const runtime::Status& status);
  void batch_kept();
  void tell_kept();
  void file_ready();
  void file_failed(const runtime::Status& why);
  void fail(const runtime::Status& why);
  void tell_failed();
  void release_files();
  void give_up_files();
  void replace_large_files();
  void end_if_idle();

  runtime::Shard& shard_;
  const std::string directory_;
  const JournalOptions configured_;
  JournalOptions options_;  // with smaller files while the disk is short of space
  std::unique_ptr<JournalFiles> files_;
  std::function<void(const runtime::Status&)> opened_;
  std::function<void()> closed_;
  std::function<void(const runtime::Status&)> on_failure_;
  bool opening_ = false;
  bool open_ = false;
  bool ended_ = false;

  // The batch that grows. It has a place already, at offset_ of the current file, because its sums
  // and its references depend on it.
  BatchWriter batch_;
  std::uint64_t index_ = 0;
  std::uint64_t offset_ = 0;
  std::uint64_t file_messages_ = 0;  // added since the current file began
  // Of side rows carried into the current file. If they counted towards its size, many of them
  // would fill each next file, and an idle journal would never stop writing.
  std::uint64_t file_carried_bytes_ = 0;
  JournalPosition begun_ = 0;  // what was appended before it
  JournalPosition appended_ = 0;
  JournalPosition kept_ = 0;
  // Oldest first. The first is being written (writing_) or waits for its file or for room.
  std::deque<Batch> finished_;
  std::vector<BatchWriter> idle_;  // for their memory
  runtime::DiskRequest write_;
  bool writing_ = false;
  bool full_ = false;
  bool retries_ = false;  // later, by the timer
  std::unique_ptr<runtime::Timer> write_later_;
  std::uint64_t wrote_at_ms_ = 0;
  std::uint64_t wrote_at_ns_ = 0;
  std::uint64_t wrote_bytes_ = 0;
  std::uint64_t asked_at_ms_ = 0;  // first, to write the batch that grows; 0: not yet
  JournalPace pace_;
  std::uint64_t publishes_ = 0;  // publish records
  // Of the batch that grows, while it rests for the pace.
  struct Rest {
    std::uint64_t publishes = 0;  // as many there were when it was looked at; 0: it does not rest
    std::uint64_t first_ns = 0;
    std::uint64_t last_ns = 0;  // that one came
  };
  Rest rest_;
  std::unique_ptr<runtime::Timer> give_up_;
  WaitingUsers waiting_;
  WaitingUsers told_;  // those still to be told of the batch that was kept last
  runtime::Status failure_;
  runtime::Status file_failure_;  // it failed while a write was under way
  JournalStatistics statistics_;

  // Files up to this number end with their next batch, so that the large ones can be given up.
  JournalFileNumber short_up_to_ = 0;

  bool checkpointed_ = false;
  bool tags_rows_ = false;
  bool shares_bodies_ = false;
  int atomic_depth_ = 0;
  Checkpoints checkpoints_;
  std::uint64_t previous_end_ = 0;  // of the file before the current one; 0: there is none
};

}  // namespace ringtail::queue::store
