#include "cluster/metadata/vhosts/site_role.h"

#include <array>
#include <utility>

namespace ringtail::cluster::metadata {

std::string_view name_of(SiteState state) {
  constexpr std::array<std::string_view, 6> kNames = {"primary", "draining",  "demoted",
                                                      "standby", "promoting", "superseded"};
  return kNames.at(static_cast<std::size_t>(state));
}

VhostMode SiteRole::mode() const {
  if (state == SiteState::kPrimary) return VhostMode::kServing;
  const bool is_paused = state == SiteState::kDraining || state == SiteState::kPromoting;
  return is_paused ? VhostMode::kPaused : VhostMode::kFrozen;
}

VhostMode VhostRecord::mode() const { return role == nullptr ? VhostMode::kServing : role->mode(); }

SiteRolePtr share(SiteRole role) { return std::make_shared<const SiteRole>(std::move(role)); }

std::shared_ptr<const StandbyProgress> share(StandbyProgress progress) {
  return std::make_shared<const StandbyProgress>(std::move(progress));
}

std::string why_not_serving(const VhostRecord& vhost) {
  return "vhost '" + vhost.name + "' serves no clients at this site: its role is " +
         std::string(name_of(vhost.role->state));
}

}  // namespace ringtail::cluster::metadata
