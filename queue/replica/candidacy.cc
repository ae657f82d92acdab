#include "queue/replica/candidacy.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue {

using cluster::metadata::QueueView;

// One that has heard nothing of its master may not be known to it, which then believes that nobody
// can lead in its place (Master::holds_lease()).
bool Candidacy::may_lead_unsynced() const {
  const QueueView& view = copy_.view();
  const auto wish =
      cluster::metadata::wanted_mirrors(copy_.record->options, copy_.record->policy.get());
  const auto last = copy_.services.view.node(view.members.front().node);
  return view.vacant() && wish && last != nullptr && wish->promotes_unsynced(last->stopped) &&
         (view.members.front().in_sync || wish->promotes_unsynced(true)) &&
         copy_.member->matched().has_value();
}

void Candidacy::stand_for_master() {
  if (may_lead_unsynced()) copy_.propose(gm::ViewChange::Kind::kLead, copy_.self);
}

bool Candidacy::take_part_in_election(std::uint64_t length) {
  const QueueView& view = copy_.view();
  const auto of = copy_.services.view.node(copy_.self.node);
  const auto own = std::find_if(view.members.begin(), view.members.end(),
                                [this](const auto& one) { return one.node == copy_.self.node; });
  if (!view.elects || copy_.is_held() || of == nullptr || !of->up) return false;
  if (own == view.members.end() || !view.is_eligible(*own)) return false;
  if (std::exchange(election_, view.epoch) != view.epoch) {
    election_ends_ms_ = copy_.now_ms() + kElectionMs;
  }
  const gm::MemberId self{copy_.self.node, of->life, own->joined};
  if (own->length == 0) {
    copy_.propose(gm::ViewChange::Kind::kOffer, self, std::max<std::uint64_t>(1, length));
  } else if (own == view.members.begin() && copy_.now_ms() >= election_ends_ms_) {
    copy_.propose(gm::ViewChange::Kind::kLead, self);
  }
  return true;
}

}  // namespace ringtail::queue
