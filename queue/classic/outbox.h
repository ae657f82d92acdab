// Messages of a queue that are on their way to other queues: its dead letters. The queue keeps each
// until all of its targets have it, so that none is lost, whoever dies in between; and each has a
// number, by which a target knows what it has already, so that none is there twice.
//
//   source                                            target
//     | the message is out of sight: it has a number,   |
//     | targets and a reason, which are written down    |
//     |---- Publish{source, number, letter} ----------->| drops what it had before
//     |                                                 | keeps letter and number together
//     |<--- Settled{up to} -----------------------------|
//     | the message has left the queue                  |
//
// Numbers ascend for as long as the queue lives, over restarts and from one master to the next:
// each is above all that others could have used before (outbox_numbers.h). To one target they go
// in their order, from the first that it has not settled, and again from there when its node or its
// master is another one. So the target has to remember the highest alone. Which targets a letter
// has is settled once, when the message dies: who binds or unbinds later, or an exchange that draws
// lots, changes nothing.
//
// A target is first asked for its highest number. If this queue cannot have sent that one, all
// letters are renumbered above it, so that the target does not mistake them for duplicates.
//
// With at-least-once dead lettering, a full target holds letters back instead of refusing them, and
// they are sent again. A letter without any target is owed to kNoTarget, and routed again after the
// metadata has changed.
//
// What is written down has to be on the disk before anybody can have the letter; else a restart
// could deliver here what was delivered there already.
//
// Letters for a target that is stalled are paged out when they get many, so that they hold up no
// others, and are read back when it takes letters again. While an outbox is busy its queue drops
// nothing by rule: what it is sent waits in it like any backlog. When it is full its queue hands
// out nothing, since that may be rejected.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/letter.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/view.h"
#include "queue/classic/outbox_line.h"
#include "queue/classic/outbox_numbers.h"
#include "queue/common/dead_letters.h"
#include "queue/common/entry.h"
#include "queue/common/flow_facts.h"
#include "queue/common/letters.h"
#include "queue/common/outbox_marks.h"
#include "queue/common/terms.h"
#include "queue/store/message_codec.h"
#include "queue/store/segment_table.h"

namespace ringtail::queue {

class Outbox;

// What the outboxes of a shard share. Owned by the shard's registry of queues, which tells it the
// news; outlives the queues.
class Outboxes {
 public:
  // `holds_lease`: as ReplicaServices has it.
  Outboxes(runtime::Shard& shard, const cluster::metadata::View& view, DeadLetterRouter& router,
           std::function<bool()> holds_lease = {})
      : shard_(shard), view_(view), router_(router), holds_lease_(std::move(holds_lease)) {}

  DeadLetterRouter& router() { return router_; }
  const cluster::metadata::View& view() const { return view_; }
  // Every binding that a client was told of. Not while no majority of the cluster is reached.
  bool knows_all_bindings() const { return !holds_lease_ || holds_lease_(); }
  // What the last call of route() was for; kept for its memory.
  DeadLetter& letter() { return letter_; }

  // The queue has another master, another place, or is gone.
  void queue_changed(const cluster::metadata::QueueRecord& queue);
  void queue_removed(runtime::Qid queue);
  // Nothing reaches that node any more, or what is sent does from here on.
  void peer_changed(runtime::NodeId peer, bool up);

  // By the type of the queue that they died in.
  DeathCounts& deaths(const cluster::metadata::QueueRecord& queue) {
    return deaths_[static_cast<std::size_t>(queue.options.type)];
  }
  const std::array<DeathCounts, cluster::metadata::kQueueTypeCount>& deaths() const {
    return deaths_;
  }

  bool full() const { return bytes_ >= runtime::kOutboxesBytes; }

 private:
  friend class Outbox;

