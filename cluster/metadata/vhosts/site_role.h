// The role of a virtual host that is paired with one in another cluster
// (docs/decisions/0097-standby.md).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

// The values are stored.
enum class SiteState : std::uint8_t {
  kPrimary,
  kDraining,  // a planned switch has closed its clients; it may still become the primary again
  kDemoted,   // a planned switch has frozen its queues; the other site may be the primary by now
  kStandby,
  kPromoting,   // its queues accept publishes, and clients follow once every node knows that
  kSuperseded,  // the other site was promoted by force; this one keeps its data and does nothing
};
inline constexpr SiteState kLastSiteState = SiteState::kSuperseded;

std::string_view name_of(SiteState state);

// How far the standby has followed. The primary has a copy that is a few seconds older.
struct StandbyProgress {
  // The standby is complete up to this time of the primary's clock, in milliseconds since 1970.
  // 0: it has no complete copy yet.
  std::uint64_t complete_ms = 0;
  std::uint64_t queues = 0;
  std::uint64_t queues_behind = 0;  // are catching up, or do not answer
  // Queues for which `complete_ms` does not hold, and the first kExemptNamesMax of their names.
  std::uint64_t exempt_count = 0;
  std::vector<std::string> exempt = {};
  std::vector<std::string> not_covered = {};  // sentences for operators
  std::string error = {};                     // why it does not advance at present; empty: it does
  // Rises at the primary, and then at the standby, before changed definitions are copied. A
  // primary with a lower one than its standby has been restored. No report lowers it.
  std::uint64_t checkpoint = 0;
  std::uint64_t switch_steps = 0;  // changes while a planned switch is copying messages

  bool operator==(const StandbyProgress&) const = default;
};
inline constexpr std::size_t kExemptNamesMax = 100;

struct SiteRole {
  SiteState state = SiteState::kPrimary;
  std::uint64_t revision = 0;    // set by the store; rises with each change except of `progress`
  std::uint64_t pair = 0;        // random; the same at both sites
  std::uint64_t site = 0;        // random; distinguishes this site's queues from the other's
  std::uint64_t generation = 0;  // rises with each promotion
  std::uint64_t history = 0;     // random; replaced by a forced promotion
  // Of the planned switch that a standby asks for, or that a primary has last begun. 0: none.
  std::uint64_t switch_id = 0;
  bool paired = false;    // the other site has recorded its role
  bool replaces = false;  // an operator allows replacing data that the primary lacks
  std::string halt = {};  // why the standby waits for an operator; empty: it does not
  std::string uri = {};   // of the other site, with credentials; empty: the other site connects
  std::string peer = {};  // the other cluster's name
  std::string switch_error = {};  // why the last planned switch was abandoned
  StandbyProgress progress = {};

  // Whether the other site may read this one's queues.
  bool feeds() const { return state <= SiteState::kDemoted; }
  VhostMode mode() const;
  bool operator==(const SiteRole&) const = default;
};

// For the commands and records, which hold them as immutable snapshots.
using SiteRolePtr = std::shared_ptr<const SiteRole>;
SiteRolePtr share(SiteRole role);
std::shared_ptr<const StandbyProgress> share(StandbyProgress progress);

// For clients of a vhost whose mode is not kServing.
std::string why_not_serving(const VhostRecord& vhost);

}  // namespace ringtail::cluster::metadata
