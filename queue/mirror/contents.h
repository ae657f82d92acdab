// A slave's copy of a queue: its messages by number, and what of them is on the disk. It has no
// consumers, and nothing happens to it but what the master says.
//
// The last messages are in memory. Where they are many, those before them are on the disk alone, up
// to paged_up_to(), and the copy knows how many these are: as a restart finds a queue, so that a
// slave that becomes the master serves at once. What leaves says itself what it was
// (queue/mirror/changes.h), so that nothing has to be read for that.
//
// A copy that joins gets older messages and, at the same time, those that are new. To the disk they
// go in the order of their numbers: up to stored_up_to() all that is alive is in the store, and
// what is above gets there when what lies before has come. New ones that find no room are forgotten
// until then, and asked for like older ones.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "broker/runtime/shard.h"
#include "cluster/metadata/records.h"
#include "queue/common/message.h"
#include "queue/common/side_tables.h"
#include "queue/common/terms.h"
#include "queue/mirror/changes.h"
#include "queue/mirror/message_blocks.h"
#include "queue/mirror/mirror_disk.h"
#include "queue/store/queue_store.h"

namespace ringtail::queue {

// A message of a queue outside of the order in which it is delivered.
struct KeptMessage {
  MessageRef message;
  Position position = 0;
  Terms terms;
};

// The lane of a message's priority.
std::uint8_t lane_in(const cluster::metadata::QueueRecord& record, const Message& message);

// Owned by its mirrored queue, on its shard.
class Contents final : private store::MemoryHolder {
 public:
  // `stores`: null where nothing is kept on a disk. `joined`: which of the node's copies this is
  // (QueueMember::joined). One that began anew has files of its own, so that what a former one left
  // behind is never taken for its.
  Contents(runtime::Shard& shard, std::uint64_t joined, store::StoreShard* stores,
           ContentsOwner& owner);
  ~Contents();
  Contents(const Contents&) = delete;
  Contents& operator=(const Contents&) = delete;

  // The number that the next message gets; 0: it is not known yet.
  std::uint64_t next() const { return next_; }
  void set_next(std::uint64_t next) {
    if (next_ == 0) new_from_ = next;
    next_ = next;
  }
  // Every purge to come takes what is below that number.
  void note_sure(std::uint64_t number) { sure_up_to_ = std::max(sure_up_to_, number - 1); }

  // The next message. `in_order`: nothing before it is missing, so that it goes to the disk.
  void push(PublishedMessage message, bool in_order);
  // An older one, of a copy that joins: in the order of their numbers.
  void insert(KeptMessage message);
  // What has left stays away, whatever comes later of a copy that joins (`remember`).
  void remove(const MessageRun& run, bool remember);
  // `stored`: the store has all messages, so that it takes their rows.
  void apply_row(SideRow row, bool stored);
  // Of a snapshot; skipped if its message has left. The store takes it with store_rows().
  void restore_row(const SideRow& row);
  void store_rows();
  // False: it spares what is on the disk alone, against what note_sure() was told.
  bool purge(std::uint64_t up_to, const std::vector<MessageRun>& kept, bool remember);
  // A copy that joins has all up to there.
  void came_up_to(std::uint64_t number);
  // Whether there is room for more of what is older.
  bool has_room() const;
  // It is above its allowance, and a write that is under way will change that.
  bool is_paging_out() const;
  // Makes some: new messages that are not in the store are forgotten.
  void forget_new();
  // Those up to this number were. 0: none.
  std::uint64_t forgotten_up_to() const { return forgotten_up_to_; }
  // From this number on it has what is new; 0: it does not know yet.
  std::uint64_t new_from() const {
    return forgotten_up_to_ == 0 ? new_from_ : forgotten_up_to_ + 1;
  }
  // Puts some of what is above stored_up_to() into the store; false: there is no more.
  bool store_some();
  std::uint64_t stored_up_to() const { return disk_.stored_up_to(); }
  // MR20. Forgets all that is above, and what it knows of uncommitted removals.
  void roll_back();
  // Numbers that have left, of a copy that joins: to be remembered until completed().
  const store::RangeSet& gone() const { return gone_; }
  void completed() {  // nothing is missing any more: what is new stays
    whole_ = true;
    gone_.clear();
  }

