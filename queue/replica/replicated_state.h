// What a Replica keeps the same on all nodes: the contents of one type of queue. It is either the
// master, which serves clients and appends entries to the ring, or a mirror, which applies them.
#pragma once

#include <cstdint>
#include <optional>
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
  // It is the master, and has begun to serve clients in this epoch.
  virtual bool serves() const = 0;
  // The replica leads, and all earlier entries are committed and applied. False: a mirror needs
  // another turn before it can be promoted.
  virtual bool begin_to_serve() = 0;
  // The master becomes a mirror.
  virtual void demote() = 0;
  // The ring has a new view. `alone`: this is the only replica, or was until now.
  virtual void view_changed(bool new_epoch, bool alone) = 0;

  // --- the ring's entries ---
  // The next entry is committed.
  virtual void apply(gm::Number entry) = 0;
  // These will never be committed, or it will never be known.
  virtual void set_aside(const std::vector<const gm::Entry*>& entries) = 0;
  // A joining mirror has missed entries, and starts again behind them. False: it cannot, and must
  // rejoin.
  virtual bool restart_behind_gap() = 0;
  // It cannot apply entries at present. They are sent again afterwards.
  virtual bool holds_entries() const = 0;

  // --- messages ---
  // A client's request, once it serves().
  virtual void handle(runtime::LetterPtr request) = 0;
  // Another replica's message that is not a frame of the ring, for catching up.
  virtual void handle_sync(runtime::LetterPtr letter) = 0;

  // --- time ---
  // Before and after the ring sends what the turn has gathered.
  virtual void begin_turn_end() = 0;
  virtual void end_turn() = 0;
  // How soon it wants tick(); 0: never.
  virtual std::uint64_t tick_ms() const = 0;
  virtual void tick() = 0;

  // --- the disk ---
  // Null: it has nothing on disk.
  virtual store::ReplicaStore* store() = 0;
  // The number that its next message gets. Elections compare it.
  virtual std::uint64_t length() const = 0;
  // Its deduplication window has keys, which outlive their messages.
  virtual bool has_window_keys() const = 0;
  // Of a replica that resumes: how many numbers at the end of length() it has not written.
  virtual std::uint64_t transient_tail() const = 0;
  // Of the former replica that it keeps intact while it joins (MR15), if there is one.
  virtual std::optional<ReplicaCondition> retained_condition() = 0;

 protected:
  ~ReplicatedState() = default;
};

}  // namespace ringtail::queue
