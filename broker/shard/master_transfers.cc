#include "broker/shard/master_transfers.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "broker/runtime/shard.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/store.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kTransferBatchMin = 16;
// Lets the new masters start and their clients catch up.
constexpr std::uint64_t kTransferPauseMs = 40;

// Each queue goes to the in-sync replica whose node has the fewest masters.
std::vector<cluster::metadata::TransferQueue> plan_transfers_from(
    const cluster::metadata::View& view, runtime::NodeId self) {
  std::map<runtime::NodeId, std::size_t> masters;
  view.for_each_queue([&](const auto& queue) { ++masters[queue->home]; });
  std::vector<cluster::metadata::TransferQueue> transfers;
  view.for_each_queue([&](const auto& queue) {
    if (queue->view == nullptr || queue->home != self) return;
    std::optional<runtime::NodeId> best;
    for (const auto& member : queue->view->members) {
      const auto node = view.node(member.node);
      if (member.node == self || !member.in_sync || node == nullptr || !node->accepts_work())
        continue;
      if (!best || masters[member.node] < masters[*best]) best = member.node;
    }
    if (!best) return;
    ++masters[*best];
    transfers.push_back({queue->vhost, queue->name, queue->qid, *best});
  });
  return transfers;
}

}  // namespace

MasterTransfers::MasterTransfers(BrokerShard& shard)
    : shard_(shard),
      pause_timer_(shard.shard().env().timers().make([this] { send_batch(); })),
      limit_timer_(shard.shard().env().timers().make([this] { finish(false); })) {}

void MasterTransfers::start(std::uint64_t limit_ms, Done done) {
  const bool joins = !waiters_.empty();
  waiters_.push_back(std::move(done));
  if (!joins || now_ms() + limit_ms < deadline_ms_) {
    deadline_ms_ = now_ms() + limit_ms;
    limit_timer_->start(limit_ms);
  }
  if (joins) return;
  planned_ = plan_transfers_from(shard_.view(), shard_.shard().node());
  batch_size_ = kTransferBatchMin;
  send_batch();
}

void MasterTransfers::send_batch() {
  if (planned_.size() <= batch_size_) return finish(false);
  batch_sent_ms_ = now_ms();
  for (unanswered_ = 0; unanswered_ < batch_size_ && !planned_.empty(); planned_.pop_back()) {
    const auto queue = shard_.view().queue(planned_.back().vhost, planned_.back().name);
    if (queue == nullptr || queue->home != shard_.shard().node()) continue;
    ++unanswered_;
    shard_.propose(std::move(planned_.back()), [this, run = run_](const auto& /*result*/) {
      if (run == run_ && --unanswered_ == 0) batch_done();
    });
  }
  if (unanswered_ == 0) finish(false);
}

// Batches grow if the remaining time would not suffice at the present pace.
void MasterTransfers::batch_done() {
  const std::uint64_t now = now_ms();
  const std::uint64_t round_ms = now - batch_sent_ms_ + kTransferPauseMs;
  const std::uint64_t rounds_left = (deadline_ms_ - std::min(now, deadline_ms_)) / round_ms;
  batch_size_ = std::max<std::size_t>(kTransferBatchMin, planned_.size() / (rounds_left + 1) + 1);
  pause_timer_->start(kTransferPauseMs);
}

void MasterTransfers::finish(bool cancelled) {
  ++run_;
  pause_timer_->stop();
  limit_timer_->stop();
  planned_.clear();
  for (const Done& done : std::exchange(waiters_, {})) done(cancelled);
}

std::uint64_t MasterTransfers::now_ms() const {
  return shard_.shard().env().clock().monotonic_ms();
}

}  // namespace ringtail::broker
