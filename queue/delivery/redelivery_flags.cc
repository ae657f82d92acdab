#include "queue/delivery/redelivery_flags.h"

#include <utility>

namespace ringtail::queue {

void RedeliveryFlags::take_report(const DeliveredSet& report) {
  if (report.up_to.size() != lanes_.size()) return;
  for (std::size_t lane = 0; lane < lanes_.size(); ++lane)
    lanes_[lane].reported = report.up_to[lane];
  skipped_ = {report.skipped.begin(), report.skipped.end()};
}

bool RedeliveryFlags::is_cleared(Position position) const {
  return store::number_of(position) > lanes_[store::lane_of(position)].reported ||
         skipped_.contains(position);
}

DeliveredSet RedeliveryFlags::report(std::vector<Position> skipped) const {
  DeliveredSet report{{}, std::move(skipped)};
  for (const Lane& lane : lanes_) {
    const std::uint64_t before = lane.reported == UINT64_MAX ? delivered_before_ : lane.reported;
    report.up_to.push_back(std::max({before, flagged_up_to_, lane.sent}));
  }
  for (auto at = skipped_.rbegin(); at != skipped_.rend(); ++at) {
    if (store::number_of(*at) > flagged_up_to_) report.skipped.push_back(*at);
  }
  report.skipped.resize(std::min(report.skipped.size(), DeliveredSet::kSkippedMax));
  return report;
}

}  // namespace ringtail::queue
