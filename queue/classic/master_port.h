// What the master of a mirrored queue (queue/mirror/) may do with its classic queue. MasterRing is
// the other direction.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "queue/classic/enqueue.h"
#include "queue/classic/queue_parts.h"
#include "queue/store/backlog_reader.h"

namespace ringtail::queue {

// A view that is valid as long as its QueueProcess.
class MasterPort {
 public:
  explicit MasterPort(QueueParts& queue) : queue_(queue) {}

  // --- publishes ---
  Admission& admission() { return queue_.admission; }
  Terms terms_of_new(const Message& message) { return queue::terms_of_new(queue_.core, message); }
  // The position that the message gets if `ahead` others are enqueued before it.
  Position position_of(const Message& message, std::uint64_t ahead) const {
    return queue_.core.next_position(message) + ahead;
  }
  void enqueue(std::vector<MessageRef>& committed, std::span<const Terms> terms,
               std::vector<SideRow> keys) {
    publish_committed(queue_, committed, terms, std::move(keys));
  }
  void enqueue(std::vector<CopiedMessage>& committed) { enqueue_copies(queue_, committed); }
  std::uint64_t next_number() const { return queue_.core.state.next_number(); }
  // To settle and reject publishes.
  ChannelLinks& links() { return queue_.core.links; }

  // --- the disk ---
  // Null: the queue has nothing on disk.
  store::QueueStore* store() const { return queue_.backing.store(); }
  // Where the journal has what was enqueued since the last call; 0: none of it is written.
  // MasterRing::disk_kept() follows.
  store::JournalPosition take_published();
  void settle_when_kept(const runtime::Address& channel, std::uint64_t up_to,
                        store::JournalPosition position) {
    queue_.backing.settle_when_kept(channel, up_to, position);
  }
  bool delays_confirms() const { return queue_.backing.delays_confirms(); }

  // --- deliveries ---
  bool has_consumers() const { return queue_.dispatcher.consumers().count() > 0; }
  bool awaits_claims() const { return queue_.core.awaits_claims; }
  std::uint64_t delivered_up_to() const { return queue_.dispatcher.delivered_up_to(); }
  void delivered_elsewhere(std::uint64_t number) { queue_.dispatcher.delivered_elsewhere(number); }
  // MasterRing::may_deliver() has a new answer.
  void resume();

  // --- dead letters in transit ---
  void visit_runs(const std::function<void(const OutboxRun&)>& visit) const {
    queue_.dead_letters.visit_runs(visit);
  }
  // The run is committed.
  void store_run(const OutboxRun& run);
  // The run may be sent: at once if other replicas have it, else when this node's disk has it.
  void release_run(std::uint64_t first, bool is_replicated);

  // --- what a joining replica fetches ---
  const SideTables& side_tables() const { return queue_.core.tables; }
  // Of the ready messages; 0: there are none.
  std::uint64_t mean_body_size() const {
    return queue_.core.ready() == 0 ? 0 : queue_.core.ready_bytes() / queue_.core.ready();
  }
  // Whether there may be a message with a lower number than this; 0: whether there is any.
  bool has_older(std::uint64_t number) const;
  // Up to this number every message is in a segment, and perhaps nowhere else.
  std::uint64_t written() const { return queue_.backing.written(); }
  // Reads those above `above`, if something is written(). It must end before the queue.
  std::unique_ptr<store::BacklogReader> read_backlog(std::uint64_t above,
                                                     std::function<void()> moved) const;
  std::size_t lanes() const { return queue_.core.state.lanes(); }
  // Of the messages with numbers above one and up to another, the first ones that together weigh
  // about `weight`.
  struct Portion {
    std::uint64_t above = 0;
    std::uint64_t up_to = 0;
    std::size_t weight = 0;
    std::function<std::size_t(const Entry&)> weight_of;
  };
  // Visits them in the order of their numbers, and returns up to which number that is all. Only
  // above written().
  std::uint64_t visit_portion(const Portion& portion,
                              const std::function<void(const Entry&, Terms)>& visit) const;

 private:
  QueueParts& queue_;
};

}  // namespace ringtail::queue
