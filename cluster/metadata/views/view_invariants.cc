#include "cluster/metadata/views/view_invariants.h"

#include <algorithm>
#include <array>
#include <atomic>

#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

namespace {

std::atomic<std::uint64_t> broken_invariant_count = 0;

bool has_new_master(const QueueView& before, const QueueView& after) {
  if (after.vacant()) return false;
  if (before.vacant()) return true;
  const QueueMember& was = before.members.front();
  const QueueMember& is = after.members.front();
  return was.node != is.node || was.life != is.life || was.joined != is.joined;
}

// A promotion or a forced boot reports a loss for the epoch that it starts.
bool accepts_loss(const QueueView& before, const QueueView& after) {
  return after.has_unacknowledged_loss() && after.loss.epoch() > before.epoch;
}

// MR17. The former replica without a fault whose comparison ends with this change, or null.
const FormerReplica* compared_replica(const QueueView& before, const QueueView& after) {
  for (const FormerReplica& was : before.former) {
    if (was.fault != ReplicaFault::kNone || !was.comparison.pending()) continue;
    const FormerReplica* const is = after.former_on(was.node);
    if (is == nullptr || !is->comparison.pending()) return &was;
  }
  return nullptr;
}

bool may_lower_slack(const QueueView& before, const QueueView& after) {
  // GM16. The master answers only for the members, so no other replica may remain an elector.
  const bool by_master = !before.vacant() && before.led() && after.members == before.members &&
                         after.electors().size() == after.in_sync_count();
  const bool master_replaced =
      compared_replica(before, after) != nullptr && after.electors().size() == 1;
  return by_master || master_replaced || accepts_loss(before, after);
}

bool may_change_loss(const QueueView& before, const QueueView& after) {
  const bool recorded = after.has_unacknowledged_loss() && after.loss.epoch() >= before.epoch;
  const bool promotion_undone =
      before.loss.promotion().revision == before.revision && !before.led();
  const FormerReplica* const compared = compared_replica(before, after);
  const bool refuted = compared != nullptr &&
                       compared->comparison.state() == MasterComparison::State::kMayRefuteLoss;
  return recorded ||
         ((promotion_undone || refuted) && after.loss.epoch() == before.loss.earlier().epoch);
}

bool clears_fault(const QueueView& before, const QueueView& after) {
  return std::any_of(after.former.begin(), after.former.end(), [&](const FormerReplica& one) {
    return one.fault == ReplicaFault::kNone && before.fault_on(one.node) != ReplicaFault::kNone;
  });
}

}  // namespace

const char* check_view(const QueueView& view) {
  if (view.members.empty()) return "the view has no member";
  bool after_joining = false;
  for (const QueueMember& member : view.members) {
    if (view.member_on(member.node) != &member) return "a node has two members";
    if (member.in_sync && after_joining) return "an in-sync member follows a joining one";
    if (member.ended && !member.in_sync) return "a joining member is kept after it has ended";
    after_joining = !member.in_sync;
  }
  for (const FormerReplica& replica : view.former) {
    if (view.former_on(replica.node) != &replica) return "a node has two former replicas";
  }
  if (!view.vacant() && !view.is_eligible(view.members.front())) return "the master has a fault";
  if (view.rule.slack > 0 && !view.rule.direct) return "a view that is not direct has slack";
  return nullptr;
}

const char* check_transition(const QueueView& before, const QueueView& after) {
  if (const char* const broken = check_view(after)) return broken;
  if (after.revision != before.revision + 1) return "the revision is not the next one";
  if (after.epoch < before.epoch) return "the epoch has fallen";
  if (after.epoch == before.epoch && has_new_master(before, after)) {
    return "a new master has no new epoch";
  }
  if (before.rule.direct && !after.rule.direct) return "the view is no longer direct";
  if (after.rule.slack < before.rule.slack && !may_lower_slack(before, after)) {
    return "the slack has fallen without a cause";
  }
  if (after.loss.epoch() != before.loss.epoch() && !may_change_loss(before, after)) {
    return "a loss report has gone without a withdrawal";
  }
  if (clears_fault(before, after) && !accepts_loss(before, after)) {
    return "a replica's fault is cleared without a loss report";
  }
  return nullptr;
}

void report_broken_invariant(const QueueRecord& queue, const QueueView& next, const char* broken) {
  ++broken_invariant_count;
  runtime::log(runtime::LogLevel::kError, "mirror",
               "queue '{}' in vhost '{}' breaks a replication invariant: {}; check its messages "
               "and report this line as a bug; before: {}; after: {}",
               queue.name, queue.vhost, broken,
               queue.view == nullptr ? "not mirrored" : view_text(*queue.view), view_text(next));
}

std::uint64_t broken_view_invariants() { return broken_invariant_count; }

std::string view_text(const QueueView& view) {
  constexpr std::array kFaults = {"complete", "outdated", "damaged", "superseded"};
  std::string text =
      fmt::format("epoch {} revision {} slack {} loss {}{}{}", view.epoch, view.revision,
                  view.rule.slack, view.loss.epoch(),
                  view.loss.acknowledged() ? " acknowledged" : "", view.elects ? " electing" : "");
  for (const QueueMember& member : view.members) {
    text += fmt::format(", member {}/{}{}{}", member.node.value, member.joined,
                        member.in_sync ? "" : " joining", member.ended ? " ended" : "");
  }
  for (const FormerReplica& replica : view.former) {
    text += fmt::format(", former {}/{} {}{}", replica.node.value, replica.joined,
                        kFaults.at(static_cast<std::size_t>(replica.fault)),
                        replica.comparison.pending() ? " unchecked" : "");
  }
  return text;
}

}  // namespace ringtail::cluster::metadata
