#include "broker/session/holds/kept_publishes.h"

#include <utility>

namespace ringtail::broker {

namespace {

// A wait also ends when a queue is deleted or moved, or gets another policy. Looking periodically
// covers every such cause.
constexpr std::uint64_t kKeptCheckMs = 100;

}  // namespace

KeptPublishes::KeptPublishes(const SessionContext& context, QueueClient& queues)
    : services_(context.services),
      hold_(context.connection.hold),
      timer_(services_.shard.env().timers().make([&queues] { queues.schedule_flush(); })) {}

void KeptPublishes::add(Publish publish) {
  if (!publish.exempt) {
    for (const QueueRecordPtr& queue : publish.queues)
      awaited_.try_emplace(queue->qid, Awaited{queue, true});
  }
  const std::size_t size = sizeof(Publish) + publish.message->footprint() +
                           publish.queues.size() * sizeof(QueueRecordPtr);
  bytes_ += size;
  hold_.count_messages(static_cast<std::ptrdiff_t>(size));
  has_unconfirmed_ = has_unconfirmed_ || publish.id == 0;
  publishes_.push_back(std::move(publish));
}

QueueRecordPtr KeptPublishes::current(const cluster::metadata::QueueRecord& queue) const {
  QueueRecordPtr found = services_.view.queue(queue.vhost, queue.name);
  return found != nullptr && found->qid == queue.qid ? found : nullptr;
}

// With reject-publish-dlx, a refusal would have to store the message in another queue.
bool KeptPublishes::is_refused_by(const cluster::metadata::QueueRecord& queue) const {
  return services_.alarms.holds().find(queue) != nullptr && !queue.internal() &&
         !queue.type().is_log &&
         merged(queue.options, queue.policy.get()).overflow ==
             cluster::metadata::Overflow::kRejectPublish;
}

bool KeptPublishes::must_wait() {
  for (const auto& [qid, awaited] : awaited_) {
    const QueueRecordPtr queue = current(*awaited.queue);
    const Hold* const hold = queue == nullptr ? nullptr : services_.alarms.holds().find(*queue);
    if (hold == nullptr || (awaited.may_refuse && is_refused_by(*queue))) continue;
    if (!std::exchange(waiting_, true)) {
      hold_.begin(hold_reason(*hold, *queue));
      timer_->start(kKeptCheckMs, kKeptCheckMs);
    }
    return true;
  }
  return false;
}

std::vector<KeptPublishes::Publish> KeptPublishes::take() {
  hold_.count_messages(-static_cast<std::ptrdiff_t>(std::exchange(bytes_, 0)));
  if (std::exchange(waiting_, false)) {
    hold_.end();
    timer_->stop();
  }
  awaited_.clear();
  has_unconfirmed_ = false;
  return std::exchange(publishes_, {});
}

}  // namespace ringtail::broker
