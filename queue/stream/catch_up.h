// Brings a joining replica's log up to the master's, in place (ST4). It cuts off what is not of the
// master's history, replaces damaged segments, and copies what follows its end until it meets the
// entries of the ring.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "broker/runtime/fifo.h"
#include "queue/replica/membership.h"
#include "queue/replica/sync_request.h"
#include "queue/stream/letters.h"
#include "queue/stream/log/chunk_log.h"

namespace ringtail::queue::stream {

// Owned by a StreamQueue. The log is a valid replica at every moment, so it may end at any time.
class CatchUp {
 public:
  CatchUp(Membership& own, ChunkLog& log);

  // Compares the logs again, as when another master leads. An open question is given up.
  void restart();
  // The ring has left out entries. The answer to an open question is still valid.
  void skip_entries();
  // The records of the ring's next entry, until it is_linked().
  void take_entry(runtime::Bytes records);
  void take_answer(const Portion& answer);
  // In each turn. True: the replica is complete.
  bool advance();
  // The log has all that the ring has brought, and takes its entries from here on.
  bool is_linked() const { return step_ == Step::kLinked; }

 private:
  enum class Step : std::uint8_t { kComparing, kChecking, kRepairing, kFetching, kLinked };

  bool may_change_log() const;
  bool may_be_needed() const;
  void note_progress();
  void ask(std::optional<std::uint64_t> position);
  void compare(const Portion& answer);
  void check();
  void repair(const Portion& answer);
  void fetch();
  bool extend(const runtime::Bytes& records);

  Membership& own_;
  ChunkLog& log_;
  Step step_ = Step::kComparing;
  std::optional<store::Slots::Request> slot_;
  SyncRequest request_{own_};
  std::uint64_t disk_progress_ = 0;  // changes whenever the log has synced or checked more

  std::optional<std::uint64_t> unchecked_;  // from this position on the log may be damaged
  ChunkLog::Range repair_;
  std::uint64_t repair_at_ = 0;
  store::ByteBuffer segment_;

  // As of the last answer.
  std::uint64_t master_end_ = 0;
  gm::Number master_entry_ = 0;
  bool has_skipped_ = false;  // the ring has left out entries since the last question
  // The ring's latest records, which the log has not reached.
  runtime::Fifo<runtime::Bytes> ahead_;
  std::size_t ahead_bytes_ = 0;
  std::uint64_t ring_end_ = 0;
  std::uint64_t linked_at_ = 0;
  std::uint64_t fetched_bytes_ = 0;
};

}  // namespace ringtail::queue::stream
