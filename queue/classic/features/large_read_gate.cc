#include "queue/classic/features/large_read_gate.h"

#include "broker/runtime/memory_gauge.h"
#include "queue/classic/pager.h"
#include "queue/classic/queue_core.h"

namespace ringtail::queue {

namespace {

constexpr std::uint64_t kLargeReadBytes = std::uint64_t{1024} * 1024;
constexpr std::uint64_t kLargeReadWaitMs = 5000;
constexpr std::uint64_t kLargeReadRetryMs = 50;

std::uint64_t deliveries_of(QueueCounts& counts) {
  return counts[MessageEvent::kDeliver] + counts[MessageEvent::kDeliverNoAck] +
         counts[MessageEvent::kGet] + counts[MessageEvent::kGetNoAck];
}

}  // namespace

bool LargeReadGate::lacks_room() const {
  const QueueState& state = core_.state;
  if (state.ready() == 0 || state.by_time() || state.can_take()) return false;
  // The size of a message that is paged out is not known.
  const std::uint64_t size = state.next_lacks_body()
                                 ? state.returned().first().entry.message()->body_size()
                                 : mean_ready_size(state);
  if (size < kLargeReadBytes) return false;
  const runtime::MemoryPools& pools = core_.services.stores->memory().pools();
  if (pools.output.used() <= pools.output.limit() / 2) return false;
  // The message is copied out of the buffer that it is read into.
  const std::int64_t needed = runtime::MemoryGauge::total() + static_cast<std::int64_t>(2 * size);
  return needed > 0 && static_cast<std::uint64_t>(needed) > pools.read_ceiling;
}

bool LargeReadGate::is_open() {
  if (!lacks_room()) {
    wait_.reset();
    return true;
  }
  const std::uint64_t deliveries = deliveries_of(core_.counts);
  if (wait_ == nullptr || wait_->deliveries != deliveries) {
    wait_ = std::make_unique<Wait>();
    wait_->until_ms = core_.now_ms() + kLargeReadWaitMs;
    wait_->deliveries = deliveries;
    wait_->retry = core_.shard.env().timers().make([this] { core_.ask_turn(); });
  }
  if (core_.now_ms() >= wait_->until_ms) return true;
  wait_->retry->start(kLargeReadRetryMs);
  return false;
}

}  // namespace ringtail::queue
