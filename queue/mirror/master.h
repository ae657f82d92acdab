// What the master of a mirrored queue does beside its process (queue/classic/queue_process.h):
// whatever happens to the queue goes round the ring (MR1), and what others wait for leaves when all
// copies that count know of it (MR2, MR5, MR13).
//
//   master_publish.cc   publishes, on their way into the ring and out of it
//   master.cc           the rest: taking over, giving up, what the process tells, joining copies
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/runtime/fifo.h"
#include "queue/classic/master_port.h"
#include "queue/classic/master_ring.h"
#include "queue/classic/queue_process.h"
#include "queue/mirror/changes.h"
#include "queue/mirror/copy.h"
#include "queue/mirror/delivery_marks.h"
#include "queue/mirror/donor.h"
#include "queue/mirror/letters.h"
#include "queue/mirror/publishes_under_way.h"
#include "queue/replica/confirm_gate.h"
#include "queue/replica/lease.h"

namespace ringtail::queue {

// Owned by its MirroredQueue while that leads the queue, or has what a restart has found.
class Master final : private MasterRing {
 public:
  enum class Files : std::uint8_t {
    kOwn,
    kAny,  // a restart takes up whatever the node has of the queue
  };
  // With a new process: one with nothing, or with what a restart finds.
  Master(Copy& copy, Files files);
  // With the process of a queue that is mirrored from here on.
  Master(Copy& copy, std::unique_ptr<QueueProcess> process);
  Master(const Master&) = delete;
  Master& operator=(const Master&) = delete;

  // To start, change and end it, and to pass requests on. All else goes through queue().
  QueueProcess& process() { return *process_; }
  const MasterPort& queue() const { return queue_; }

  // --- the role begins, and ends ---
  // With what a slave has.
  void take_over(Contents& contents);
  // What the process of a queue that was not mirrored, or its files, know of dead letters.
  void know_letters();
  // MR5. What it has may have been delivered before the queue had mirrors, or before a restart.
  void mark_delivered();
  // A new master is there. What is under way and not in its log, channels send again. False: of its
  // files some cannot be read, and the contents have nothing but them.
  bool give_up(Contents& contents);
  // The queue has no mirrors any more: confirms wait for no other replica.
  void drop_minimum();
  // The queue has no mirrors any more, and nothing is under way.
  std::unique_ptr<QueueProcess> release();
  // The metadata has forgotten the queue. What waited is to go on to whoever answers in its stead.
  std::vector<runtime::LetterPtr> removed();

  // --- what happens ---
  // Whether it has begun to in this epoch (MR4).
  bool serves() const { return serves_; }
  void set_serves(bool serves) { serves_ = serves; }
  // Another record, or another view, which the ring has been told. `alone`: this is the only copy,
  // or was until now.
  void look_at_view(bool alone);
  void peer_down(runtime::NodeId peer);
  // Channels end with the process of their node. Before that they may come back, and send again
  // what this queue has: the node's life may have ended while its process stood still.
  void nodes_changed();
  // A letter to the queue, once it serves.
  void handle(runtime::LetterPtr letter);
  // What a copy that joins asks.
  void answer(std::unique_ptr<Missing> question);
  // An entry of its own is committed.
  void apply(gm::Number entry);
  // What was gathered goes into the ring,
  void begin_turn_end();
  // and what has come of it, out.
  void end_turn();
  // How often it wants to look at what others owe it; 0: it need not.
  std::uint64_t tick_ms() const;
  void tick();
  // Nobody has to be asked, and nothing is under way to anybody.
  bool is_alone() const;

 private:
  // A channel is to hear that its publishes are settled.
  struct Settling {
    gm::Number entry = 0;
    bool kept = false;  // on the disks, too
    runtime::Address channel;
    std::uint64_t up_to = 0;
    std::uint64_t first = 0;    // 0: all of them were refused
    bool dead_letters = false;  // they must not be refused
    std::uint64_t since_ms = 0;
  };
  // Dead letters whose targets get them when all members know.
  struct Noting {
    gm::Number entry = 0;  // 0: not in the log yet
    bool applied = false;
    OutboxRun run;
  };

  bool is_only_copy() const { return copy_.view().members.size() == 1 && copy_.view().led(); }
  InFlight in_flight() const { return {under_way_.messages(), under_way_.bytes()}; }
  std::uint64_t find_absent(Contents::Absent& absent);
  void give_older();
  void send_older(const Missing& question, std::unique_ptr<Older> older);

  // --- master_publish.cc ---
  Producer producer_of(const runtime::Address& channel) const;
  // Of a Publish or a ChannelGone.
  template <typename LetterType>
  Producer producer_of(const LetterType& letter) const {
    return letter.source == Qid{} ? producer_of(letter.from) : Producer::of_queue(letter.source);
  }
  PublishesUnderWay::Batch* ahead_of(const runtime::Letter& letter);
  void act_on(runtime::LetterPtr letter);
  void take_publish(runtime::LetterPtr letter);
  void take_withheld();
  std::size_t take_repeats(const Publish& letter, const Producers::State& known);
  void take_new(Publish& letter, const Producer& producer, std::size_t skip);
  void flush_batch();
  bool slaves_hold_burst() const;
  void settle();
  void refuse_below_minimum(const Settling& publishes);
  void let_letters_go();

  // --- MasterRing ---
  void removed(const store::CountedMessage& message) override;
  void purged(std::uint64_t up_to, std::vector<store::CountedMessage> kept) override;
  std::uint64_t count_purge(const Purge& request, std::uint64_t messages) override;
  void row_written(const SideRow& row) override;
  void append_copies(std::vector<CopiedMessage>& messages) override;
  bool note_outbox(const OutboxRun& run) override;
  bool may_deliver(std::uint64_t number) override;
  std::uint64_t synced_messages() const override;
  std::uint64_t messages_under_way() const override { return under_way_.messages(); }
  void describe(FlowFacts& facts, std::uint64_t now_ms) const override;
  void disk_kept() override { copy_.ask_turn(); }
  bool replica_damaged() override;
  std::uint64_t joined() const override { return copy_.self.joined; }
  bool takes_any_files() const override {
    if (files_ == Files::kAny) return true;
    return copy_.self.joined <= 1 && copy_.view().former_on(copy_.self.node) == nullptr;
  }

  Copy& copy_;
  const Files files_;
  bool serves_ = false;
  ChangesWriter writer_;  // of this turn
  bool writes_expiries_ = false;
  // Of the messages that were applied after the last entry was made. Slaves may not page them out
  // until the next entry's `sure` covers them, so an idle queue sends an empty one.
  std::uint64_t unannounced_bytes_ = 0;
  bool announcement_due_ = false;
  PublishesUnderWay under_way_;
  DeliveryMarks marks_;
  runtime::Fifo<Settling> settling_;
  runtime::Fifo<Noting> noting_;
  ConfirmGate gate_{copy_};
  Lease lease_{copy_};
  std::vector<Settling> deferred_;  // dead letters that were taken before too few were in sync
  std::vector<runtime::LetterPtr> withheld_;  // dead letters, until enough copies are in sync
  std::uint64_t consumers_due_ms_ = 0;        // those of a former master; 0: nobody waits for them

  // --- what the view says ---
  bool too_few_ = false;  // in sync (ha-min-in-sync): publishes are refused
  bool is_sole_ = false;  // nobody else is in sync

  std::unique_ptr<QueueProcess> process_;  // until its end it speaks of what is above
  MasterPort queue_{process_->parts()};
  std::unique_ptr<Donor> donor_;  // null: nobody has asked yet
};

}  // namespace ringtail::queue
