// The messages of one queue in their order: those that are ready to be delivered. A pure data
// structure: it knows no consumers, letters or shards, so that a replica of the queue can apply the
// same changes. What was taken is its taker's until it is dropped or put back.
//
// Order: every message has a position, given when it is pushed; in a queue with priorities the
// level is its upper part, so that the order of positions is always the order of delivery. The next
// one is the one with the smallest position: messages that were never taken lie in a fifo for each
// level, messages that came back in ReturnedMessages.
//
// With Ordering::kWeighted, that holds within each level only: messages that came back go first,
// and the lowest level gets every third delivery while its next message is the oldest.
//
// A queue that delays has another order (schedule.h), and one lane.
//
// A long line need not be in memory: its head is, so that there is something to deliver, then come
// messages that are paged out (counted here, kept by queue/store/), and behind them its tail, which
// is paged out as it grows. A line without messages that are paged out is a head alone.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "broker/runtime/check.h"
#include "queue/classic/expiries.h"
#include "queue/classic/returned_messages.h"
#include "queue/classic/schedule.h"
#include "queue/common/entry.h"
#include "queue/common/entry_fifo.h"
#include "queue/common/terms.h"
#include "queue/store/range_set.h"
#include "queue/store/segment_table.h"

namespace ringtail::queue {

enum class Ordering : std::uint8_t {
  kStrict,    // by priority
  kWeighted,  // the same, but the lowest level does not starve
  kByTime,    // in the order in which messages expire
};

// Lives in its queue, on the queue's shard.
class QueueState {
 public:
  // With levels 0 (a message's default) to `max_priority`, which comes first.
  explicit QueueState(std::uint8_t max_priority = 0, Ordering ordering = Ordering::kStrict);
  QueueState(const QueueState&) = delete;
  QueueState& operator=(const QueueState&) = delete;

  // Behind all others of its level. Priorities above the highest level count as that.
  Position push(MessageRef message, Terms terms, std::uint8_t priority);
  // The same where the message never expires and there is one level.
  Position push(MessageRef message) {
    RT_DCHECK(upper_ == nullptr, "a message without its level");
    const Position position = next_position_++;
    ready_bytes_ += message->body_size();
    ++ready_;
    lowest_.in->entries.push(Entry(std::move(message), position));
    return position;
  }
  // The same as push() and take() when nothing is ready, without the way through the fifo.
  Entry pass(MessageRef message) {
    RT_DCHECK(upper_ == nullptr, "a message without its level");
    RT_DCHECK(ready() == 0, "a message must not overtake others");
    return Entry(std::move(message), next_position_++);
  }
  Entry pass(MessageRef message, std::uint8_t priority);
  // Whether the next one is here: something is ready, and its first message is not paged out.
  bool can_take() const {
    if ((paged_ | returned_.released()) == 0) [[likely]]
      return ready_ > 0;
    return ready_ > 0 && first_is_here();
  }
  // The next one, and its terms. Only when can_take().
  Entry take(Terms& terms) {
    RT_DCHECK(can_take(), "take from a queue that has none here");
    if (!simple_) [[unlikely]]
      return take_any(terms);
    Entry entry = lowest_.head.entries.pop();
    --ready_;
    ready_bytes_ -= entry.message()->body_size();
    return entry;
  }
  // The first message of the lane of `up_to` that was never taken. None if it is behind `up_to`,
  // or not in memory.
  Entry take_fresh(Position up_to, Terms& terms);
  // The next one. Only when can_take().
  const Entry& front() const;
  // The terms of the next one. Only when can_take().
  Terms front_terms() const;
  // An entry that was taken returns to its place; `redelivered` marks it, false leaves its mark as
  // it is.
  void put_back(Entry entry, Terms terms, bool redelivered);
  // All that is ready, in no useful order; what is paged out counts no more.
  std::vector<EntryFifo> take_all();
  // Removes the messages in memory that have these numbers, of which `highest` is the last.
  std::vector<store::CountedMessage> remove_resident(const store::RangeSet& numbers,
                                                     std::uint64_t highest);

