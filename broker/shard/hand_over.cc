#include "broker/shard/hand_over.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/limits.h"

namespace ringtail::broker {

namespace {

bool has_movable_master(const cluster::metadata::View& view, runtime::NodeId node) {
  bool found = false;
  view.for_each_queue([&](const auto& queue) {
    if (found || queue->view == nullptr || queue->home != node) return;
    found = queue->in_sync_count() > 1;
  });
  return found;
}

}  // namespace

void HandOver::start(runtime::Shard& shard, const cluster::metadata::View& view,
                     const Propose& propose, std::function<void()> done) {
  const auto own = view.node(shard.node());
  if (own == nullptr || !own->up || !has_movable_master(view, own->id)) return done();
  done_ = std::move(done);
  timer_ = shard.env().timers().make([this] { finish(); });
  timer_->start(runtime::kHandOverTimeoutMs);
  propose(cluster::metadata::UseNode{own->id, own->life, cluster::metadata::NodeUse::kStops},
          [this] { finish(); });
}

void HandOver::finish() {
  if (!done_) return;
  timer_->stop();
  std::exchange(done_, nullptr)();
}

}  // namespace ringtail::broker
