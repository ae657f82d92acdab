#include "broker/queue_client/delivery_claims.h"

#include <algorithm>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker {

namespace {

// A fast consumer asks for a commit after this many settlements, or after this time.
constexpr std::size_t kSettlementBatchMax = 1024;
constexpr std::uint64_t kSettlementBatchMs = 100;

// 0: the channel's node has been declared down, so masters requeue its deliveries.
cluster::metadata::Life channel_incarnation(const DeliveryClaims::Route& route) {
  const auto own = route.view.node(route.channel.node);
  return own != nullptr && own->up ? own->life : 0;
}

bool takes_claims(const DeliveryClaims::Route& route) {
  return route.view.feature_level() >= runtime::kDeliverySafetyLevel &&
         route.queue.view != nullptr && !route.queue.type().is_log && !route.queue.internal();
}

void post_to_master(const DeliveryClaims::Route& route,
                    std::unique_ptr<queue::QueueLetter> letter) {
  letter->epoch = route.queue.epoch();
  route.shard.post(route.channel, route.queue.address(), std::move(letter));
}

}  // namespace

// A message is delivered once it is committed, which may be before any disk has it. Only a takeover
// by a member that has kept running is certain to include it.
bool keeps_positions(const cluster::metadata::QueueRecord& before,
                     const cluster::metadata::QueueRecord& now) {
  if (before.view == nullptr || now.view == nullptr || before.vacant() || now.vacant())
    return false;
  const cluster::metadata::QueueView& from = *before.view;
  const cluster::metadata::QueueView& to = *now.view;
  if (to.elects || to.elected_epoch > from.epoch || to.loss.epoch() > from.epoch) return false;
  // A snapshot hides the changes in between.
  if (to.epoch != from.epoch + 1 && to.revision != from.revision + 1) return false;
  const cluster::metadata::QueueMember& master = to.members.front();
  const cluster::metadata::QueueMember* const known = from.member_on(master.node);
  return known != nullptr && !known->ended && known->life == master.life &&
         known->joined == master.joined;
}

void DeliveryClaims::note_incarnation(const Route& route) { life_ = channel_incarnation(route); }

void DeliveryClaims::observe(std::shared_ptr<const cluster::metadata::QueueRecord> queue) {
  if (latest_ == nullptr ||
      (latest_->epoch() != queue->epoch() && !keeps_positions(*latest_, *queue))) {
    stable_from_ = queue->epoch();
    forget_settlements();
  }
  latest_ = std::move(queue);
}

bool DeliveryClaims::outlive(const Route& former) const {
  const std::uint64_t epoch = former.queue.epoch();
  return takes_claims(former) && stable_from_ <= epoch && epoch < latest_->epoch() && life_ != 0 &&
         life_ == channel_incarnation(former);
}

void DeliveryClaims::leave(std::uint64_t epoch) {
  if (held_epoch_ == 0) held_epoch_ = epoch;
  asked_ = forgotten_;
  due_ = true;
}

bool DeliveryClaims::send(const Route& route, std::vector<queue::Claim> held) {
  due_ = false;
  if (life_ != channel_incarnation(route)) {
    forget_settlements();
    answered();
    return false;
  }
  std::vector<queue::Claim> all = std::move(held);
  all.insert(all.end(), settled_.begin(), settled_.end());
  if (all.empty()) answered();
  for (auto next = all.begin(); next != all.end();) {
    const auto end = next + std::min<std::ptrdiff_t>(all.end() - next, queue::kClaimsPerLetterMax);
    auto part = std::make_unique<queue::Reclaim>(route.queue.qid);
    part->held_epoch = held_epoch_;
    part->claims.assign(std::exchange(next, end), end);
    part->last = end == all.end();
    post_to_master(route, std::move(part));
  }
  return true;
}

void DeliveryClaims::commit_in_batches(const Route& route) {
  const std::uint64_t now_ms = route.shard.env().clock().monotonic_ms();
  if (unasked() < kSettlementBatchMax && now_ms < asked_ms_ + kSettlementBatchMs) return;
  asked_ms_ = now_ms;
  commit(route);
}

void DeliveryClaims::commit(const Route& route) {
  if (!takes_claims(route)) forget_settlements();
  if (settled_.empty()) return;
  memory_.set(settled_.capacity() * sizeof(queue::Claim));
  auto request = std::make_unique<queue::CommitSettlements>(route.queue.qid);
  request->request = asked_ = total();
  post_to_master(route, std::move(request));
}

void DeliveryClaims::forget(std::uint64_t up_to) {
  if (up_to <= forgotten_ || up_to > total()) return;
  settled_.erase(settled_.begin(),
                 settled_.begin() + static_cast<std::ptrdiff_t>(up_to - forgotten_));
  forgotten_ = up_to;
  asked_ = std::max(asked_, up_to);
  if (settled_.empty()) settled_.shrink_to_fit();
  memory_.set(settled_.capacity() * sizeof(queue::Claim));
}

}  // namespace ringtail::broker