  runtime::Shard& shard_;
  const cluster::metadata::View& view_;
  DeadLetterRouter& router_;
  const std::function<bool()> holds_lease_;
  DeadLetter letter_;
  std::array<DeathCounts, cluster::metadata::kQueueTypeCount> deaths_;
  std::map<runtime::Qid, Outbox*> all_;                             // by their queues
  std::map<std::pair<runtime::Qid, runtime::Qid>, Outbox*> lines_;  // by target and queue
  std::set<runtime::NodeId> down_;
  std::size_t bytes_ = 0;
  std::size_t paged_ = 0;
};

// The queue that the letters come from. Called on its shard, not inside of a call to the outbox.
class OutboxOwner {
 public:
  // Writes it down. True: Outbox::kept() when it is safe.
  virtual bool note_outbox(const OutboxRun& run) = 0;
  // Whether anything may leave yet; Outbox::go_on() when it may.
  virtual bool outbox_is_held() const = 0;
  // All targets have it, or are gone: the message leaves the queue.
  virtual void left_outbox(const store::CountedMessage& message) = 0;
  // Up to which number its messages are in segments. If that is below `wanted` it writes more, and
  // Outbox::go_on() follows. None: it cannot write.
  virtual std::optional<std::uint64_t> write_for_outbox(std::uint64_t wanted) = 0;
  // Reads these messages, which ascend; Outbox::page_in() follows.
  virtual void read_for_outbox(std::vector<Position> positions) = 0;
  virtual MessageRef letter_of(const MessageRef& dead, Position position, DeathReason reason) = 0;
  // Routes a waiting letter again. Null: it still has no targets.
  virtual const DeadLetter* route_again(const Entry& dead, DeathReason reason) = 0;
  // It may be less busy now, or stuck.
  virtual void outbox_moved() = 0;

 protected:
  ~OutboxOwner() = default;
};

// Owned by its queue, from the first letter on.
class Outbox final : public runtime::Actor, private runtime::TurnTask {
 public:
  Outbox(Outboxes& shared, const cluster::metadata::QueueRecord& queue, OutboxOwner& owner);
  ~Outbox() override;
  Outbox(const Outbox&) = delete;
  Outbox& operator=(const Outbox&) = delete;

  // The message goes to the letter's targets, or waits for some. No entry: it never was in the
  // queue. `noted`: it outlives this process, so it is written down.
  void add(Entry entry, Terms terms, DeathReason reason, const DeadLetter& letter, bool noted);
  // Whether letters wait for targets that are full or missing. If not, they are dropped.
  void set_at_least_once(bool at_least_once);
  // The queue's messages that are here, in memory or paged out, and the size of their bodies.
  std::uint64_t messages() const { return messages_; }
  std::uint64_t body_bytes() const { return body_bytes_; }
  // So much is under way that nothing more should die by rule.
  bool is_busy() const {
    return letters_.size() >= runtime::kOutboxMessages || bytes_ >= runtime::kOutboxBytes ||
           (shared_.full() && !letters_.empty());
  }
  // So much that nothing should be handed out.
  bool is_full() const {
    return bytes_ >= runtime::kOutboxBytesMax || (shared_.full() && !letters_.empty());
  }
  // It is busy, and will be until a target comes back.
  bool is_stuck() const { return is_busy() && !pages_out_ && find_away() != nullptr; }
  std::vector<BlockedTarget> blocked_targets(std::uint64_t now_ms) const;
  // For a letter that never was in the queue, and so cannot be paged out.
  bool has_room_for(const DeadLetter& letter) const;
  // The run that begins with this number is safe, wherever the queue lives on.
  void kept(std::uint64_t first);
  void go_on() { shared_.shard_.flush_batches_at_turn_end(*this); }
  // The messages in memory, and those that are paged out.
  void for_each(const std::function<void(const Entry&, Terms)>& visit) const;
  void for_each_paged(const std::function<void(const store::CountedMessage&)>& visit) const;
  // What read_for_outbox() has found. The others are lost.
  void page_in(std::vector<store::StoredMessage>& messages);
  // What note_outbox() was told and is still under way.
  void visit_runs(const std::function<void(const OutboxRun&)>& visit) const;
  // Nothing more comes from here. `for_good`: the queue is gone; what can be sent is, and its
  // targets forget it. Otherwise another master goes on.
  void end(bool for_good);

  // --- what a former run has written down: before anything else, the messages in any order ---
  void restore(const std::vector<OutboxRun>& runs);
  // Nothing is sent as long as some of these messages are missing.
  bool empty() const { return letters_.empty() && awaited_.empty(); }
  bool awaits() const { return !awaited_.empty(); }
  bool awaits(std::uint8_t lane) const;
  bool awaits(Position position) const { return awaited_.contains(position); }
  void resume(Entry entry, Terms terms);
  // The same of one that is in a segment, and stays out of memory.
  void resume_paged(const store::CountedMessage& message, Terms terms);
  // Those of this lane up to there that have not come will not.
  void resume_without(Position up_to);

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  friend class Outboxes;

