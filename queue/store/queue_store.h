// What one queue keeps on the disk. Three places hold a message, each in its time:
//
//   the journal    every persistent message of a durable queue, until its file is given up;
//   segments       what is still alive then, and the part of a backlog that is not in memory;
//   memory         the head of each lane, what was handed out, and what has just come.
//
// Messages are numbered. Up to written() every message that is alive is in a segment; up to
// covered() the index on the stable storage says so, too. So whatever lies above covered() is found
// in the journal by a restart, and whatever is not above written() may leave memory at any time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/check.h"
#include "broker/runtime/status.h"
#include "cluster/metadata/records.h"
#include "queue/common/entry.h"
#include "queue/common/terms.h"
#include "queue/store/journal/journal.h"
#include "queue/store/journal/journal_reader.h"
#include "queue/store/queue_files.h"
#include "queue/store/replica_store.h"
#include "queue/store/segment_table.h"
#include "queue/store/store_shard.h"

namespace ringtail::queue::store {

// The queue, for its store. Called on the shard's thread, never inside a call to the store unless
// that says so.
class StoreOwner {
 public:
  // Everything in memory with a number above `above`. Those that wait, lane by lane in order until
  // `visit` returns false for that lane; then the others, in no order.
  using Visit = std::function<bool(const Entry&, Terms, Whereabouts)>;
  virtual void visit_above(std::uint64_t above, const Visit& visit) const = 0;
  // The number of the last message that was given one.
  virtual std::uint64_t last_number() const = 0;
  // Dead letters that are on their way to other queues, as QueueStore::outbox() was told of them.
  virtual void visit_outbox(const std::function<void(const OutboxRun&)>&) const {}
  // As QueueStore::side_row() was told of them.
  virtual const SideTables& side_tables() const {
    static const SideTables none;
    return none;
  }
  // Damage can be repaired from another node.
  virtual bool has_other_replicas() const { return false; }
  // More of what was published, or of marks, is on stable storage.
  virtual void store_kept() noexcept = 0;
  // written() has grown, or a load is over.
  virtual void store_moved() noexcept = 0;
  // What load() asked for, in order; may be empty.
  virtual void store_loaded(std::uint8_t lane, std::vector<StoredMessage>& messages) noexcept = 0;
  // Nothing more can be made safe; or, where it is corrupt, nothing more can be read.
  virtual void store_failed(const runtime::Status& why) noexcept = 0;

 protected:
  ~StoreOwner() = default;
};

inline MessageFacts facts_of(const Message& message, Terms terms) {
  return {message.body_size(), message.traits().persistent, terms.expires()};
}

class BacklogReader;
struct DeletionRecord;
class LiveScan;
class RangeReader;
class ScatteredReader;
class SegmentCheck;
class SegmentWalk;

// Lives in its queue, on the queue's shard.
class QueueStore final : public JournalUser, public ReplicaStore {
 public:
  // A durable queue's messages survive a restart where they are persistent; those of another one
  // only leave memory.
  QueueStore(StoreShard& shared, const cluster::metadata::QueueRecord& record, StoreOwner& owner);
  ~QueueStore();

  // Whoever has the messages from here on. Nothing is read for the former one any more.
  void set_owner(StoreOwner& owner) {
    owner_ = &owner;
    cursors_.clear();
  }
  bool durable() const { return durable_; }
  // It has nothing in segments.
  bool empty() const { return segments_.empty(); }
  const runtime::Status& failure() const override { return failure_; }
  // Why its files cannot be read; ok: they can, as far as is known.
  const runtime::Status& damage() const override { return damage_; }
  // Damage that the scrub has found and the queue has not reached yet.
  bool has_latent_damage() const { return latent_damage_; }
  void found_latent_damage(const runtime::Status& status);
  // Reads the index, and writes it again from memory if it differs.
  void check_index();
  // Whether the segments that the start found have been read without error. If not, it reads them
  // now, and store_kept() or store_failed() follows.
  bool verify() override;
  // What a restart would find, dead letters on their way too. Looks at every segment.
  PersistentAmount persistent() const override;

