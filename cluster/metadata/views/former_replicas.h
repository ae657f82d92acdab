// The rules for replicas that were in sync (QueueView::former): what is recorded about them, and
// when one may lead again. Pure functions on a view whose next revision is being prepared.
#pragma once

#include <cstdint>
#include <functional>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

// Null: there is none.
FormerReplica* former_on(QueueView& view, NodeId node);
// Records that an in-sync member stops being in sync. An existing record is kept.
FormerReplica& remember_former(QueueView& view, const QueueMember& member);
void forget_former(QueueView& view, NodeId node);

// The master is about to confirm a message that no former replica has. False: nothing changed.
bool outdate_formers(QueueView& view);
// MR20. From this position on, the master's messages may differ from those of the former replicas.
void limit_common(QueueView& view, std::uint64_t below);
// The queue continues from the replica on `kept`, which may lack messages of the others.
void supersede_formers(QueueView& view, NodeId kept);

// Makes a former replica an ended in-sync member again, in place of the one joining on its node.
void reinstate(QueueView& view, const FormerReplica& replica);
// Adds an empty replica that cannot lead, so that a queue without any other can await promotion.
void add_placeholder(QueueView& view, const QueueMember& empty);
// If no member is eligible, reinstates the former replicas that have every confirmed message.
void reinstate_complete_formers(QueueView& view);

// The queue may lack confirmed messages from that epoch on.
void record_loss(QueueView& view, std::uint64_t epoch, runtime::FeatureLevel level);
// The last loss did not happen.
void withdraw_loss(QueueView& view);

// Records the outcome of an election. The members' offers must still be in the view.
void record_election(QueueView& view, const QueueMember& winner);

// MR17. `replica` has just reported its length; `ahead`: it is not empty, and is longer than its
// `shared_below`. True: it replaces the master, and the other in-sync members have ended.
bool compare_with_master(QueueView& view, FormerReplica& replica, bool ahead,
                         runtime::FeatureLevel level);

// The last in-sync member has stopped in order, so its disk has all that it sent to the former
// replicas. They report again.
void settle_formers(QueueView& view);

// The readable former replica that was in sync last; null: there is none. Of equals, one whose node
// is up.
const FormerReplica* best_former(const QueueView& view, const std::function<bool(NodeId)>& is_up);

}  // namespace ringtail::cluster::metadata
