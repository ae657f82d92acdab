// What follows from the roles of two sites. Each step changes one role, and only if it is still as
// it was seen, so any step may be repeated or interrupted. Pure.
//
// SB5: a site becomes the primary of a later generation only by force, or after the other site has
// recorded its demotion, which nothing but force undoes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "broker/standby/site.h"
#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker::standby {

using cluster::metadata::SiteRole;
using cluster::metadata::SiteState;

struct RoleChange {
  Side side = Side::kLocal;
  SiteRole role = {};  // with the revision that it replaces
  bool keeps_progress = true;
};

// At most one member is set. With none, there is nothing to do yet.
struct PairingStep {
  std::optional<RoleChange> change = {};
  std::optional<Side> source = {};  // the other site follows this one
  std::optional<Side> erase = {};   // its queues are to be deleted, and then it follows
  std::string error = {};
};

struct Pairing {
  const SiteRole& local;
  const SiteRole* remote;  // null: it has none
  std::string local_name;
  std::string remote_name;
  std::uint64_t random;
};

PairingStep next_pairing_step(const Pairing& sites);
// For PairingStep::erase, once the site has no queues.
RoleChange follow_after_erasing(Side side, SiteRole role);

// What a round has shown, for a planned switch.
struct RoundFacts {
  SiteState began_in = SiteState::kPrimary;  // the source's state
  bool is_repeated = false;                  // the round before began in it too
  std::uint64_t idle_ms = 0;                 // in that state, since a message was last copied
  bool is_complete = false;                  // its removals are applied, and no queue is exempt
  bool is_quiet = false;                     // nothing has changed, and nothing is in progress
};

// `round`: the one that has just ended, if any.
std::optional<RoleChange> next_switch_step(Side source_side, const SiteRole& source,
                                           const SiteRole& target,
                                           const std::optional<RoundFacts>& round);

}  // namespace ringtail::broker::standby
