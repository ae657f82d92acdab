#pragma once

#include <cstdint>

namespace ringtail::cluster::metadata {

// MR17. The comparison of one former replica with a master that was elected on the evidence of too
// few disks (docs/decisions/0068-needless-loss-reports.md). A plain value inside FormerReplica.
//
//   kIdle --require()--> kPending --refute_loss_at()--> kMayRefuteLoss
//
// forget_loss() undoes the second step, and finish() returns to kIdle from either state.
class MasterComparison {
 public:
  enum class State : std::uint8_t {
    kIdle,           // no comparison is due
    kPending,        // the replica's next report shows whether the master lacks messages
    kMayRefuteLoss,  // that report also decides whether the view's last loss is withdrawn
  };
  // The fields of wire::FormerReplica. 0 means that a number is not set.
  struct Stored {
    std::uint64_t shared_below = 0;
    bool unchecked = false;
    std::uint64_t unchecked_since = 0;
    std::uint64_t settled_length = 0;
    std::uint64_t refutes_loss_at = 0;
    friend bool operator==(const Stored&, const Stored&) = default;
  };

  MasterComparison() = default;
  explicit MasterComparison(const Stored& stored) : stored_(stored) {}
  const Stored& stored() const { return stored_; }

  State state() const;
  // The state is not kIdle.
  bool pending() const { return stored_.unchecked; }
  // The revision in which the comparison last became pending; 0: the view was not direct.
  std::uint64_t since() const { return stored_.unchecked_since; }
  // Both are pending, and this replica has missed every election that the other one has.
  bool pending_as_long_as(const MasterComparison& other) const;
  // An election had too few witnesses. `revision` becomes since(), unless one is pending already.
  void require(std::uint64_t revision);
  void finish() { stored_.unchecked = false; }

  // The lowest position from which a master has restarted since the replica left; 0: none has. From
  // there on, a message that the master lacks was not necessarily removed.
  std::uint64_t shared_below() const { return stored_.shared_below; }
  // A master was elected with that length. Call this before require().
  void master_restarted(std::uint64_t length, bool direct);
  void set_shared_below(std::uint64_t position) { stored_.shared_below = position; }

  // The replica's first report since it left, or since unsettle(); 0: none. Messages that it has
  // received afterwards may never have reached the master's disk.
  std::uint64_t settled_length() const { return stored_.settled_length; }
  void settle(std::uint64_t length);
  // Makes the next report count as the first. False: there was none.
  bool unsettle();

  // The view's last loss is withdrawn only if the replica reports at least that length.
  void refute_loss_at(std::uint64_t length);
  bool refutes_loss(std::uint64_t length) const;
  void forget_loss() { stored_.refutes_loss_at = 0; }

  friend bool operator==(const MasterComparison&, const MasterComparison&) = default;

 private:
  Stored stored_;
};

}  // namespace ringtail::cluster::metadata
