// Ready messages that a queue has taken out of its order, so that others can pass: each waits for
// the time of its retry, for the turn of its group, or behind the other ready messages. They return
// as requeued messages do. A pure data structure; DeliveryGate decides what is parked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "queue/classic/features/group_turns.h"
#include "queue/classic/features/sorted_list.h"
#include "queue/common/entry.h"
#include "queue/common/terms.h"

namespace ringtail::queue {

class ParkedMessages {
 public:
  struct Parked {
    Entry entry;
    Terms terms;
    std::uint64_t waits_for = 0;  // a GroupKey, a time with kRetryBit, or a turn with kDeferredBits

    Position key() const { return entry.position(); }
    bool is_retry() const { return (waits_for & kDeferredBits) == kRetryBit; }
    bool is_deferred() const { return (waits_for & kDeferredBits) == kDeferredBits; }
  };

  bool empty() const { return messages_.empty(); }
  std::size_t size() const { return messages_.size(); }
  std::uint64_t body_bytes() const { return body_bytes_; }
  std::size_t expiring() const { return by_expiry_.size(); }

  // --- times, which are those of the shard's monotonic clock ---
  // When the first message is due or expires; none: no message waits for a time.
  std::optional<std::uint64_t> first_time_ms() const;
  // That message.
  Parked take_first_by_time() { return take(first_by_time()->position); }

  // --- retries ---
  void add_retry(Entry entry, Terms terms, std::uint64_t due_ms);
  std::size_t retries() const { return by_time_.size(); }
  // Only when there are retries.
  std::uint64_t first_due_ms() const { return by_time_.front().order; }

  // --- groups ---
  void add_blocked(Entry entry, Terms terms, GroupKey group);
  std::size_t blocked() const { return by_group_.size(); }
  std::size_t blocked_groups() const { return blocked_groups_; }
  std::optional<Parked> take_first_of(GroupKey group);

  // --- messages that were sent to the back, in the order in which that happened ---
  struct Deferred {
    std::uint64_t turn = 0;
    Position position = 0;
    std::uint64_t behind = 0;  // the number of the last message that goes before it
    std::uint64_t key() const { return turn; }
  };
  void add_deferred(Entry entry, Terms terms, std::uint64_t behind);
  std::size_t deferred() const { return by_turn_.size(); }
  // Both only when there are such messages.
  const Deferred& first_deferred() const { return by_turn_.front(); }
  Parked take_first_deferred() { return take(first_deferred().position); }

  // --- all of them, in the order of their positions ---
  // Both only when not empty.
  Position first_position() const { return messages_.front().key(); }
  Parked take_first() { return take(first_position()); }
  // Those behind `after` in its lane, until `visit` returns false.
  void visit_behind(Position after, const std::function<bool(const Entry&, Terms)>& visit) const;

  // --- bodies (released_bodies.h) ---
  // Of the messages that have their bodies, as the memory budget counts them.
  std::uint64_t resident_bytes() const { return resident_bytes_; }
  // Of messages with numbers up to `up_to`, which are on the disk, until `keep_bytes` are left.
  // Returns whether it has released any.
  bool release_bodies(std::uint64_t up_to, std::uint64_t keep_bytes);

 private:
  static constexpr std::uint64_t kRetryBit = std::uint64_t{1} << 63;
  static constexpr std::uint64_t kDeferredBits = std::uint64_t{3} << 62;
  struct Reference {
    std::uint64_t order = 0;
    Position position = 0;
    std::pair<std::uint64_t, Position> key() const { return {order, position}; }
  };

  void add(Parked parked);
  Parked take(Position position);
  const Reference* first_by_time() const;
  const Reference* first_of(GroupKey group) const;
  MessageRef stand_in_for(const Message& message);

  SortedList<Parked> messages_;
  SortedList<Reference> by_time_;
  SortedList<Reference> by_expiry_;
  SortedList<Reference> by_group_;
  SortedList<Deferred> by_turn_;
  SortedList<Reference> resident_;  // by number
  // By body size and persistence. Sharing them more than halves the memory of a waiting message.
  std::map<std::pair<std::uint64_t, bool>, MessageRef> stand_ins_;
  std::uint64_t last_turn_ = 0;
  std::uint64_t body_bytes_ = 0;
  std::uint64_t resident_bytes_ = 0;
  std::size_t blocked_groups_ = 0;
};

}  // namespace ringtail::queue