  // --- paging; a lane is a level by its distance from the highest ---
  std::size_t lanes() const { return upper_ == nullptr ? 1 : upper_->lines.size() + 1; }
  // The number that the next message gets; messages of all levels are counted together.
  std::uint64_t next_number() const { return next_position_; }
  // The position that push() or pass() would give now.
  Position next_position(std::uint8_t priority) const;
  std::uint64_t paged() const { return paged_; }
  // Something is paged out, or about to be.
  bool has_tail() const;
  std::uint64_t paged(std::uint8_t lane) const {
    return schedule_ != nullptr ? paged_ : line_at(lane).paged;
  }
  // Messages of the lane's head, where it is followed by messages that are paged out.
  std::size_t head_size(std::uint8_t lane) const { return line_at(lane).head.entries.size(); }
  std::size_t tail_size(std::uint8_t lane) const { return line_at(lane).tail_size(); }
  std::uint64_t head_bytes(std::uint8_t lane) const { return line_at(lane).head.entries.bytes(); }
  // Of the ready messages in memory that were never taken, as the memory budget counts them.
  std::uint64_t waiting_bytes() const;
  // Keeps what fits into `keep`, and at least one message, as the lane's head: what follows becomes
  // its tail. Only when it has none.
  void begin_tail(std::uint8_t lane, HeadLimit keep);
  // The number of the last message of the lane's head, which must not be empty.
  std::uint64_t head_end(std::uint8_t lane) const;
  // Takes the end of the lane's head out of memory, all that does not fit into `keep`, and perhaps
  // all of it. It is kept elsewhere. Returns it, to be freed.
  EntryFifo page_out_head(std::uint8_t lane, HeadLimit keep);
  // At least the first message of the lane's head fits into the result.
  HeadLimit with_first(std::uint8_t lane, HeadLimit keep) const;
  // Takes the tail's first messages up to this number out of memory, `limit` at most: they are kept
  // elsewhere. Returns them, to be freed.
  EntryFifo page_out(std::uint8_t lane, std::uint64_t up_to, std::size_t limit);
  // The next message of the lane that was paged out is here again.
  void page_in(MessageRef message, Position position, Terms terms, bool redelivered);
  // The same; but it is not to be delivered.
  void page_lost(std::uint8_t lane, std::uint64_t body_size, bool expires);
  // What a restart found: messages that are paged out. Before anything else.
  void restore_paged(std::uint8_t lane, std::uint64_t count, std::uint64_t bytes,
                     std::uint64_t expiring);
  // The same: one that is in memory, behind all others of its lane.
  void restore(MessageRef message, Position position, Terms terms, bool redelivered);
  void restore_next(std::uint64_t number) { next_position_ = number; }

  // --- messages that came back; only their bodies may be changed here (released_bodies.h) ---
  ReturnedMessages& returned() { return returned_; }
  const ReturnedMessages& returned() const { return returned_; }
  bool next_lacks_body() const {
    return returned_.released() > 0 && returned_comes_first(first_line()) &&
           returned_.first().entry.message()->body_released();
  }

  // --- paging by time ---
  bool by_time() const { return schedule_ != nullptr; }
  // Messages in memory; the head is what is due before all that is not.
  std::size_t here() const { return schedule_->here(); }
  bool is_long(HeadLimit keep) const { return schedule_->is_long(keep); }
  // Messages must be added and removed through this class, which counts them.
  Schedule& schedule() { return *schedule_; }
  // Removes a message that is in the schedule, whether it is in memory or paged out.
  void withdraw(Due due, std::uint64_t body_size, bool expires);
  EntryFifo page_out_late(HeadLimit keep, std::uint64_t up_to, std::size_t limit);
  // As Schedule has it.
  std::vector<std::uint64_t> wanted(HeadLimit keep) {
    return knows_all_ ? schedule_->wanted(keep) : std::vector<std::uint64_t>();
  }
  void page_in_head(std::vector<Entry>& entries);
  // What restore_paged() counted has to be found before anything is ready.
  bool knows_all() const { return knows_all_; }
  void found(std::uint64_t due_ms, std::uint64_t number, std::uint64_t body_size);
  // It is not to be delivered, but has been found.
  void found_letter(std::uint64_t body_size);
  // What was counted and not found is not there, and the other way round. Returns how many messages
  // are lost; below 0: more were there.
  std::int64_t found_all();
  // Every message here with a number above `above`: those that wait, of each lane in order until
  // `visit` returns false for that lane, then those that came back, in no order.
  using Visit = std::function<bool(const Entry&, Terms, Whereabouts)>;
  void visit_above(std::uint64_t above, const Visit& visit) const;
  // Both visit messages behind `after` in its lane, in order, until `visit` returns false. Those
  // before what is paged out are the first `returned_max` that came back, then the head. Not for a
  // queue that is ordered by time.
  using VisitReady = std::function<bool(const Entry&, Terms)>;
  void visit_head(Position after, std::size_t returned_max, const VisitReady& visit) const;
  void visit_tail(Position after, const VisitReady& visit) const;

