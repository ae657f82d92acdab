#include "cluster/metadata/vhosts/site_role_codec.h"

#include <algorithm>

#include "cluster/metadata/records.pb.h"

namespace ringtail::cluster::metadata {

void encode(const StandbyProgress& from, wire::StandbyProgress& to) {
  to.set_complete_ms(from.complete_ms);
  to.set_queues(from.queues);
  to.set_queues_behind(from.queues_behind);
  to.set_exempt_count(from.exempt_count);
  for (const std::string& name : from.exempt) to.add_exempt(name);
  for (const std::string& text : from.not_covered) to.add_not_covered(text);
  to.set_error(from.error);
  to.set_checkpoint(from.checkpoint);
  to.set_switch_steps(from.switch_steps);
}

StandbyProgress decode(const wire::StandbyProgress& from) {
  return {.complete_ms = from.complete_ms(),
          .queues = from.queues(),
          .queues_behind = from.queues_behind(),
          .exempt_count = from.exempt_count(),
          .exempt = {from.exempt().begin(), from.exempt().end()},
          .not_covered = {from.not_covered().begin(), from.not_covered().end()},
          .error = from.error(),
          .checkpoint = from.checkpoint(),
          .switch_steps = from.switch_steps()};
}

void encode(const SiteRole& from, wire::SiteRole& to) {
  to.set_state(static_cast<std::uint32_t>(from.state));
  to.set_revision(from.revision);
  to.set_pair(from.pair);
  to.set_site(from.site);
  to.set_generation(from.generation);
  to.set_history(from.history);
  to.set_switch_id(from.switch_id);
  to.set_paired(from.paired);
  to.set_replaces(from.replaces);
  to.set_halt(from.halt);
  to.set_uri(from.uri);
  to.set_peer(from.peer);
  to.set_switch_error(from.switch_error);
  encode(from.progress, *to.mutable_progress());
}

SiteRole decode(const wire::SiteRole& from) {
  return {.state = static_cast<SiteState>(
              std::min(from.state(), static_cast<std::uint32_t>(kLastSiteState))),
          .revision = from.revision(),
          .pair = from.pair(),
          .site = from.site(),
          .generation = from.generation(),
          .history = from.history(),
          .switch_id = from.switch_id(),
          .paired = from.paired(),
          .replaces = from.replaces(),
          .halt = from.halt(),
          .uri = from.uri(),
          .peer = from.peer(),
          .switch_error = from.switch_error(),
          .progress = decode(from.progress())};
}

}  // namespace ringtail::cluster::metadata