  // --- what happens to messages ---
  // publish() for each persistent message, then end_publish() before anything else.
  void publish(Position position, const Message& message, Terms terms, bool delivered);
  void end_publish();
  // What is published up to end_publish() are dead letters of another queue, up to this number.
  void begin_source(Qid source, std::uint64_t up_to) {
    end_publish();
    source_ = {source, up_to};
  }
  // Up to which number the disk has those of each queue.
  const std::map<Qid, std::uint64_t>& sources() const { return sources_; }
  void know_source(Qid source, std::uint64_t up_to);
  void forget_source(Qid source) { sources_.erase(source); }
  // Messages of this queue that are on their way to others; removed() when they have arrived. When
  // that will be kept; store_kept() tells.
  JournalPosition outbox(const OutboxRun& run);
  // Only persistent rows are written. A key counts for take_published(); other rows are not waited
  // for, like removals.
  void side_row(const SideRow& row);
  // When what was published since the last call will be kept; 0: nothing was.
  JournalPosition take_published() { return std::exchange(published_, 0); }
  // What came before comes again: it is kept when all that was published is.
  void published_again();
  // A message has left the queue, for whatever reason. It is written at the turn's end, by
  // end_turn(). Whether it was in a segment.
  bool removed(Position position, const MessageFacts& facts);
  // All messages up to `number` have left, of all lanes, but these.
  void purged(std::uint64_t number, std::size_t lanes, std::vector<CountedMessage> kept);
  void end_turn();
  JournalPosition kept() const override { return shared_.journal().kept(); }
  JournalPosition appended() const override { return shared_.journal().appended(); }
  // store_kept() when more is kept.
  void await() override;

  // Whether the disk knows that this message may have been delivered. False: store_kept() will tell
  // when to ask again.
  bool may_deliver(Position position);

  // --- paging ---
  std::uint64_t written() const { return written_; }
  // Writes to segments what is in memory above written(), about a mebioctet for each call.
  void write_some();
  bool writing() const { return writing_ || committing_; }
  // The same when it is worth it: of messages that cost `each`, and at the latest when they
  // amount to `bytes`.
  void write_tail(std::uint64_t each, std::uint64_t bytes);
  // The first message of the lane that is not in memory any more; before its first load().
  void paged_from(Position first) { cursors_[lane_of(first)] = Cursor{.next = first}; }
  // Reads messages of the lane behind those it has read before, about `octets` of the file, `limit`
  // messages at most: so many are out of memory.
  void load(std::uint8_t lane, std::size_t octets, std::uint64_t limit);
  bool loading(std::uint8_t lane) const;
  // What the loads that are under way will bring into memory, about.
  std::uint64_t loading_bytes() const { return loading_bytes_; }
  // No message of the lane that is paged out has a lower number.
  std::uint64_t next_to_load(std::uint8_t lane) const;

  // --- the queue's life ---
  // What a restart found. `done` when it is known how many messages there are: restored().
  struct Restored {
    struct Lane {
      std::uint64_t count = 0;
      std::uint64_t bytes = 0;
      std::uint64_t expiring = 0;
    };
    std::map<std::uint8_t, Lane> lanes;   // in segments
    std::vector<StoredMessage> messages;  // behind them, from the journals
    std::vector<OutboxRun> outbox;        // of both; as JournaledQueue has it
    SideTables tables;
    std::uint64_t next = 1;
    runtime::Status damage;  // the queue must not be used
  };
  // `takes_any`: files of the same queue under another number are taken for its own if that is
  // above the record's, what the journals say being of a former number then, or if these say
  // nothing.
  void restore(JournaledQueue journaled, bool takes_any, std::function<void(Restored&)> done);
  // The number of its files.
  Qid qid() const { return qid_; }
  bool is_salvaged() const { return salvaged_; }
  // They say something of it.
  bool has_former() const { return former_; }
  // Makes safe what the journals of former starts say; `done` when they are not needed. For a queue
  // that could not be restored that is a journal of its own in its directory, which the next start
  // reads. Where nothing can be written they stay needed.
  void leave_former_journals(std::function<void()> done);
  // The queue is deleted, with all it has on the disk.
  void erase();
  // Just before erase(): leaves its persistent messages, and its files, to the DeletionWriter.
  void keep_deleted(DeletionRecord record);
  // Before restore(): its files are in that directory.
  void use_directory(std::string directory) { files_.move_to(std::move(directory)); }
  // Was this message perhaps delivered by a former run of the node, or by another one?
  bool was_delivered(Position position) const;
  // Another node may have delivered messages up to this number.
  void delivered_elsewhere(std::uint64_t number, std::size_t lanes);
  // Nothing of it is needed any more but to be read: leaves the journal, and its directory to a
  // successor. The next start of the node finds nothing of it.
  void step_aside();
  // Leaves its directory to a successor and goes on under another name, which a start finds too.
  void retain();
  // Takes the directory back, after the successor was erased.
  void reinstate();
  // Like erase(), but all it has is moved to set_aside/.
  void quarantine();

