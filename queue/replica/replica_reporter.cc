#include "queue/replica/replica_reporter.h"

#include <algorithm>

namespace ringtail::queue {

void ReplicaReporter::update(const ReplicaCondition& replica) {
  using cluster::metadata::ReplicaFault;
  using Kind = gm::ViewChange::Kind;
  const cluster::metadata::QueueView& view = own_.view();
  const auto* former = view.former_on(own_.self.node);
  if (former == nullptr) {
    if (replica.damaged && !own_.joins()) return send(Kind::kDamaged, replica);
    return retry_.reset();
  }
  const bool known_damaged = former->fault >= ReplicaFault::kDamaged;
  // A node that no longer has the replica cannot lead with it either.
  if (replica.damaged || (former->joined != replica.joined && own_.record->durable)) {
    if (known_damaged && former->reported) return retry_.reset();
    return send(Kind::kDamaged, {.joined = former->joined});
  }
  if (view.elects || !own_.record->durable || (former->reported && !former->unchecked)) {
    return retry_.reset();
  }
  // The report would make it promotable again.
  const bool doubted = known_damaged && view.needs_promotion();
  if (doubted && replica.store != nullptr && !replica.store->verify()) return;
  const bool ahead = former->unchecked && replica.length > former->shared_below &&
                     replica.store != nullptr && replica.store->persistent().messages > 0;
  send(ahead ? Kind::kAhead : Kind::kReport, replica);
}

void ReplicaReporter::send(gm::ViewChange::Kind kind, const ReplicaCondition& replica) {
  if (retry_ != nullptr && sent_kind_ == kind && sent_epoch_ == own_.view().epoch) return;
  const auto node = own_.services.view.node(own_.self.node);
  if (node == nullptr || !node->up) return;  // the next life brings another turn
  sent_kind_ = kind;
  sent_epoch_ = own_.view().epoch;
  retry_ = own_.services.shard.env().timers().make([this] {
    sent_epoch_ = 0;
    own_.ask_turn();
  });
  retry_->start(kMirrorAskAgainMs);
  own_.propose(kind, {node->id, node->life, replica.joined},
               std::max<std::uint64_t>(1, replica.length));
}

}  // namespace ringtail::queue
