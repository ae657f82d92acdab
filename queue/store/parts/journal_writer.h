// Appends one queue's records to its shard's journal, in the order of the queue's changes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "queue/store/journal/journal.h"
#include "queue/store/parts/store_core.h"

namespace ringtail::queue::store {

// A part of QueueStore.
class JournalWriter {
 public:
  // `user` receives the journal's callbacks.
  JournalWriter(StoreCore& core, JournalUser& user) : core_(core), user_(user) {}

  // Adds a message to the open record. Call end_publish() before writing any other record.
  void publish(Position position, const Message& message, Terms terms, bool delivered);
  void end_publish();
  // The position that confirms must wait for, or 0 if all that was published since the last call
  // is kept.
  JournalPosition take_published();
  // Makes take_published() cover everything appended so far, as the confirm of a duplicate must.
  void published_again();
  // Collects removals until write_removals().
  void remove(Position position) {
    if (!removing_.empty() && removing_.back().last + 1 == position) {
      removing_.back().last = position;
    } else {
      removing_.push_back({position, position});
    }
  }
  void remove_range(PositionRange range) { removing_.push_back(range); }
  void write_removals();
  // Records that the messages of a lane up to this position may have been delivered.
  JournalPosition delivered(Position up_to);
  // Records dead letters in transit, and awaits the returned position. The queue removes them once
  // they have arrived.
  JournalPosition outbox(const OutboxRun& run);
  // Writes the row if it is persistent. Only deduplication keys count for take_published().
  void side_row(const SideRow& row);

  // The messages up to the next end_publish() are dead letters of `source`, up to this number.
  void begin_source(Qid source, std::uint64_t up_to) {
    end_publish();
    source_ = {source, up_to};
  }
  // For each source queue, the number up to which its dead letters are recorded.
  const std::map<Qid, std::uint64_t>& sources() const { return sources_; }
  void know_source(Qid source, std::uint64_t up_to);
  void forget_source(Qid source) { sources_.erase(source); }
  void restore_sources(std::map<Qid, std::uint64_t> sources) { sources_ = std::move(sources); }
  // The end of the last source record or deduplication key.
  JournalPosition sources_noted() const { return sources_noted_; }

  // Appends the sources, outbox and side tables again, because only the journal holds them. Sets
  // `end` to the end of the last record, if there is one.
  void rewrite_tables(JournalPosition& end);
  JournalPosition rewrite_messages(const std::vector<StoredMessage>& messages);
  // The first message number that was published to a file after `file`.
  std::optional<std::uint64_t> first_number_after(JournalFileNumber file) const;
  // Tells the journal that the queue needs no file before `needed`. 0 releases nothing.
  void release_files_before(JournalFileNumber needed);

  // Requests JournalUser::journal_kept().
  void await();
  // These two enclose that callback. The result says whether await() was called in between.
  void begin_callback() {
    in_journal_call_ = true;
    awaiting_ = false;
  }
  bool end_callback() {
    in_journal_call_ = false;
    return awaiting_;
  }

 private:
  StoreCore& core_;
  JournalUser& user_;
  bool open_record_ = false;
  bool awaiting_ = false;
  bool in_journal_call_ = false;
  JournalPosition published_ = 0;
  // For each journal file in use, the first number that was published to it.
  std::vector<std::pair<JournalFileNumber, std::uint64_t>> first_numbers_;
  std::pair<Qid, std::uint64_t> source_;  // of the open record; 0 for a channel
  std::map<Qid, std::uint64_t> sources_;
  JournalPosition sources_noted_ = 0;
  std::vector<PositionRange> removing_;
};

}  // namespace ringtail::queue::store
