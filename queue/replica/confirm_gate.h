// Decides whether a master may confirm what all in-sync replicas have: enough of them must be in
// sync (MR18), and the metadata must no longer count on former replicas that lack it (MR16).
#pragma once

#include <cstdint>

#include "queue/replica/membership.h"
#include "queue/store/replica_store.h"

namespace ringtail::queue {

// Owned by a Master.
class ConfirmGate {
 public:
  explicit ConfirmGate(Membership& own) : own_(own) {}

  void view_changed(std::uint64_t in_sync);
  // The queue is no longer mirrored.
  void open() { lacks_majority_ = has_complete_former_ = has_excess_slack_ = false; }
  bool is_open() const { return !lacks_majority_ && !has_complete_former_; }
  // False: ask again with the next view or tick. `store`: the master's, or null.
  bool admits(bool persistent, store::ReplicaStore* store);
  // GM16. The view allows more replicas to lag than it should. lower_slack() proposes less as soon
  // as it may; it is to be called in every turn.
  bool has_excess_slack() const { return has_excess_slack_; }
  void lower_slack(store::ReplicaStore* store);
  // MR17. A former replica that has not been compared yet may still replace this master.
  bool is_provisional() const;

 private:
  bool may_outdate(store::ReplicaStore* store) const;
  bool awaits_comparison() const;

  Membership& own_;
  std::uint64_t led_since_ms_ = 0;
  std::uint64_t ask_again_ms_ = 0;
  std::uint64_t lowered_revision_ = 0;  // the last one for which it proposed less slack
  std::uint64_t lowered_ms_ = 0;
  bool has_excess_slack_ = false;
  bool lacks_majority_ = false;
  bool has_complete_former_ = false;
  bool sole_ = false;
};

}  // namespace ringtail::queue