  // --- JournalUser ---
  bool journal_kept(JournalPosition kept) noexcept override;
  void journal_failed(const runtime::Status& why) noexcept override;
  void leave_journal(JournalFileNumber last) noexcept override;

 private:
  friend class BacklogReader;
  friend class LiveScan;
  friend class RangeReader;
  friend class ScatteredReader;
  friend class SegmentCheck;
  struct Cursor {
    Position next = 0;          // the first message that was not read
    std::uint64_t segment = 0;  // where it is, as far as known; 0: to be found
    std::uint64_t offset = 0;   // there
    std::size_t needs = 0;      // its record is so long, at least
    std::uint64_t limit = 0;    // so many messages are still wanted
    std::uint64_t load = 0;     // its number: there may have been others
    bool loading = false;
  };
  // How far deliveries of a lane are noted.
  struct Mark {
    std::uint64_t kept = 0;   // on stable storage
    std::uint64_t asked = 0;  // in the journal
    JournalPosition position = 0;
    std::uint64_t step = 0;
  };
  // The journal files that are to be left.
  struct Leaving {
    bool wanted = false;
    std::uint64_t up_to = 0;            // messages that must be covered
    JournalFileNumber needed = 0;       // for Journal::left(); 0: it has not asked
    JournalFileNumber last = 0;         // the newest file that has to be left
    JournalPosition written_again = 0;  // 0: not so
    JournalPosition tables = 0;         // the sources and the outbox are, up to there
    bool committing = false;            // the index that is being written says all of it
    bool checkpointed = false;          // the journal was told what the index covers
  };
  // Of one lane, on its way to a segment.
  struct Outgoing {
    std::uint64_t segment = 0;
    std::uint64_t offset = 0;
    ByteBuffer bytes;
  };
  // A restart's work.
  struct Restoring {
    JournaledQueue journaled;
    bool takes_any = false;
    std::function<void(Restored&)> done;
    std::uint64_t next = 1;
    std::vector<std::uint64_t> to_count;  // segments
    runtime::Status damage;
  };

  // --- queue_store.cc ---
  void write_removals();
  void write_tables();
  std::uint64_t expires_wall(Terms terms) const;
  void ask_for_mark(Mark& mark, std::uint8_t lane, std::uint64_t number);
  void fail(const runtime::Status& status);
  void damaged(const runtime::Status& status);
  void former_left();
  void verify_next();

  // --- queue_store_segments.cc ---
  std::vector<StoredMessage> collect(std::uint64_t& up_to) const;
  void encode(const std::vector<StoredMessage>& messages);
  void send(Outgoing& outgoing);
  void write_done(const runtime::Status& status);
  void continue_leaving();
  bool leave_lightly();
  bool has_messages_in(JournalFileNumber last) const;
  void cover();
  void commit_when_sources_are_kept();
  void commit_index(std::uint64_t covered);
  void committed(std::uint64_t covered, const runtime::Status& status);
  void left();
  void reap();

  void commit_if_due();

  // --- queue_store_compact.cc ---
  // Segments that are being put together.
  struct Compaction {
    std::vector<std::uint64_t> from;
    std::size_t read = 0;  // of them
    std::unique_ptr<Segment> made;
    std::vector<std::pair<std::uint64_t, MessageFacts>> kept;  // by number
    ByteBuffer bytes;
    bool mends = false;  // a damaged one, whatever other queues do
    std::function<void()> mended;
  };
  void compact();
  void begin_compaction(std::vector<std::uint64_t> from);
  void compact_next();
  runtime::Status take_alive(const Segment& segment, std::span<const std::uint8_t> content);
  runtime::Status keep(const Segment& segment, const SegmentWalk& record);
  void compacted();
  void replace_compacted();
  void finish_compaction();
  void end_compaction();

  // --- queue_store_mend.cc ---
  // Whether what cannot be read for this reason is given up, and the rest goes on being used.
  bool mends(const runtime::Status& status) const;
  // What can be read of a damaged segment goes to another one, which takes its place. `then`,
  // unless the disk fails or the node ends.
  void mend(std::uint64_t segment, std::function<void()> then);
  void mend_next();
  void lose(const Segment& segment, std::uint64_t first, std::uint64_t last,
            const runtime::Status& why);