  std::size_t ready() const { return ready_; }
  // Of their bodies.
  std::uint64_t ready_bytes() const { return ready_bytes_; }
  // Those of them that expire.
  std::size_t ready_expiring() const { return ready_expiring_; }

 private:
  // Messages side by side.
  struct Zone {
    EntryFifo entries;
    Expiries expiries;
  };
  // The messages of one level that were never taken.
  struct Line {
    Line() = default;
    Line(const Line&) = delete;
    Line& operator=(const Line&) = delete;

    Zone head;
    std::unique_ptr<Zone> tail;  // only behind messages that are paged out, or about to be
    Zone* in = &head;            // where new ones go
    std::uint64_t paged = 0;
    Position last = 0;  // pushed last; kept only where there are levels

    std::size_t tail_size() const { return tail == nullptr ? 0 : tail->entries.size(); }
    bool empty() const { return head.entries.empty() && paged == 0 && tail_size() == 0; }
  };
  // The levels above the lowest.
  struct Upper {
    explicit Upper(std::size_t levels) : lines(levels) {}
    std::vector<Line> lines;                     // level 1 comes first
    std::array<std::uint64_t, 4> occupied = {};  // a bit for each line that is not empty
    bool weighted = false;
    // Messages taken from these lines since the last one from the lowest, up to the weight.
    std::uint8_t streak = 0;
    // The highest line that is not empty; null: none.
    Line* highest();
    bool idle() { return streak == 0 && highest() == nullptr; }
    void pushed(std::size_t line) { occupied[line / 64] |= std::uint64_t{1} << line % 64; }
    void emptied(std::size_t line) { occupied[line / 64] &= ~(std::uint64_t{1} << line % 64); }
  };
  using Returned = ReturnedMessages::Returned;

  std::uint8_t level_of(std::uint8_t priority) const;
  Position position_of(std::uint8_t level);
  // The line with the next fresh message.
  Line& first_line() const {
    if (upper_ != nullptr) [[unlikely]] {
      Line* const line = upper_->highest();
      if (line != nullptr && !yields_to_lowest(*line)) return *line;
    }
    return const_cast<Line&>(lowest_);
  }
  bool yields_to_lowest(const Line& upper) const;
  // What came back was taken once, so that it lies before all that is paged out in its line.
  bool returned_comes_first(const Line& line) const;
  bool first_is_here() const;
  void advance(Line& line);
  const Line& line_at(std::uint8_t lane) const;
  Line& line_at(std::uint8_t lane) {
    return const_cast<Line&>(static_cast<const QueueState*>(this)->line_at(lane));
  }
  void add_to_schedule(Entry entry, Terms terms);
  Entry take_any(Terms& terms);

  // Whether one fifo is all there is: only the lowest level is in use, and nothing came back,
  // expires or is paged out.
  bool is_simple() const {
    return (upper_ == nullptr || upper_->idle()) && schedule_ == nullptr && returned_.empty() &&
           ready_expiring_ == 0 && lowest_.in == &lowest_.head;
  }

  bool simple_ = true;  // only when is_simple(); take_any() looks again
  Position next_position_ = 1;
  std::size_t ready_ = 0;
  std::uint64_t ready_bytes_ = 0;
  std::size_t ready_expiring_ = 0;
  std::uint64_t paged_ = 0;  // of the ready ones
  Line lowest_;
  std::unique_ptr<Upper> upper_;  // none: one level
  ReturnedMessages returned_;
  // Null: the order is that of the positions.
  std::unique_ptr<Schedule> schedule_;
  // What restore_paged() counted and found() did not.
  struct Unknown {
    std::int64_t count = 0;
    std::int64_t bytes = 0;
  };
  Unknown unknown_;
  bool knows_all_ = true;
};

}  // namespace ringtail::queue
