#include "broker/queue_client/publish_flow.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/queue_client/queue_client.h"

namespace ringtail::broker {

namespace {

// A session that has publishes for more queues than this at once fans out.
constexpr std::size_t kQueuesAloneMax = 8;

}  // namespace

// A link without a master in reach causes no work. It buffers publishes until its window is full.
void PublishFlow::add(QueueLink& link) {
  if (link.waiting() || link.stalled) return send_now(link);
  if (!link.in_flow.is_linked()) links_.push_back(link);
}

void PublishFlow::send_admitted() {
  if (waiting_) return set_throttled(unsent_cost() > WorkBudget::kLightCost);
  if (!links_.empty()) use(services_.budget.request(*this, unsent_cost()));
}

void PublishFlow::send_now(QueueLink& link) {
  link.in_flow.unlink();
  if (!link.publishes.empty()) send(link, {UINT64_MAX, false});
}

void PublishFlow::send_all_now() {
  while (!links_.empty()) send_now(links_.front());
}

void PublishFlow::send_unconfirmed_now() {
  for (auto next = links_.begin(); next != links_.end();) {
    QueueLink& link = *next++;
    if (link.holds_unreported()) send_now(link);
  }
}

void PublishFlow::settle(QueueLink& link, std::uint64_t up_to) {
  for (const QueueLink::Mark& mark : link.marks) {
    if (mark.number > up_to) break;
    services_.budget.settle(*this, mark.charge);
  }
  link.settle(up_to);
}

void PublishFlow::close() {
  links_.clear();
  if (std::exchange(waiting_, false)) services_.budget.leave(*this);
  set_throttled(false);
}

void PublishFlow::take_turn(WorkBudget::Grant grant) {
  waiting_ = false;
  use(grant);
}

// A link that has moved or ended has lost its publishes, and leaves here.
std::uint64_t PublishFlow::unsent_cost() {
  std::uint64_t cost = 0;
  for (auto next = links_.begin(); next != links_.end() && cost <= WorkBudget::kQuantum;) {
    QueueLink& link = *next++;
    if (link.publishes.empty()) {
      link.in_flow.unlink();
    } else {
      cost += link.publishes.cost();
    }
  }
  return cost;
}

// Few large batches cost less than many small ones, so only a batch that is much larger than the
// whole grant is split.
void PublishFlow::use(WorkBudget::Grant grant) {
  const std::uint64_t whole = grant.cost;
  if (std::ranges::next(links_.begin(), kQueuesAloneMax, links_.end()) != links_.end())
    services_.budget.note_fan_out();
  while (grant.cost > 0 && !links_.empty()) {
    QueueLink& link = links_.front();
    links_.pop_front();
    if (link.publishes.empty()) continue;
    const std::uint64_t cost_max = link.publishes.cost() <= 2 * whole ? UINT64_MAX : whole;
    grant.cost -= std::min(grant.cost, send(link, {cost_max, grant.is_light}));
    if (!link.publishes.empty()) links_.push_back(link);
  }
  const std::uint64_t rest = unsent_cost();
  waiting_ = rest > 0;
  if (waiting_) services_.budget.wait(*this, links_.front().record->vhost, rest);
  set_throttled(rest > WorkBudget::kLightCost);
}

// Returns the cost of what it has sent.
std::uint64_t PublishFlow::send(QueueLink& link, WorkBudget::Grant grant) {
  const std::uint64_t bytes_before = link.publishes.bytes();
  std::unique_ptr<queue::Publish> batch = link.take_batch(grant.cost);
  if (link.mirrored() || link.waiting()) link.kept.add(*batch, !link.waiting());
  if (link.waiting()) return 0;
  const std::uint64_t cost =
      batch_cost(batch->messages.size(), bytes_before - link.publishes.bytes());
  link.marks.back().charge = services_.budget.charge(*this, cost, grant.is_light);
  batch->epoch = link.epoch;
  services_.shard.post(address_, link.address, std::move(batch));
  return cost;
}

void PublishFlow::set_throttled(bool throttled) {
  if (std::exchange(throttled_, throttled) != throttled)
    owner_.on_full_links_changed(throttled ? 1 : -1);
}

}  // namespace ringtail::broker
