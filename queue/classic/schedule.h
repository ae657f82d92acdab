// The order of a queue that delays: its messages by the time when they are due. A pure data
// structure, a part of QueueState.
//
// Each message has a place in the index. In memory are, with their content, those that are due
// next, up to a time (the head), and what has come since it was written; where all fit the head is
// everything. The others are on the disk, and come back before the head runs out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "queue/classic/due_index.h"
#include "queue/common/entry.h"
#include "queue/common/entry_fifo.h"
#include "queue/common/terms.h"

namespace ringtail::queue {

class Schedule {
 public:
  struct Kept {
    Entry entry;
    Terms terms;
  };
  static Due due_of(const Kept& one);

  // A message with the terms on which it came; one that does not expire is due at once.
  void push(Entry entry, Terms terms);
  // One that is on the disk alone; it counts behind end_push_paged().
  void push_paged(Due due);
  void end_push_paged();
  // Known by their index alone, or not at all yet, are the others.
  std::size_t here() const { return here_.size(); }
  // Much more is in memory than `keep` allows.
  std::uint64_t here_bytes() const { return here_bytes_; }
  bool is_long(HeadLimit keep) const {
    return here() > 2 * keep.messages || here_bytes_ > 2 * keep.bytes;
  }
  std::size_t size() const { return index_.size(); }

  // Whether the first one is in memory.
  bool first_is_here() const;
  // What one costs in memory with a number above that, on average of the newest.
  std::uint64_t mean_above(std::uint64_t number) const;
  // The first one, and its terms. Only when it is here.
  const Entry& front() const { return here_.find(index_.first().number)->second.entry; }
  Terms front_terms() const { return here_.find(index_.first().number)->second.terms; }
  Entry take(Terms& terms);
  // All that are in memory; nothing is left.
  EntryFifo take_all();

  // --- removing a message before it is due ---
  // Null: it is paged out, or not in the schedule.
  const Kept* find_here(std::uint64_t number) const;
  // The place of a message whose time is known only as exactly as it was stored.
  std::optional<Due> find_near(Due stored) const;
  // In the order in which they are due, until `visit` returns false.
  void visit_from(Due from, const std::function<bool(Due)>& visit) const {
    index_.visit_from(from, visit);
  }
  // `due` must be in the schedule. Returns whether the message was in memory.
  bool remove(Due due);

  // --- paging ---
  // Not everything is in memory, or will not be soon.
  bool has_tail() const { return head_end_ != kDueNever; }
  void end_tail() { head_end_ = kDueNever; }
  // Those up to number `up_to` are on the disk, too: of these some leave memory that are not among
  // the first `keep`. Looks at `limit` at most. Returns them, to be freed.
  EntryFifo page_out(HeadLimit keep, std::uint64_t up_to, std::size_t limit);
  // The numbers of those that should come back now, ascending; none: the head is long enough, or is
  // being made longer. Then page_in() for each, and head_is_here().
  std::vector<std::uint64_t> wanted(HeadLimit keep);
  // It was asked for and has not left since. False: it is of no use.
  bool page_in(Entry entry);
  // Calls `lost` for each that was asked for and did not come; it is forgotten.
  void head_is_here(const std::function<void()>& lost);

  // In the order of their numbers, from the first above `above` on, until `visit` returns false.
  using Visit = std::function<bool(const Entry&, Terms)>;
  void visit_above(std::uint64_t above, const Visit& visit) const;

 private:
  DueIndex index_;
  std::map<std::uint64_t, Kept> here_;  // by number
  std::uint64_t here_bytes_ = 0;
  Due head_end_ = kDueNever;            // all before it are here, but for those `asked_` for
  std::map<std::uint64_t, Due> asked_;  // by number
  std::uint64_t looked_up_to_ = 0;      // by page_out(), which goes round
  std::vector<Due> pushed_;             // by push_paged(), not in the index yet
};

}  // namespace ringtail::queue
