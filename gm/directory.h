// Where a ring's views come from. The directory agrees on them with the other nodes (cluster/ has
// one on Raft); members learn of a view by Member::set_view(), and may ask for another one.
#pragma once

#include <cstdint>

#include "gm/ring_view.h"

namespace ringtail::gm {

// A change of one view: it happens only if the view is still the one that it was proposed for (GM9:
// compare and set), so that a proposal that comes late changes nothing.
struct ViewChange {
  enum class Kind : std::uint8_t {
    kAdmit,  // a member that joins is in sync from here on
    kEvict,  // a member joins again from here on
    // Never by a Member: one that joins is the master, since nobody in sync is left, or the master
    // confirms that it lives (GM11); and one whose life has ended says how much it had (`length`),
    // when a master is elected.
    kLead,
    kOffer,
    // Nor these, which concern former replicas (queue/mirror/README.md).
    kDamaged,  // the replica's files are missing or corrupt
    kOutdate,  // the master is about to confirm what former replicas lack
    kReport,   // a former replica is readable up to `length`
    kAhead,    // the same, and it has messages beyond the position that the master restarted from
    // In direct views, by the master. All but kStart need the revision to be the view's.
    kDemote,      // a member leaves the in-sync set, and keeps its membership
    kHandOver,    // the member becomes the master
    kStepDown,    // the same, and the present master leaves the in-sync set
    kElect,       // too few members answer for a takeover: all memberships end
    kLowerSlack,  // to `length`; former replicas are outdated
    kStart,       // the epoch starts at `length`: what former replicas have beyond is not of it
    // From feature level 10: kStart, then kLowerSlack to the view's usable slack.
    kStartAndLowerSlack,
  };
  std::uint64_t ring = 0;  // the qid
  Epoch epoch = 0;
  std::uint64_t revision = 0;
  Kind kind = Kind::kAdmit;
  MemberId member;
  std::uint64_t length = 0;
};

class Directory {
 public:
  virtual ~Directory() = default;
  // By a master, mostly. It may be lost, refused, or agreed on after a while; the views that follow
  // tell.
  virtual void propose(const ViewChange& change) = 0;
};

}  // namespace ringtail::gm
