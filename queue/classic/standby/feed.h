// One session in which a standby reads a queue of the primary (docs/decisions/0097-standby.md).
//
// It first lists which of the standby's messages have left, then reads the newer ones from the
// queue as a joining mirror would, and then passes on the changes as they happen. If those do not
// fit into the node's budget, it drops them and reads from the queue again.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "broker/runtime/memory_account.h"
#include "queue/classic/features/backlog_walk.h"
#include "queue/classic/standby/change_tap.h"
#include "queue/common/feed.h"

namespace ringtail::queue {

// Owned by a StandbyPort. Ends before the queue's store.
class Feed final : private ChangeTap {
 public:
  // The standby has nothing above number `after`.
  Feed(QueueParts& queue, std::uint64_t after);
  ~Feed();
  Feed(const Feed&) = delete;
  Feed& operator=(const Feed&) = delete;

  // After kLater, call it again with the same arguments in the queue's next turn.
  BacklogWalk::Step read(const wire::FeedCall& call, wire::FeedResult& result);
  // The highest number that the session has been given.
  std::uint64_t sent() const { return sent_; }
  // It has had to drop removals, so the standby needs a new session.
  bool is_broken() const { return phase_ == Phase::kBroken; }

 private:
  enum class Phase : std::uint8_t { kListing, kCopying, kLive, kBroken };

  void store_last_number();
  BacklogWalk::Step list();
  BacklogWalk::Step copy(std::size_t limit, wire::FeedResult& result);
  void take_added(std::size_t limit, wire::FeedResult& result);
  // True: none is left.
  bool take_rows(std::size_t limit);
  void finish(const wire::FeedCall& call, wire::FeedResult& result);
  void put(std::uint64_t number, const Message& message, Terms terms);
  // Makes `number` known to the standby, by a message that leaves at once.
  void put_placeholder(std::uint64_t number);
  // False: there is no room, and the buffered additions have been dropped.
  bool charge(std::size_t bytes);
  void drop_buffer();
  void note_removed(std::uint64_t first, std::uint64_t last);

  // --- ChangeTap ---
  void added(CopiedMessage message) override;
  void removed(std::uint64_t number) override { note_removed(number, number); }
  void purged(const std::vector<store::CountedMessage>& spared) override;
  void row_written(const SideRow& row) override;

  QueueParts& queue_;
  MasterPort port_{queue_};
  BacklogWalk walk_;
  runtime::MemoryAccount memory_;
  Phase phase_ = Phase::kListing;
  std::uint64_t listed_ = 0;
  std::uint64_t copied_;  // kCopying continues above this number
  std::uint64_t sent_;
  std::optional<std::uint64_t> next_row_;  // of the rows from before kLive; none: all are sent
  bool has_last_number_ = false;           // the queue is frozen, and its disk gets that number

  // --- what has happened since the last read ---
  std::deque<CopiedMessage> added_;
  std::deque<SideRow> rows_;
  std::size_t buffered_bytes_ = 0;  // of those two
  store::RangeSet removed_;
  std::size_t removed_bytes_ = 0;
  std::uint64_t last_removed_ = 0;

  // --- of the read in progress ---
  wire::FeedPage page_;
  std::size_t weight_ = 0;
};

}  // namespace ringtail::queue