  // --- queue_store_load.cc ---
  Segment* segment_of(Cursor& cursor);
  void read_done(std::uint8_t lane, std::uint64_t load, const runtime::Status& status,
                 std::vector<std::uint8_t>& bytes);
  runtime::Status take_records(Cursor& cursor, Segment& segment,
                               std::span<const std::uint8_t> bytes,
                               std::vector<StoredMessage>& messages);
  // Calls `take` for each message of the part that is alive and not before the cursor, which is
  // behind it then; ends where `take` makes the cursor's limit 0.
  runtime::Status walk(Cursor& cursor, Segment& segment, std::span<const std::uint8_t> bytes,
                       const std::function<runtime::Status(const SegmentWalk&)>& take);
  // Null: it was transient, and ended with the run of the node that wrote it.
  runtime::Status take_record(const Segment& segment, const SegmentWalk& record,
                              StoredMessage& message) const;
  void next_segment(Cursor& cursor, const Segment& segment);

  // --- queue_store_restore.cc ---
  void read_own_journal();
  void take_own_journal(std::span<const std::uint8_t> content);
  void keep_own_journal();
  void read_name();
  void set_aside(const std::string& why);
  void read_index();
  runtime::Status take_index(std::span<const std::uint8_t> content);
  void apply_removals();
  runtime::Status check_restored(const JournaledQueue& journaled);
  void count_next();
  runtime::Status count(Segment& segment, std::span<const std::uint8_t> content);
  void end_restore(const runtime::Status& damage);

  StoreShard& shared_;
  StoreOwner* owner_;
  Qid qid_;  // a restart may find another
  const bool durable_;
  const bool persists_all_;
  const bool mends_;  // damage costs what it has hit, not the queue
  QueueFiles files_;
  SegmentTable segments_;
  runtime::Status failure_;
  runtime::Status damage_;  // found since the start: nothing is read any more

  bool open_record_ = false;
  JournalPosition published_ = 0;
  // For each journal file in use: the first number that was published to it.
  std::vector<std::pair<JournalFileNumber, std::uint64_t>> first_numbers_;
  std::pair<Qid, std::uint64_t> source_;  // of what is being published; 0: a channel's
  std::map<Qid, std::uint64_t> sources_;
  JournalPosition sources_noted_ = 0;  // the journal has them when it has kept this much
  std::vector<PositionRange> removing_;
  bool awaiting_ = false;
  bool in_journal_call_ = false;
  std::map<std::uint8_t, Mark> marks_;
  bool marks_changed_ = false;                              // the index does not say what they are
  std::map<std::uint8_t, std::uint64_t> delivered_before_;  // by former runs

  std::uint64_t assigned_ = 0;  // numbers up to here are in a segment, or on the way
  PersistentAmount above_assigned_;
  std::uint64_t written_ = 0;
  std::uint64_t covered_ = 0;
  bool writing_ = false;  // or waiting for the window
  WriteWindow::Share window_{shared_.write_window()};
  bool committing_ = false;
  // An index commit that waits for the journal: what it covers, and until when.
  std::optional<std::pair<std::uint64_t, JournalPosition>> waiting_commit_;
  // A former run wrote it. If its last sync failed, the end may be in the page cache alone.
  bool index_is_inherited_ = false;
  std::uint64_t index_salt_ = 0;
  int writes_under_way_ = 0;
  std::vector<std::uint64_t> writing_to_;  // segments
  std::vector<std::uint64_t> gone_;        // segments that the index has yet to forget
  Leaving leaving_;
  std::size_t light_ = 0;  // octets that are written to the journal again
  bool former_ = false;
  std::function<void()> former_left_;
  bool has_own_journal_ = false;
  std::unique_ptr<JournaledQueue> not_restored_;  // of a damaged queue
  std::unique_ptr<Restoring> restoring_;
  std::unique_ptr<Compaction> compaction_;
  std::deque<std::pair<std::uint64_t, std::function<void()>>> to_mend_;  // segments
  std::map<std::uint8_t, Cursor> cursors_;
  std::uint64_t last_load_ = 0;
  std::uint64_t loading_bytes_ = 0;
  std::set<std::uint64_t> readers_;  // those that live, by a number that none had before
  std::uint64_t last_reader_ = 0;
  const std::uint64_t id_ = shared_.add_store(*this);
  std::unique_ptr<SegmentCheck> verifying_;
  bool verified_ = false;
  bool latent_damage_ = false;
  bool salvaged_ = false;  // its directory has kSalvagedMark
  bool kept_deleted_ = false;
};

}  // namespace ringtail::queue::store
