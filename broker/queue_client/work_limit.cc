#include "broker/queue_client/work_limit.h"

#include <algorithm>
#include <utility>

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kWorkMin = 256 * 1024;
constexpr std::uint64_t kWorkMinAlone = 4 * 1024 * 1024;
constexpr std::uint64_t kWorkMax = 32 * 1024 * 1024;
constexpr std::uint64_t kAllowanceUs = 15'000;
constexpr std::uint64_t kAllowanceAloneUs = 50'000;
constexpr std::uint64_t kBaseDelayMaxUs = 100'000;
// Longer delays come from faults, and say no more about the backlog.
constexpr std::uint64_t kSampleMaxUs = 500'000;
constexpr std::uint64_t kAdjustmentMinUs = 10'000;
constexpr double kFallMax = 0.5;
constexpr double kRiseMax = 1.25;
// Shards that share a disk or a link converge on equal limits because of this step.
constexpr std::uint64_t kRiseStep = 32 * 1024;

constexpr std::uint64_t kProbePeriodMs = 5000;
constexpr std::uint64_t kProbeStartMs = 250;  // later in a period, other shards have finished
constexpr std::uint64_t kProbeMaxUs = 1'000'000;
constexpr std::uint64_t kProbeSamples = 3;

std::uint64_t least_work(bool alone) { return alone ? kWorkMinAlone : kWorkMin; }

}  // namespace

std::uint64_t WorkLimit::value(bool alone) const {
  return probe_.until_us != 0 ? least_work(alone) : std::max(value_, least_work(alone));
}

bool WorkLimit::probes(std::uint64_t in_flight, bool alone) const {
  return probe_.until_us != 0 && in_flight <= least_work(alone);
}

void WorkLimit::add_sample(std::uint64_t cost, std::uint64_t delay_us, bool is_probe) {
  delay_us = std::min(delay_us, kSampleMaxUs);
  ++samples_.count;
  samples_.total_us += delay_us;
  samples_.cost += cost;
  samples_.weighted_us += static_cast<double>(cost) * static_cast<double>(delay_us);
  if (!is_probe || probe_.until_us == 0) return;
  probe_.least_us = probe_.samples == 0 ? delay_us : std::min(probe_.least_us, delay_us);
  if (++probe_.samples < kProbeSamples) return;
  base_us_ = std::min(probe_.least_us, kBaseDelayMaxUs);
  probe_.until_us = 0;
}

void WorkLimit::adjust(Time now, bool alone) {
  const Samples samples = std::exchange(samples_, {});
  const bool has_waited = std::exchange(has_waited_, false);
  const bool was_probing = probe_.until_us != 0;
  follow_probe(now, has_waited);
  if (samples.cost == 0) return;
  const double delay_us = std::max(1.0, samples.weighted_us / static_cast<double>(samples.cost));
  delay_us_ = (delay_us_ + static_cast<std::uint64_t>(delay_us)) / 2;
  due_us_ = now.monotonic_us + std::max(kAdjustmentMinUs, delay_us_);
  base_us_ = std::min(base_us_, samples.total_us / samples.count);
  const std::uint64_t target_us = base_us_ + (alone ? kAllowanceAloneUs : kAllowanceUs);
  const double factor = std::clamp(static_cast<double>(target_us) / delay_us, kFallMax, kRiseMax);
  if (was_probing || (factor >= 1 && !has_waited)) return;
  const auto before = static_cast<double>(std::max(value_, least_work(alone)));
  const auto scaled = static_cast<std::uint64_t>(before * factor);
  value_ = std::clamp(scaled + (factor >= 1 ? kRiseStep : 0), kWorkMin, kWorkMax);
}

void WorkLimit::follow_probe(Time now, bool has_waited) {
  if (now.monotonic_us >= probe_.until_us) probe_.until_us = 0;
  const std::uint64_t period = now.wall_ms / kProbePeriodMs;
  if (!has_waited || period == probe_.period || now.wall_ms % kProbePeriodMs >= kProbeStartMs)
    return;
  probe_ = {.period = period, .until_us = now.monotonic_us + kProbeMaxUs};
}

}  // namespace ringtail::broker
