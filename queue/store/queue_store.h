// What one queue keeps on the disk. Three places hold a message, each in its time:
//
//   the journal    every persistent message of a durable queue, until its file is given up;
//   segments       what is still alive then, and the part of a backlog that is not in memory;
//                  large bodies stay in their journal file, which is linked beside the segment;
//   memory         the head of each lane, what was handed out, and what has just come.
//
// Messages are numbered. Up to written() every message that is alive is in a segment; up to
// covered() the index on the stable storage says so, too. So whatever lies above covered() is found
// in the journal by a restart, and whatever is not above written() may leave memory at any time.
//
// QueueStore owns and connects the classes of queue/store/parts/.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/check.h"
#include "broker/runtime/status.h"
#include "cluster/metadata/records.h"
#include "queue/store/parts/backlog_loader.h"
#include "queue/store/parts/checkpointer.h"
#include "queue/store/parts/compactor.h"
#include "queue/store/parts/journal_writer.h"
#include "queue/store/parts/redelivery_marks.h"
#include "queue/store/parts/segment_reader.h"
#include "queue/store/parts/segment_writer.h"
#include "queue/store/parts/store_core.h"
#include "queue/store/replica_store.h"
#include "queue/store/store_owner.h"

namespace ringtail::queue::store {

inline MessageFacts facts_of(const Message& message, Terms terms) {
  return {message.body_size(), message.traits().persistent, terms.expires()};
}

struct DeletionRecord;
class SegmentCheck;
class StoreRecovery;

// Lives in its queue, on the queue's shard.
class QueueStore final : public JournalUser,
                         public ReplicaStore,
                         private SegmentWriter::Listener,
                         private BodyFiles::Holder {
 public:
  // A durable queue's messages survive a restart where they are persistent; those of another one
  // only leave memory.
  QueueStore(StoreShard& shared, const cluster::metadata::QueueRecord& record, StoreOwner& owner);
  ~QueueStore();

  // Whoever has the messages from here on. Nothing is read for the former one any more.
  void set_owner(StoreOwner& owner) {
    core_.owner = &owner;
    loader_.reset();
  }
  bool durable() const { return core_.durable; }
  // It has nothing in segments, and the start has found no stray files that it must remove.
  bool empty() const { return core_.segments.empty() && !checkpointer_.former_runs().has_strays; }
  const runtime::Status& failure() const override { return core_.failure; }
  // Why its files cannot be read; ok: they can, as far as is known.
  const runtime::Status& damage() const override { return core_.damage; }
  // Damage that the scrub has found and the queue has not reached yet.
  bool has_latent_damage() const { return latent_damage_; }
  void found_latent_damage(const runtime::Status& status);
  // Reads the index, and writes it again from memory if it differs.
  void check_index() { checkpointer_.check_index(); }
  // Whether the segments that the start found have been read without error. If not, it reads them
  // now, and store_kept() or store_failed() follows.
  bool verify() override;
  // What a restart would find, dead letters on their way too. Looks at every segment.
  PersistentAmount persistent() const override;
  // Its segments, and about what its persistent messages that are not in one yet will add to them.
  // A shared body counts in full for each queue.
  std::uint64_t disk_bytes() const;
  // Also compacts the sparse segments that end_turn() leaves alone: small and open ones.
  void release_disk();

  // --- what happens to messages ---
  // publish() for each persistent message, then end_publish() before anything else.
  void publish(Position position, const Message& message, Terms terms, bool delivered) {
    journal_.publish(position, message, terms, delivered);
    writer_.above_assigned().add(message.body_size());
    recent_headers_.add(message.footprint() - message.body_size());
  }
  void end_publish() { journal_.end_publish(); }
  // Instead of publish(), once the store has failed. removed() expects every message to be counted.
  void count_unstored(const Message& message) { writer_.above_assigned().add(message.body_size()); }
  // For the other records: dead letters in transit, their sources, and side rows.
  JournalWriter& journal() { return journal_; }
  const JournalWriter& journal() const { return journal_; }
  // When what was published since the last call will be kept; 0: nothing was.
  JournalPosition take_published() { return journal_.take_published(); }
  // What came before comes again: it is kept when all that was published is.
  void published_again() { journal_.published_again(); }
  // A message has left the queue, for whatever reason. It is written at the turn's end, by
  // end_turn(). Whether it was in a segment.
  bool removed(Position position, const MessageFacts& facts);
  // All messages up to `number` have left, of all lanes, but these.
  void purged(std::uint64_t number, std::size_t lanes, std::vector<CountedMessage> kept);
  void end_turn();
  JournalPosition kept() const override { return core_.shared.journal().kept(); }
  JournalPosition appended() const override { return core_.shared.journal().appended(); }
  // store_kept() when more is kept.
  void await() override { journal_.await(); }

  // Whether the disk knows that this message may have been delivered. False: store_kept() will tell
  // when to ask again.
  bool may_deliver(Position position) { return marks_.may_deliver(position); }

  // --- paging ---
  std::uint64_t written() const { return writer_.written(); }
  // Writes to segments what is in memory above written(), about a mebioctet for each call.
  void write_some() { writer_.write_some(); }
  bool writing() const { return core_.writing || core_.committing; }
  // The same when it is worth it: of messages that cost `each`, and at the latest when they
  // amount to `bytes`.
  void write_tail(std::uint64_t each, std::uint64_t bytes) { writer_.write_tail(each, bytes); }
  BacklogLoader& loader() { return loader_; }
  const BacklogLoader& loader() const { return loader_; }
  // For reads beside those of the loader.
  SegmentReader& reader() { return reader_; }

  // --- the queue's life ---
  // What a restart found. `done` when it is known how many messages there are.
  // `takes_any`: files of the same queue under another number are taken for its own if that is
  // above the record's, what the journals say being of a former number then, or if these say
  // nothing.
  void restore(JournaledQueue journaled, bool takes_any, std::function<void(RestoredQueue&)> done);
  // The number of its files.
  Qid qid() const { return core_.qid; }
  bool is_salvaged() const { return checkpointer_.former_runs().salvaged; }
  // They say something of it.
  bool has_former() const { return checkpointer_.former_runs().need_checkpoint; }
  // Makes safe what the journals of former starts say; `done` when they are not needed. For a queue
  // that could not be restored that is a journal of its own in its directory, which the next start
  // reads. Where nothing can be written they stay needed.
  void leave_former_journals(std::function<void()> done) {
    checkpointer_.leave_former_journals(std::move(done));
  }
  // The queue is deleted, with all it has on the disk.
  void erase();
  // Just before erase(): leaves its persistent messages, and its files, to the DeletionWriter.
  void keep_deleted(DeletionRecord record);
  // Before restore(): its files are in that directory.
  void use_directory(std::string directory) { core_.files.move_to(std::move(directory)); }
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
  void journal_failed(const runtime::Status& why) noexcept override { core_.fail(why); }
  void leave_journal(JournalFileNumber last) noexcept override {
    checkpointer_.leave_journal(last);
  }

 private:
  // --- SegmentWriter::Listener ---
  void write_finished() override;
  void write_skipped() override { checkpointer_.continue_leaving(); }

  // --- BodyFiles::Holder ---
  bool copy_bodies_out(std::uint64_t segment) override;

  void verify_next();
  void compact(std::uint64_t least_bytes);
  void forget_journal();

  // Each part uses only those above it.
  StoreCore core_;
  JournalWriter journal_{core_, *this};
  RedeliveryMarks marks_{core_, journal_};
  BodyLinker linker_{core_, journal_, *this};
  SegmentWriter writer_{core_, linker_, *this};
  Checkpointer checkpointer_{core_, journal_, marks_, writer_};
  BodyReader bodies_{core_};
  Compactor compactor_{core_, marks_, checkpointer_, bodies_};
  SegmentReader reader_{core_, marks_, compactor_, bodies_};
  BacklogLoader loader_{core_, reader_};
  std::unique_ptr<StoreRecovery> recovery_;
  std::unique_ptr<SegmentCheck> verifying_;

  // The last messages and their bytes besides the bodies, which removals do not tell.
  PersistentAmount recent_headers_;
  const std::uint64_t id_;
  bool verified_ = false;
  bool latent_damage_ = false;
  bool kept_deleted_ = false;
};

}  // namespace ringtail::queue::store
