#include "broker/queue_client/departure_pacer.h"

#include <utility>

#include "broker/runtime/buggify.h"

namespace ringtail::broker {

namespace {

// For each shard. Beyond it, departures begin at once.
constexpr std::size_t kDeferredDepartureBytesMax = std::size_t{8} * 1024 * 1024;

}  // namespace

DeparturePacer::DeparturePacer(runtime::Shard& shard, Begin begin)
    : shard_(shard),
      begin_(std::move(begin)),
      timer_(shard.env().timers().make([this] { next_period(); })) {}

DeparturePacer::Ticket DeparturePacer::admit(Departure departure) {
  const bool has_place = deferred_.empty() && awaited_ < kAwaitedMax && !RT_BUGGIFY(0.5);
  if (has_place || deferred_.size() * sizeof(Departure) >= kDeferredDepartureBytesMax) {
    ++awaited_;
    return period_;
  }
  if (deferred_.empty()) timer_->start(kPeriodMs, kPeriodMs);
  deferred_.push_back(std::move(departure));
  return 0;
}

// Waiting for half of the places keeps the departures in batches.
void DeparturePacer::finish(Ticket ticket) {
  if (ticket != period_) return;
  if (--awaited_ <= kAwaitedMax / 2 && !deferred_.empty()) shard_.flush_batches_at_turn_end(*this);
}

void DeparturePacer::next_period() {
  ++period_;
  awaited_ = 0;
  shard_.flush_batches_at_turn_end(*this);
}

void DeparturePacer::turn_end() noexcept {
  // A departure may finish inside begin_(), so the places are counted first.
  for (std::size_t taken = awaited_; taken < kAwaitedMax && !deferred_.empty(); ++taken) {
    const Departure next = std::move(deferred_.front());
    deferred_.pop_front();
    ++awaited_;
    begin_(next, period_);
  }
  if (deferred_.empty()) timer_->stop();
}

}  // namespace ringtail::broker