  struct Letter {
    Entry entry;
    Terms terms;
    MessageRef message;  // may be null while it has no targets
    DeathReason reason = DeathReason::kRejected;
    bool noted = false;
    std::uint32_t missing = 0;  // targets that have not settled it
    bool taken = false;         // by at least one target
    std::size_t weight() const;
  };
  struct PagedLetter {
    store::CountedMessage message;
    Terms terms;
    DeathReason reason = DeathReason::kRejected;
    bool noted = false;
    std::uint32_t missing = 0;
    bool taken = false;
  };
  using Letters = std::map<std::uint64_t, Letter>;
  using Line = OutboxLine;
  struct Awaited {
    std::uint64_t number = 0;
    DeathReason reason = DeathReason::kRejected;
    std::uint32_t missing = 0;
  };

  void turn_end() noexcept override;
  Line& line_to(const cluster::metadata::QueueRecord& target);
  void follow(Line& line, const cluster::metadata::QueueRecord& target);
  OutboxNumbers& numbers();
  void reserve_numbers(bool noted);
  // Gives the letter its number and its targets.
  void issue(Letter letter, const DeadLetter& dead);
  void renumber();
  void count_in(std::uint64_t body_size);
  void count_out(std::uint64_t body_size);
  void insert(std::uint64_t number, Letter letter);
  void note(std::uint64_t number, Position position, DeathReason reason, const DeadLetter& dead);
  // Letters from this number on are not written down safely.
  std::uint64_t unsafe_from() const;
  bool is_open(const Line& line) const;
  bool is_away(const Line& line) const;
  bool is_stalled(const Line& line) const { return line.silent || is_away(line); }
  // Who is waited for in vain; null: nobody.
  const Line* find_away() const;
  void hand_over(runtime::Qid target, Line& line, bool at_once);
  void ask_for_mark(runtime::Qid target, Line& line);
  void check_mark(Line& line, const Inspected& answer);
  void on_settled(Line& line, const Settled& settled);
  void hold(Line& line, std::uint64_t from);
  void note_refusal(Line& line);
  void pass_over_gone();
  Line& unrouted();
  bool is_orphan(std::uint64_t number) const;
  void route_again();
  void arrived(std::uint64_t number, bool taken);
  void tell_if_stuck();
  Letter take(Letters::iterator at);
  void watch_progress();
  void look_at_progress();
  void page_out();
  void ask_for_paged();
  // Reads the line's paged letters from that index on. False: that one is not paged.
  bool read_paged(const Line& line, std::size_t from, std::size_t most);
  void forget(const std::set<std::uint64_t>& numbers);

  Outboxes& shared_;
  OutboxOwner& owner_;
  const runtime::Qid queue_;
  const std::string vhost_;
  const std::string name_;
  const runtime::Address address_;
  OutboxNumbers numbers_;
  bool renumbering_due_ = false;  // nothing is sent until then
  Letters letters_;
  std::map<std::uint64_t, PagedLetter> paged_;
  std::map<Position, std::uint64_t> reading_;  // the numbers of those that are being read back
  std::unique_ptr<runtime::Timer>
      progress_timer_;      // null: it has not been busy since the last look
  bool pages_out_ = false;  // it waits for the disk in order to
  std::map<runtime::Qid, Line> lines_;
  std::size_t bytes_ = 0;
  std::vector<OutboxRun> runs_;     // of this turn, to be written down
  std::set<std::uint64_t> unkept_;  // the first numbers of runs that are not safe yet
  std::map<Position, Awaited> awaited_;
  bool told_ = false;
  std::uint64_t messages_ = 0;
  std::uint64_t body_bytes_ = 0;

  // --- at-least-once ---
  bool at_least_once_ = false;
  std::unique_ptr<runtime::Timer> retry_timer_;    // null: no target is full
  std::uint64_t retry_ms_ = 0;                     // the last pause; 0 after progress
  std::unique_ptr<runtime::Timer> routing_timer_;  // null: it is not running
  std::uint64_t routed_version_ = 0;               // of the metadata, at the last pass
  std::uint64_t routing_from_ = 0;                 // the next number of this pass; 0: none runs
};

}  // namespace ringtail::queue
