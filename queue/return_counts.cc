#include "queue/return_counts.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/memory_gauge.h"

namespace ringtail::queue {

void ReturnCounts::restore(ReturnCountMap counts) {
  counts_ = std::move(counts);
  report_size();
}

ReturnCount ReturnCounts::of(std::uint64_t number, Terms terms) const {
  const auto found = counts_.find(number);
  ReturnCount count = found == counts_.end() ? ReturnCount() : found->second;
  count.times = std::max(count.times, terms.returns());
  return count;
}

void ReturnCounts::hand_out(std::uint64_t number, Terms& terms) {
  const ReturnCount count = of(number, terms);
  while (terms.returns() < count.times) terms.count_return();
  if (count.released == 0) erase(number);
}

void ReturnCounts::count_release(std::uint64_t number, Terms terms) {
  ReturnCount& count = counts_[number];
  // Both counts stop together, so that their difference stays.
  if (count.times < terms.returns()) ++count.released;
  count.times = terms.returns();
  report_size();
}

void ReturnCounts::erase(std::uint64_t number) {
  if (counts_.erase(number) != 0) report_size();
}

void ReturnCounts::erase_if(const std::function<bool(std::uint64_t)>& is_gone) {
  std::erase_if(counts_, [&](const auto& entry) { return is_gone(entry.first); });
  report_size();
}

void ReturnCounts::report_size() {
  constexpr std::int64_t kEntryBytes = 48;
  const auto before = static_cast<std::int64_t>(std::exchange(reported_, counts_.size()));
  runtime::MemoryGauge::add((static_cast<std::int64_t>(reported_) - before) * kEntryBytes);
}

}  // namespace ringtail::queue
