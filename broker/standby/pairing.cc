#include "broker/standby/pairing.h"

#include <fmt/format.h>

#include <tuple>
#include <utility>

namespace ringtail::broker::standby {

namespace {

// Dead letters that wait for a missing target never leave, so a drain does not wait for ever.
constexpr std::uint64_t kDrainQuietMs = 10'000;

PairingStep change_step(Side side, SiteRole role, bool keeps_progress = true) {
  return {.change = RoleChange{side, std::move(role), keeps_progress}};
}

// SB7. The standby keeps all that it has until an operator decides.
PairingStep halt_step(Side side, SiteRole role, std::string why) {
  if (role.state != SiteState::kStandby || !role.halt.empty()) return {.error = std::move(why)};
  role.halt = std::move(why);
  return change_step(side, std::move(role));
}

PairingStep meet(const Pairing& sites) {
  const SiteRole& local = sites.local;
  if (local.paired) {
    return halt_step(Side::kLocal, local,
                     "the other site no longer knows this pairing: its vhost was emptied, "
                     "recreated or restored, or stop_standby was run there");
  }
  if (sites.remote != nullptr) {
    return {.error = fmt::format("the vhost there is already paired with cluster '{}'; run "
                                 "stop_standby there first",
                                 sites.remote->peer)};
  }
  return change_step(Side::kRemote,
                     {.pair = local.pair,
                      .site = sites.random,
                      .generation = local.generation,
                      .history = local.history,
                      .paired = true,
                      .peer = sites.local_name},
                     false);
}

PairingStep supersede(Side side, SiteRole role, const SiteRole& winner) {
  role.state = SiteState::kSuperseded;
  role.generation = winner.generation;
  role.history = winner.history;
  role.switch_id = 0;
  role.progress = {};
  return change_step(side, std::move(role), false);
}

// The site on `side` has the earlier generation.
PairingStep reconcile_generations(Side side, SiteRole earlier, const SiteRole& later) {
  if (later.state == SiteState::kStandby || later.state == SiteState::kSuperseded) {
    if (later.replaces) return supersede(other(side), later, earlier);
    return halt_step(other(side), later,
                     "the primary has gone back to a state from before the last promotion");
  }
  const bool was_switched = earlier.state == SiteState::kDemoted &&
                            earlier.history == later.history &&
                            earlier.generation + 1 == later.generation;
  if (!was_switched) {
    earlier.replaces = false;
    return supersede(side, std::move(earlier), later);
  }
  earlier.state = SiteState::kStandby;
  earlier.generation = later.generation;
  earlier.switch_id = 0;
  earlier.progress = {};
  return change_step(side, std::move(earlier), false);
}

// `follower`, on `side`, does not feed.
PairingStep follow(Side side, const SiteRole& follower, const SiteRole& primary) {
  if (follower.state == SiteState::kPromoting || primary.state == SiteState::kPromoting) return {};
  if (!primary.feeds()) return {.error = "neither site is the primary"};
  if (follower.state == SiteState::kSuperseded) {
    if (follower.replaces) return {.erase = side};
    return {.error =
                "the other site was superseded by a promotion, and follows only after "
                "resume_standby --replace there"};
  }
  if (!follower.halt.empty()) return {.error = "the standby has stopped: " + follower.halt};
  return {.source = other(side)};
}

}  // namespace

PairingStep next_pairing_step(const Pairing& sites) {
  const SiteRole& local = sites.local;
  if (sites.remote == nullptr || sites.remote->pair != local.pair) return meet(sites);
  const SiteRole& remote = *sites.remote;
  if (remote.site == local.site) return {.error = "the URI leads back to this cluster"};
  if (!local.paired) {
    SiteRole role = local;
    role.paired = true;
    role.peer = sites.remote_name;
    return change_step(Side::kLocal, std::move(role));
  }
  const auto order =
      std::tie(local.generation, local.history) <=> std::tie(remote.generation, remote.history);
  if (std::is_lt(order)) return reconcile_generations(Side::kLocal, local, remote);
  if (std::is_gt(order)) return reconcile_generations(Side::kRemote, remote, local);
  if (!local.feeds()) return follow(Side::kLocal, local, remote);
  if (!remote.feeds()) return follow(Side::kRemote, remote, local);
  return {.error = "both sites are the primary"};
}

RoleChange follow_after_erasing(Side side, SiteRole role) {
  role.state = SiteState::kStandby;
  role.replaces = false;
  role.halt.clear();
  role.progress = {};
  return {side, std::move(role), false};
}

std::optional<RoleChange> next_switch_step(Side source_side, const SiteRole& source,
                                           const SiteRole& target,
                                           const std::optional<RoundFacts>& round) {
  RoleChange of_source{source_side, source};
  RoleChange of_target{other(source_side), target};
  const bool is_complete = round && round->is_complete && round->began_in == source.state;
  if (source.state == SiteState::kPrimary) {
    if (target.switch_id == 0) return std::nullopt;
    if (source.switch_id == target.switch_id) {
      of_target.role.switch_id = 0;
      of_target.role.switch_error = "the primary was not drained in time, and serves clients again";
      return of_target;
    }
    if (!is_complete) return std::nullopt;
    of_source.role.state = SiteState::kDraining;
    of_source.role.switch_id = target.switch_id;
    return of_source;
  }
  if (source.state == SiteState::kDraining) {
    const bool is_cancelled = source.switch_id != target.switch_id;
    const bool is_drained = is_complete && (round->is_quiet || round->idle_ms >= kDrainQuietMs);
    if (!is_cancelled && !is_drained) return std::nullopt;
    of_source.role.state = is_cancelled ? SiteState::kPrimary : SiteState::kDemoted;
    return of_source;
  }
  // The first round of the frozen queues fetches their last removals, and the second applies them.
  if (!is_complete || !round->is_repeated) return std::nullopt;
  of_target.role.state = SiteState::kPromoting;
  ++of_target.role.generation;
  of_target.role.switch_id = 0;
  of_target.role.switch_error.clear();
  of_target.role.replaces = false;
  of_target.role.progress = {};
  of_target.keeps_progress = false;
  return of_target;
}

}  // namespace ringtail::broker::standby
