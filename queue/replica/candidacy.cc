#include "queue/replica/candidacy.h"

#include <algorithm>
#include <utility>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::queue {

using cluster::metadata::QueueView;

// One that has heard nothing of its master may not be known to it, which then believes that nobody
// can lead in its place (Lease).
bool Candidacy::may_lead_unsynced() const {
  const QueueView& view = own_.view();
  const auto wish =
      cluster::metadata::wanted_mirrors(own_.record->options, own_.record->policy.get());
  const auto last = own_.services.view.node(view.members.front().node);
  return view.vacant() && wish && last != nullptr && wish->promotes_unsynced(last->stopped) &&
         (view.members.front().in_sync || wish->promotes_unsynced(true)) &&
         own_.member->matched().has_value();
}

void Candidacy::stand_for_master() {
  if (may_lead_unsynced()) own_.propose(gm::ViewChange::Kind::kLead, own_.self);
}

bool Candidacy::take_part_in_election(std::uint64_t length) {
  const QueueView& view = own_.view();
  const auto of = own_.services.view.node(own_.self.node);
  const auto place = std::find_if(view.members.begin(), view.members.end(),
                                  [this](const auto& one) { return one.node == own_.self.node; });
  if (!view.elects || own_.is_held() || of == nullptr || !of->up) return false;
  if (place == view.members.end() || !view.is_eligible(*place)) return false;
  if (std::exchange(election_, view.epoch) != view.epoch) {
    election_ends_ms_ = own_.now_ms() + kElectionMs;
  }
  const gm::MemberId self{own_.self.node, of->life, place->joined};
  if (place->length == 0) {
    own_.propose(gm::ViewChange::Kind::kOffer, self, std::max<std::uint64_t>(1, length));
  } else if (place == view.members.begin() && own_.now_ms() >= election_ends_ms_) {
    own_.propose(gm::ViewChange::Kind::kLead, self);
  }
  return true;
}

bool is_awaited(const Membership& own, runtime::NodeId node, std::uint64_t since_ms) {
  const auto record = own.services.view.node(node);
  return record != nullptr && (record->up || own.now_ms() < since_ms + Candidacy::kElectionMs);
}

}  // namespace ringtail::queue
