// What a Replica keeps the same on all nodes: the contents of one type of queue. It is either the
// master, which serves clients and appends entries to the ring, or a mirror, which applies them.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/runtime/letter.h"
#include "gm/entry.h"
#include "queue/replica/replica_reporter.h"

namespace ringtail::queue {

// Each call is for a whole request, ring entry or turn; none is for a single message.
class ReplicatedState {
 public:
  // --- roles ---
  virtual bool is_master() const = 0;
  // True if this replica is the master and has begun to serve clients in the current epoch.
  virtual bool serves() const = 0;
  // Makes this replica serve as the master. Called when it leads the ring and all earlier entries
  // are committed and applied. Returns false if it needs another turn; the call is then repeated.
  virtual bool begin_to_serve() = 0;
  // Turns the master into a mirror.
  virtual void demote() = 0;
  // The ring has a new view. `alone`: this view or the previous one has no other member.
  virtual void view_changed(bool new_epoch, bool alone) = 0;

  // --- the ring's entries ---
  // Applies the next entry of the ring's log. The entry may be uncommitted: an in-sync mirror
  // applies entries on arrival (GM14), and a new master applies those that it takes over (GM15). A
  // serving master and a joining mirror get only committed entries. The ring never withdraws an
  // applied entry; a replica whose entry the next master lacks must rejoin (GM7).
  virtual void apply(gm::Number entry) = 0;
  // MR9. This replica will never apply these entries: the ring has truncated them, or the
  // membership ended before they were known to be committed.
  virtual void set_aside(const std::vector<const gm::Entry*>& entries) = 0;
  // GM8. This joining mirror has missed entries, and its log continues after the gap. Returns false
  // if the mirror cannot catch up from there and must rejoin.
  virtual bool restart_behind_gap() = 0;
  // True while this replica cannot apply entries. The ring then drops them, and asks the master to
  // resend once this returns false.
  virtual bool holds_entries() const = 0;

  // --- messages ---
  // Handles a client's request. Called only while serves() is true.
  virtual void handle(runtime::LetterPtr request) = 0;
  // Handles a catch-up request or reply from another replica.
  virtual void handle_sync(runtime::LetterPtr letter) = 0;

  // --- time ---
  // Called at the end of a turn, before and after the ring sends its frames.
  virtual void begin_turn_end() = 0;
  virtual void end_turn() = 0;
  // The time until this replica needs tick(), or 0 if it needs none.
  virtual std::uint64_t tick_ms() const = 0;
  virtual void tick() = 0;

  // --- the disk ---
  // The replica's files, or null if it has nothing on disk.
  virtual store::ReplicaStore* store() = 0;
  // The number that the replica's next message gets. Elections compare these numbers.
  virtual std::uint64_t length() const = 0;
  // What this node reports to the metadata (MR14, MR17). While the node joins and retains a former
  // replica (MR15), the result describes that one. Otherwise it describes the current replica,
  // which the caller has found to be `damaged` or not.
  virtual ReplicaCondition condition(bool damaged) = 0;

 protected:
  ~ReplicatedState() = default;
};

}  // namespace ringtail::queue
