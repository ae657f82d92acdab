#include "queue/mirror/delivery_reports.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue {

namespace {

constexpr std::uint64_t kReportedEpochsMax = 8;

std::vector<Position> passed_without_flag(const QueueParts& queue) {
  std::vector<Position> passed;
  const auto visit = [&](const Entry& entry, Terms terms) {
    if (!queue.dispatcher.is_redelivered(entry.position(), entry.redelivered(), terms)) {
      passed.push_back(entry.position());
    }
    return passed.size() < DeliveredSet::kSkippedMax;
  };
  for (const auto& one : queue.core.state.returned().all()) {
    if (!visit(one.entry, one.terms)) break;
  }
  queue.visit_parked(0, visit);
  return passed;
}

}  // namespace

void DeliveryReports::deliveries_ended(std::uint64_t epoch, const QueueParts& queue) {
  reports_[epoch] = queue.dispatcher.flags().report(passed_without_flag(queue));
}

void DeliveryReports::send(const Copy& copy) {
  const cluster::metadata::QueueView& view = copy.view();
  if (view.vacant() || std::exchange(sent_epoch_, view.epoch) == view.epoch) return;
  // After an election or a loss, the queue may continue a history that this replica does not know.
  std::erase_if(reports_, [&view](const auto& one) {
    return one.first < std::max(view.elected_epoch, view.loss.epoch()) ||
           one.first + kReportedEpochsMax < view.epoch;
  });
  for (const auto& [epoch, delivered] : reports_) {
    if (epoch == view.epoch) continue;
    auto report = std::make_unique<DeliveredBefore>(copy.record->qid);
    report->epoch = view.epoch;
    report->led_epoch = epoch;
    report->delivered = delivered;
    copy.services.shard.post(copy.address, copy.record->address(), std::move(report));
  }
}

}  // namespace ringtail::queue
