// The interface through which a QueueStore reads and notifies its queue.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "broker/runtime/status.h"
#include "queue/common/entry.h"
#include "queue/common/side_tables.h"
#include "queue/common/terms.h"
#include "queue/store/journal/journal_reader.h"

namespace ringtail::queue::store {

// Called on the shard's thread, and never inside a call to the store unless that call says so.
class StoreOwner {
 public:
  // Visits the messages in memory with a number above `above`: first the ready ones, lane by lane
  // and in order until `visit` returns false for that lane, then the others in any order.
  using Visit = std::function<bool(const Entry&, Terms, Whereabouts)>;
  virtual void visit_above(std::uint64_t above, const Visit& visit) const = 0;
  // The highest message number assigned so far.
  virtual std::uint64_t last_number() const = 0;
  // Visits the dead letters in transit, as recorded by JournalWriter::outbox().
  virtual void visit_outbox(const std::function<void(const OutboxRun&)>&) const {}
  // The rows recorded by JournalWriter::side_row().
  virtual const SideTables& side_tables() const {
    static const SideTables none;
    return none;
  }
  // Damage can be repaired from another node.
  virtual bool has_other_replicas() const { return false; }
  // More messages or delivery marks are on stable storage.
  virtual void store_kept() noexcept = 0;
  // A segment write or an index commit has finished.
  virtual void store_moved() noexcept = 0;
  // Receives the result of BacklogLoader::load(), in order. `messages` may be empty.
  virtual void store_loaded(std::uint8_t lane, std::vector<StoredMessage>& messages) noexcept = 0;
  // The store can no longer write or, if `why` is kCorrupt, no longer read.
  virtual void store_failed(const runtime::Status& why) noexcept = 0;

 protected:
  ~StoreOwner() = default;
};

// The state of a queue that QueueStore::restore() has found on disk.
struct RestoredQueue {
  struct Lane {
    std::uint64_t count = 0;
    std::uint64_t bytes = 0;
    std::uint64_t expiring = 0;
  };
  std::map<std::uint8_t, Lane> lanes;   // the messages in segments
  std::vector<StoredMessage> messages;  // later messages, from the journals
  std::vector<OutboxRun> outbox;        // dead letters in transit, among either kind
  SideTables tables;
  std::uint64_t next = 1;
  runtime::Status damage;  // unless ok, the queue must not be used
};

}  // namespace ringtail::queue::store
