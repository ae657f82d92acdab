#include "broker/http/queue_wait.h"

#include <memory>
#include <utility>

#include "broker/http/transport/limits.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

namespace {

using WakeThread = std::function<void()>;

// Only the shard uses it, until it has woken the thread.
struct QueueWait {
  QueueAnswer answer;
  bool answered = false;
  std::uint64_t period_began_ms = 0;
  // The shard owns the function, so that the gateway notices when the shard drops the question.
  std::weak_ptr<WakeThread> wake;
};

// Returns whether the answer is still worth waiting for.
bool begin_period(QueueWait& wait, BrokerShard& broker, const runtime::Address& home) {
  runtime::Shard& shard = broker.shard();
  if (wait.wake.expired()) return false;
  if (shard.link_progress(home.node, home.shard).busy_ms <= wait.period_began_ms) return false;
  wait.period_began_ms = shard.env().clock().monotonic_ms();
  return true;
}

}  // namespace

runtime::Result<QueueAnswer> await_queue(Gateway& gateway, runtime::ShardId shard,
                                         const cluster::metadata::QueueRecord& queue,
                                         const QueueQuestion& question) {
  const auto wait = std::make_shared<QueueWait>();
  runtime::Status status = gateway.on_shard_later(
      shard, [wait, queue, question](BrokerShard& broker, const WakeThread& done) {
        const auto wake = std::make_shared<WakeThread>(done);
        wait->wake = wake;
        wait->period_began_ms = broker.shard().env().clock().monotonic_ms();
        broker.queue_calls().ask(queue, question, [wait, wake](const QueueAnswer& answer) {
          wait->answer = answer;
          wait->answered = true;
          (*wake)();
        });
      });
  const bool moves_messages = question.what == QueueQuestion::What::kBrowse ||
                              question.what == QueueQuestion::What::kPublish;
  for (int period = 1; moves_messages && period < kTransferPeriodsMax; ++period) {
    if (status.code() != runtime::Code::kTimeout || gateway.stopping()) break;
    bool progresses = false;
    RT_TRY(gateway.on_shard(shard, [&](BrokerShard& broker) {
      progresses = wait->answered || begin_period(*wait, broker, queue.address());
    }));
    if (!progresses) break;
    status = gateway.on_shard_later(shard, [wait](BrokerShard&, const WakeThread& done) {
      if (wait->answered) return done();
      if (const auto wake = wait->wake.lock()) *wake = done;
    });
  }
  RT_TRY(status);
  return std::move(wait->answer);
}

}  // namespace ringtail::broker::http
