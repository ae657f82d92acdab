// A classic queue as the source of dead letters: routes the messages that die, and connects the
// queue's Outbox (outbox.h) with its store and its mirrors. A delay queue forwards the same way.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <set>
#include <vector>

#include "queue/classic/outbox.h"
#include "queue/classic/queue_backing.h"
#include "queue/classic/queue_core.h"

namespace ringtail::queue {

class DeadLetterSource final : private OutboxOwner {
 public:
  DeadLetterSource(QueueCore& core, QueueBacking& backing) : core_(core), backing_(backing) {}
  DeadLetterSource(const DeadLetterSource&) = delete;
  DeadLetterSource& operator=(const DeadLetterSource&) = delete;

  // The queue's rules have changed.
  void choose_strategy();
  bool is_at_least_once() const { return at_least_once_; }

  // --- dying ---
  // The message leaves the queue: at once, or when its targets have it.
  void die(DeathReason reason, Entry entry, Terms terms);
  // The same for a message that has its body.
  void send(DeathReason reason, Entry entry, Terms terms);
  // A message that the queue has refused. Its publisher knows that, so it may be lost.
  void send_refused(const Message& message);

  // --- the outbox ---
  // Null: the queue has had no dead letters.
  const Outbox* outbox() const { return outbox_.get(); }
  bool is_busy() const { return outbox_ != nullptr && outbox_->is_busy(); }
  bool is_full() const { return outbox_ != nullptr && outbox_->is_full(); }
  // Ready messages cannot be delivered before a target is back.
  bool stops_deliveries() const;
  // Some dead letters of a former run have not been read from the disk yet.
  bool is_incomplete() const {
    return outbox_ != nullptr && outbox_->awaits() && !backing_.is_unreadable();
  }
  // Whether a message that lies among the ready ones in the segments is a dead letter.
  bool has(Position position) const {
    return resumed_.contains(position) || (outbox_ != nullptr && outbox_->awaits(position));
  }
  // The highest number that may have left through the outbox, for BrowsePage.
  std::uint64_t forwarded_up_to() const { return forwarded_up_to_; }
  // The messages in memory that have died, and those that are paged out.
  void visit(const std::function<void(const Entry&, Terms)>& visit) const;
  void visit_paged(const std::function<void(const store::CountedMessage&)>& visit) const;
  void visit_runs(const std::function<void(const OutboxRun&)>& visit) const;
  // What the outbox waits for may have happened.
  void go_on();
  // `for_good`: the queue is deleted. Otherwise another master continues.
  void end(bool for_good);
  // Before the store is destroyed.
  void stop_reading() { reader_.reset(); }

  // --- when runs may be sent ---
  // The journal has advanced. `failed`: it never will again, so no run waits for it.
  void journal_moved(bool failed);
  // All replicas know the run that begins with this number.
  void run_is_safe(std::uint64_t first);
  // It is safe when this node's journal has what it has been given so far.
  void run_is_written(std::uint64_t first);

  // --- a restart, or a promotion ---
  // First the runs, then each message that is read, and then end_restore().
  void restore(const std::vector<OutboxRun>& runs);
  // True: the message is a dead letter, and not ready.
  bool resume(const MessageRef& message, Position position, Terms terms);
  // `on_disk_up_to`: the last number that is in segments only.
  void end_restore(std::uint64_t on_disk_up_to);
  // Takes the dead letters out of messages that were paged in, and gives the others to the queue.
  void take_loaded(std::uint8_t lane, std::vector<store::StoredMessage>& messages);

 private:
  struct UnwrittenRun {
    store::JournalPosition position = 0;
    std::uint64_t first = 0;
  };

  Outbox& make_outbox();
  bool has_exchange() const {
    return core_.rules != nullptr && core_.rules->options.dead_letter_exchange.has_value();
  }
  // Both leave the targets in Outboxes::letter(). `waits`: as in DeadLetter.
  bool count_and_route(DeathReason reason, const Message& message, bool waits);
  bool route(DeathReason reason, const Message& message, bool waits);
  void give_up_missing();

  // --- OutboxOwner ---
  bool note_outbox(const OutboxRun& run) override;
  bool outbox_is_held() const override { return core_.held; }
  void left_outbox(const store::CountedMessage& message) override;
  std::optional<std::uint64_t> write_for_outbox(std::uint64_t wanted) override;
  void read_for_outbox(std::vector<Position> positions) override;
  MessageRef letter_of(const MessageRef& dead, Position position, DeathReason reason) override;
  const DeadLetter* route_again(const Entry& dead, DeathReason reason) override;
  void outbox_moved() override { core_.events.resume(); }

  QueueCore& core_;
  QueueBacking& backing_;
  std::unique_ptr<Outbox> outbox_;
  std::unique_ptr<store::ScatteredReader> reader_;
  std::list<UnwrittenRun> unwritten_;
  std::set<Position> resumed_;  // dead letters of a former run or master
  std::uint64_t forwarded_up_to_ = 0;
  // Dead letters wait for a target that is full or missing, and count towards the limits.
  bool at_least_once_ = false;
  bool conflict_logged_ = false;
};

}  // namespace ringtail::queue
