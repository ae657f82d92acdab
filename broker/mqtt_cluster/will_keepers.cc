#include "broker/mqtt_cluster/will_keepers.h"

#include <vector>

namespace ringtail::broker {

namespace {

constexpr runtime::ActorId kWillKeepersActor{(1ULL << 62) + 0x153};
constexpr std::uint64_t kKeeperRestartMs = 2000;

}  // namespace

WillKeepers::WillKeepers(const SessionServices& services, queue::QueueRegistry& queues)
    : services_(services),
      queues_(queues),
      address_(services.shard.add(kWillKeepersActor, *this)),
      timer_(services.shard.env().timers().make([this] { replace_failed(); })) {}

WillKeepers::~WillKeepers() { services_.shard.remove(kWillKeepersActor); }

runtime::Address WillKeepers::address_for(const Record& queue) {
  return {queue.home, queue.shard, kWillKeepersActor};
}

void WillKeepers::receive(runtime::LetterPtr letter) noexcept {
  const auto& request = runtime::letter_cast<WillRequest>(*letter);
  const auto found = by_vhost_.find(request.vhost);
  if (found != by_vhost_.end()) found->second->handle(request);
}

void WillKeepers::node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>&) {
  for (const auto& [vhost, keeper] : by_vhost_) keeper->check_owners();
}

void WillKeepers::node_removed(const cluster::metadata::NodeRecord&) {
  for (const auto& [vhost, keeper] : by_vhost_) keeper->check_owners();
}

void WillKeepers::update(const Record& queue, bool exists) {
  if (queue.name != kWillsQueue) return;
  const bool here = exists && address_for(queue) == address_ && !queue.vacant();
  if (const auto found = by_vhost_.find(queue.vhost); found != by_vhost_.end()) {
    WillLog& log = found->second->log();
    if (here && log.follows(queue) && !log.failed()) return;
    log.leave();
    by_vhost_.erase(found);
  }
  if (!here) return;
  if (by_vhost_.empty()) timer_->start(kKeeperRestartMs, kKeeperRestartMs);
  by_vhost_.emplace(queue.vhost, std::make_unique<WillKeeper>(services_, queues_, queue, address_));
}

void WillKeepers::replace_failed() {
  if (by_vhost_.empty()) return timer_->stop();
  std::vector<std::shared_ptr<const Record>> failed;
  for (const auto& [vhost, keeper] : by_vhost_) {
    if (keeper->log().failed()) failed.push_back(services_.view.queue(vhost, kWillsQueue));
  }
  for (const auto& queue : failed) update(*queue, true);
}

}  // namespace ringtail::broker
