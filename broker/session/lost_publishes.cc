#include "broker/session/lost_publishes.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kLostCheckMs = 20;
// Beside the time that it takes to declare a node down, for the election of a new leader.
constexpr std::uint64_t kLostElectionMs = 3000;
// Further ones are rejected at once.
constexpr std::size_t kLostPublishesMax = 100'000;

bool ends_with_its_node(const cluster::metadata::QueueRecord& queue) {
  return queue.view == nullptr && (!queue.durable || queue.exclusive());
}

// The QoS 0 queue of a clean MQTT session.
bool promises_nothing(const cluster::metadata::QueueRecord& queue) {
  return queue.exclusive() && queue.name.starts_with(cluster::metadata::kMqttSubscriptionPrefix) &&
         queue.name.ends_with("qos0");
}

}  // namespace

LostPublishes::LostPublishes(const SessionServices& services, QueueClient& queues,
                             Confirms& confirms)
    : services_(services),
      queues_(queues),
      confirms_(confirms),
      timer_(services.shard.env().timers().make([this] { check(); })) {}

void LostPublishes::add(const QueueRecordPtr& queue, PublishId id) {
  if (promises_nothing(*queue)) return confirms_.settle(id, false);
  if (!ends_with_its_node(*queue) || count_ >= kLostPublishesMax) return confirms_.settle(id, true);
  if (by_queue_.empty()) timer_->start(0);
  const std::uint64_t deadline_ms = services_.shard.env().clock().monotonic_ms() +
                                    services_.config.cluster.node_down_ms + kLostElectionMs;
  by_queue_.try_emplace(queue->qid, Waiting{queue, deadline_ms}).first->second.ids.push_back(id);
  ++count_;
}

void LostPublishes::check() {
  if (queues_.closed()) return;
  const std::uint64_t now_ms = services_.shard.env().clock().monotonic_ms();
  std::erase_if(by_queue_, [&](const auto& entry) {
    const Waiting& waiting = entry.second;
    const QueueRecordPtr current = services_.view.queue(waiting.queue->vhost, waiting.queue->name);
    const bool exists = current != nullptr && current->qid == entry.first;
    if (exists && now_ms < waiting.deadline_ms && !services_.queues.peers.is_cut_off())
      return false;
    for (const PublishId id : waiting.ids) confirms_.settle(id, exists);
    count_ -= waiting.ids.size();
    queues_.schedule_flush();
    return true;
  });
  if (!by_queue_.empty()) timer_->start(kLostCheckMs);
}

}  // namespace ringtail::broker
