#include "tests/sim/product/convergence.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/move/moves.h"
#include "cluster/metadata/placement/move_schedule.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::sim::product {

namespace {

void await_no_complaint(Scenario& s, Ms limit, const std::function<std::string()>& complaint) {
  for (const Ms deadline = s.now() + limit;; s.fibers.pass(250)) {
    const std::string text = complaint();
    if (text.empty()) return;
    if (s.now() >= deadline) return s.ledger.fail(fmt::format("{} after {} ms", text, limit));
  }
}

std::size_t wanted_replicas(const Scenario& s, const cluster::metadata::QueueRecord& queue) {
  using cluster::metadata::MirrorMode;
  if (queue.view != nullptr && queue.view->group_size != 0) {
    return std::min<std::size_t>(queue.view->group_size,
                                 s.data_nodes - queue.view->excluded.size());
  }
  const auto wish = cluster::metadata::wanted_mirrors(queue.options, queue.policy.get());
  if (!wish || queue.exclusive()) return 1;
  if (wish->mode == MirrorMode::kNodes) return wish->nodes.size();
  if (wish->mode == MirrorMode::kMajority) return s.data_nodes / 2 + 1;
  return wish->mode == MirrorMode::kAll ? s.data_nodes
                                        : std::min<std::size_t>(wish->count, s.data_nodes);
}

// A majority of its replicas may have been on nodes that the operator has forgotten.
bool may_have_lost_majority(const Scenario& s, const cluster::metadata::QueueView& view) {
  const auto forgotten = s.ledger.counts().find("node forgotten");
  return view.quorum > 1 && forgotten != s.ledger.counts().end() &&
         forgotten->second >= view.quorum;
}

void sync_waiting_mirrors(Scenario& s, const cluster::metadata::QueueRecord& queue) {
  if (std::ranges::any_of(queue.view->members, &cluster::metadata::QueueMember::waits)) {
    s.request("POST", "/queues/%2F/" + queue.name + "/actions", {{"action", "sync"}});
  }
}

// It also does what the queue expects of the operator, which excuses no loss.
std::string why_not_replicated(Scenario& s, const cluster::metadata::QueueRecord& queue) {
  const std::size_t wanted = wanted_replicas(s, queue);
  if (queue.view == nullptr) return wanted > 1 ? "has no mirrors" : "";
  if (queue.view->needs_promotion() && may_have_lost_majority(s, *queue.view)) {
    s.request("POST", "/queues/%2F/" + queue.name + "/promote", broker::Json::object());
  }
  if (queue.view->vacant() || !queue.view->led()) return "is down";
  const auto& members = queue.view->members;
  sync_waiting_mirrors(s, queue);
  const std::size_t in_sync = queue.view->in_sync_count();
  if (in_sync == members.size() && in_sync >= wanted) return {};
  return fmt::format("has {} of {} replicas in sync", in_sync, std::max(wanted, members.size()));
}

// With ha-confirm: majority and ha-sync-mode: manual, confirms wait for the operator's sync_queue
// while the in-sync replicas are a minority.
void sync_queues_without_majority(Scenario& s) {
  for (const QueueRecordPtr& queue : s.list_queues()) {
    if (queue->view == nullptr || queue->view->in_sync_count() >= queue->view->quorum) continue;
    const auto wish = cluster::metadata::wanted_mirrors(queue->options, queue->policy.get());
    if (wish && !wish->automatic_sync) sync_waiting_mirrors(s, *queue);
  }
}

}  // namespace

void await_replicas(Scenario& s, Ms limit) {
  await_no_complaint(s, limit, [&s]() -> std::string {
    if (!s.cluster.knows_all(1)) return "node 1 has no lease";
    for (const QueueRecordPtr& queue : s.list_queues()) {
      const std::string why = why_not_replicated(s, *queue);
      if (!why.empty()) return queue->name + " " + why;
    }
    return s.cluster.node(1)->shard(0).view().moves().all().empty() ? ""
                                                                    : "replicas are still moving";
  });
}

void await_message_moves(Scenario& s, Ms limit) {
  await_no_complaint(s, limit, [&s]() -> std::string {
    for (const std::uint32_t node : s.all_nodes()) {
      for (const QueueHistory& queue : s.ledger.queues()) {
        const auto moves = s.cluster.node(node)->shard(0).moves().of_queue("/", queue.name);
        if (std::ranges::any_of(moves, &broker::MoveStatus::active)) {
          return fmt::format("node {} still moves messages from {}", node, queue.name);
        }
      }
    }
    return {};
  });
}

void await_answers(Scenario& s, Ms limit) {
  await_no_complaint(s, limit, [&s, began = s.now()]() -> std::string {
    if (s.open_requests.empty() || s.open_requests.front().since > began) return {};
    const OpenRequest oldest = s.open_requests.front();  // it may be answered during the sync
    sync_queues_without_majority(s);
    return fmt::format("a client of node {} that asked at {} ms still waits for {}", oldest.node,
                       oldest.since, oldest.what);
  });
}

}  // namespace ringtail::sim::product
