// Who leads a queue when nobody who has everything is there (MR11), or when all who had it have
// ended (MR12): what a copy does to become the master.
#pragma once

#include <cstdint>

#include "queue/replica/membership.h"

namespace ringtail::queue {

// Lives with its copy. It acts when a view comes and when its time is up, which its owner looks to.
class Candidacy {
 public:
  // Somebody who has everything may come back in so long, before one leads that has not.
  static constexpr std::uint64_t kReturnMs = 5000;
  // Those who were whole when all had ended are waited for so long by the first that is back.
  static constexpr std::uint64_t kElectionMs = 2000;

  explicit Candidacy(Membership& own) : own_(own) {}

  // MR11. Nobody can lead, and this copy may, when others have had kReturnMs to come back.
  bool may_lead_unsynced() const;
  void stand_for_master();
  // MR12. Also by one whose life has ended, which is no member, and may become the master so.
  // `length`: the number that its next message gets. False: it has no part in it.
  bool take_part_in_election(std::uint64_t length);

 private:
  Membership& own_;
  gm::Epoch election_ = 0;  // the last one that it took part in
  std::uint64_t election_ends_ms_ = 0;
};

// MR17. Whether to wait for the report of the former replica on that node. One that is down gets as
// long to return as in an election, from `since_ms` on.
bool is_awaited(const Membership& own, runtime::NodeId node, std::uint64_t since_ms);

}  // namespace ringtail::queue