  MirrorDisk& disk() { return disk_; }
  // Leaves the disk what need not be in memory, too.
  void end_turn();

  std::size_t size() const { return messages_.size() + on_disk_.count; }
  std::size_t lanes() const { return disk_.lanes(); }

  // --- changing hands ---
  // What is on the disk alone.
  struct OnDisk {
    std::uint64_t up_to = 0;  // all that is alive up to there, and nothing above
    std::uint64_t count = 0;
    std::uint64_t bytes = 0;  // of the bodies
    std::uint64_t expiring = 0;
    std::map<std::uint8_t, std::uint64_t> lanes;  // how many of each
  };
  const OnDisk& on_disk() const { return on_disk_; }
  // All messages that are in memory, in the order of their numbers; takes them out.
  void drain(const std::function<void(KeptMessage&)>& take);
  store::QueueStore* store() const { return disk_.store(); }
  // The store goes on under another owner; null: there is none. Only behind drain().
  std::unique_ptr<store::QueueStore> take_store();
  // A store that has everything up to `stored_up_to`, of what is here too. Only once.
  void set_store(std::unique_ptr<store::QueueStore> store, OnDisk on_disk,
                 std::uint64_t stored_up_to);
  // Messages that have left here, by number, and of which the ring is still to say so; or not, if
  // it never heard of it: then they are to leave everywhere.
  using Absent = std::map<std::uint64_t, store::CountedMessage>;
  const Absent& absent() const { return absent_; }
  void set_absent(Absent absent) { absent_ = std::move(absent); }
  // The same of a purge: all up to `up_to` have left here but those `kept`.
  struct Purge {
    std::uint64_t up_to = 0;  // 0: there was none
    Absent kept;
  };
  const Purge& purged() const { return purged_; }
  void set_purged(Purge purge) { purged_ = std::move(purge); }
  SideTables& tables() { return tables_; }
  // All of it goes, on the disk too.
  void erase();
  // Of a durable queue: see QueueStore. `owner` has the contents from then on.
  void retain(ContentsOwner& owner);
  void reinstate(ContentsOwner& owner);
  // Like erase(), but files that hold messages are set aside. To be destroyed next.
  void quarantine();
  void visit_above(std::uint64_t above, const store::StoreOwner::Visit& visit) const {
    disk_.visit_above(above, visit);
  }

 private:
  using Slot = MessageBlocks::Slot;

  void add(std::uint64_t number, MessageRef message, Terms terms, std::uint8_t lane);
  void forget(NumberRange numbers);
  void remove_from_memory(NumberRange numbers);
  void remove_from_disk(const MessageRun& run);
  void purge_disk(const std::vector<MessageRun>& kept);
  void end_purge(const std::vector<MessageRun>& kept);
  // It is not here any more, as absent() and purged() have it.
  bool has_left(std::uint64_t number) const;
  void look_at_backlog();
  void page_out(std::uint64_t up_to);
  void report_memory();
  void memory_wanted() noexcept override { disk_.owner().contents_kept(); }

  runtime::Shard& shard_;
  store::StoreShard* const stores_;
  // A master of 0.3.0 or earlier sends transient messages even if the queue stores everything.
  const bool persists_all_;
  MessageBlocks messages_;
  std::uint64_t next_ = 1;
  std::uint64_t sure_up_to_ = 0;
  std::uint64_t new_from_ = 0;
  std::uint64_t forgotten_up_to_ = 0;
  bool whole_ = false;    // completed()
  store::RangeSet gone_;  // numbers, of a copy that joins
  Absent absent_;
  Purge purged_;
  SideTables tables_;
  OnDisk on_disk_;
  MirrorDisk disk_;
};

}  // namespace ringtail::queue
