// What the journals of a data directory say, read when a node starts.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/runtime/env.h"
#include "broker/runtime/status.h"
#include "queue/store/journal/journal_format.h"
#include "queue/store/range_set.h"

namespace ringtail::queue::store {

// A file in the directory of a queue that could not be restored: what the journals said of it.
inline constexpr const char* kOwnJournal = "journal";

// An empty file there: the files beside it were rebuilt offline, and earlier damage does not count.
inline constexpr const char* kSalvagedMark = "salvaged";

// What the journals say of one queue.
struct JournaledQueue {
  std::vector<StoredMessage> published;             // in the order of their numbers, each once
  std::map<std::uint8_t, RangeSet> removed;         // numbers, by lane
  std::map<std::uint8_t, std::uint64_t> delivered;  // by lane: perhaps delivered up to
  std::vector<OutboxRun> outbox;         // position 0: the message has left; some may come twice
  std::map<Qid, std::uint64_t> sources;  // dead letters of these came up to there
  SideTables tables;
  bool deleted = false;
  Checkpoint checkpoint;  // does not count for empty()
  bool empty() const {
    return published.empty() && removed.empty() && delivered.empty() && outbox.empty() &&
           sources.empty() && tables.empty() && damage.empty() && !deleted;
  }
  std::string damage;              // why it must not be used; empty: it may
  bool may_be_incomplete = false;  // the node's journals have lost records of unknown queues

  // Adds what another journal says (the number of shards was another one before).
  void merge(JournaledQueue other);
};

struct JournalsRead {
  std::map<Qid, JournaledQueue> queues;
  std::uint64_t last_file = 0;       // highest number among the files that were read; 0: none
  std::vector<std::string> files;    // paths, oldest first
  std::vector<std::string> report;   // a line each for torn tails and damages; for the log
  std::vector<std::string> missing;  // a line each for files that must be there and are not
  std::vector<std::string> oldest;   // paths of what says so (oldest_path()); go before the files
  std::vector<std::string> ends;     // end_path() of each file, as it was found
  std::vector<FormerJournalFile> linkable;
  // Damages that no queue could be found for: all queues of these journals may lack something.
  bool unknown_damage = false;
};

// Adds what a record says; `content`: of the file that it stands in.
runtime::Status add_record(const JournalRecord& record, std::span<const std::uint8_t> content,
                           JournaledQueue& queue);
// What the journal in the directory of a queue says that could not be restored before; `content` of
// the file named `path`. A damage of it is in the result.
JournaledQueue read_own_journal(std::span<const std::uint8_t> content, const std::string& path,
                                Qid qid);
// The content of such a file. `shard` writes it.
ByteBuffer own_journal(const JournaledQueue& journaled, Qid qid, runtime::ShardId shard,
                       std::uint64_t salt);
// Lists the shards that have journal files in the directory, or should have, ascending.
runtime::Result<std::vector<std::uint16_t>> journal_shards(runtime::Disk& disk,
                                                           const std::string& directory);
// The path of a file: <directory>/<shard, 5 digits>-<number, 10 digits>.
std::string journal_path(const std::string& directory, std::uint16_t shard, std::uint64_t number);
// An empty file beside the directory, whose name says which journal is the oldest in use since a
// start of the node: that one and all behind it are there, or were lost.
std::string oldest_path(const std::string& directory, std::uint16_t shard, std::uint64_t number);
// Another one, whose name says that a journal file is on stable storage up to `end`.
std::string end_path(const std::string& directory, std::uint16_t shard, std::uint64_t number,
                     std::uint64_t end);
// Where these lie.
std::string oldest_directory(const std::string& directory);

// Reads the journals of some shards, on this shard's thread, a file at a time; lives until `done`
// has run. Damage never fails it: only a disk that cannot be read, or a later version.
class JournalReader {
 public:
  JournalReader(runtime::Env& env, std::string directory, std::vector<std::uint16_t> shards);
  ~JournalReader();
  JournalReader(const JournalReader&) = delete;
  JournalReader& operator=(const JournalReader&) = delete;

  void start(std::function<void(runtime::Result<JournalsRead>)> done);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace ringtail::queue::store
