// The rules of a direct view (docs/decisions/0063-majority-commit.md): how many replicas may lack a
// confirmed message, and who must take part in an election therefore. Pure functions on a view
// whose next revision is being prepared.
#pragma once

#include <cstddef>
#include <cstdint>

#include "cluster/metadata/node_table.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

// Makes the view direct, and sets its limits from the queue's type and policy. `shrinks`: an
// in-sync member is to leave.
void set_commit_rule(const QueueRecord& record, QueueView& view, const NodeTable& nodes,
                     bool shrinks);
// GM16. Only the master may lower the slack.
void raise_slack(QueueView& view);
// MR16. While there is more slack than the members allow, an election needs the former replicas.
bool may_outdate(const QueueView& view);
// Whether a majority of those that remain would have every confirmed message.
bool may_shrink(const QueueView& view);

// GM17. The member leaves the in-sync set, and keeps its membership and its files.
void demote(QueueView& view, std::size_t at);

// MR19. Every in-sync member ends, so that an election follows.
void end_in_sync_members(QueueView& view);
// MR19. Of a vacant view: makes members of the former replicas that an election needs. False: too
// few of the electors are running.
bool gather_electors(QueueView& view, const NodeTable& nodes);

// MR20. Whether the node's next member may continue with the files of this replica.
bool may_reuse_files(const QueueRecord& record, const QueueView& view,
                     const FormerReplica& replica);
void forbid_reuse(FormerReplica& replica);

}  // namespace ringtail::cluster::metadata
