// What the process of a mirrored queue's master tells of what it does to the queue, so that the
// slaves do it too. It outlives the process.
#pragma once

#include <cstdint>
#include <vector>

#include "queue/classic/standby/change_tap.h"
#include "queue/common/flow_facts.h"
#include "queue/common/outbox_marks.h"
#include "queue/common/side_tables.h"
#include "queue/store/segment_table.h"

namespace ringtail::queue {

class MasterRing {
 public:
  // The message has left the queue, for whatever reason.
  virtual void removed(const store::CountedMessage& message) = 0;
  // All messages up to `up_to` have left but these, in no order.
  virtual void purged(std::uint64_t up_to, std::vector<store::CountedMessage> kept) = 0;
  // Returns how many messages the request has removed, here and at former masters.
  virtual std::uint64_t count_purge(const Purge& request, std::uint64_t messages) = 0;
  // A row of the side tables has changed.
  virtual void row_written(const SideRow& row) = 0;
  // A standby's messages are enqueued under their numbers once they are committed. Until then they
  // count among messages_under_way().
  virtual void append_copies(std::vector<CopiedMessage>& messages) = 0;
  // Messages are on their way to other queues. False: nobody else has them; true:
  // MasterPort::release_run() when all know.
  virtual bool note_outbox(const OutboxRun& run) = 0;
  // Whether all slaves know that messages up to this number may have been delivered. False:
  // MasterPort::resume() when they do.
  virtual bool may_deliver(std::uint64_t number) = 0;
  // While copies are brought what is older: how many messages the one has that has the fewest.
  virtual std::uint64_t synced_messages() const = 0;
  // Published, and not yet taken by all copies that have to.
  virtual std::uint64_t messages_under_way() const = 0;
  // Adds how long publishes have waited for replicas, and how far those lag.
  virtual void describe(FlowFacts& facts, std::uint64_t now_ms) const = 0;
  // More of it is on the disk.
  virtual void disk_kept() = 0;
  // The files are damaged. True: another replica takes over, so clients are not to be told.
  virtual bool replica_damaged() = 0;
  // Which of the node's copies of the queue this is (QueueMember::joined): its files' number.
  virtual std::uint64_t joined() const = 0;
  // A restart takes up whatever the node has of the queue, under whichever number.
  virtual bool takes_any_files() const = 0;

 protected:
  ~MasterRing() = default;
};

}  // namespace ringtail::queue
