#include "cluster/metadata/views/loss_record.h"

#include <utility>

namespace ringtail::cluster::metadata {

void LossRecord::record(std::uint64_t epoch, runtime::FeatureLevel level) {
  keep_earlier(last_, level);
  last_ = {epoch, false};
}

void LossRecord::acknowledge(runtime::FeatureLevel level) {
  last_.acknowledged = true;
  keep_earlier({earlier_.epoch, true}, level);
}

void LossRecord::withdraw() { last_ = std::exchange(earlier_, {}); }

// Snapshots of lower levels have no fields for the earlier loss.
void LossRecord::keep_earlier(Loss loss, runtime::FeatureLevel level) {
  const runtime::FeatureLevel needed =
      loss.acknowledged ? runtime::kMajorityConfirmLevel : runtime::kLossProtectionLevel;
  earlier_ = loss.epoch != 0 && level >= needed ? loss : Loss{};
}

}  // namespace ringtail::cluster::metadata
