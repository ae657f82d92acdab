// The message rates of a classic queue, and its other statistics.
#pragma once

#include <cstdint>

#include "broker/runtime/rates.h"
#include "queue/classic/admission.h"
#include "queue/classic/dispatcher.h"
#include "queue/classic/queue_core.h"
#include "queue/common/backlog_trend.h"
#include "queue/common/queue_stats.h"

namespace ringtail::queue {

class QueueMeter {
 public:
  QueueMeter(const QueueCore& core, const QueueBacking& backing,
             const DeadLetterSource& dead_letters, Dispatcher& dispatcher,
             const Admission& admission)
      : core_(core),
        backing_(backing),
        dead_letters_(dead_letters),
        dispatcher_(dispatcher),
        admission_(admission),
        rates_(core.now_ms()) {}

  // Ready and unacknowledged.
  std::uint64_t messages() const { return core_.ready() + dispatcher_.unacked().count(); }
  // Before the queue changes; once for a whole request.
  void sample() {
    const std::uint64_t now = core_.now_ms();
    if (messages() == 0) dispatcher_.note_progress(now);
    if (rates_.due(now)) [[unlikely]]
      begin_step(now);
  }
  QueueStats stats() const;
  FlowFacts flow_facts() const;

 private:
  using Rates = runtime::Rates<kQueueEvents + 2>;

  void begin_step(std::uint64_t now_ms);
  // What there are rates of (QueueRates).
  Rates::Totals totals() const;
  std::uint64_t head_timestamp() const;
  FeatureStats feature_stats() const;

  const QueueCore& core_;
  const QueueBacking& backing_;
  const DeadLetterSource& dead_letters_;
  Dispatcher& dispatcher_;
  const Admission& admission_;
  Rates rates_;
  BacklogTrend trend_;
};

}  // namespace ringtail::queue
