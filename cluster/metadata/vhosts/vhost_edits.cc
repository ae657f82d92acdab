#include "cluster/metadata/vhosts/vhost_edits.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::cluster::metadata {

Outcome edit_vhost(VhostRecord& record, const ProtectVhost& command, const VhostFacts& facts) {
  if (facts.level < runtime::kLossProtectionLevel ||
      record.protected_from_deletion == command.enabled) {
    return Outcome::kUnchanged;
  }
  record.protected_from_deletion = command.enabled;
  return Outcome::kReplaced;
}

Outcome edit_vhost(VhostRecord& record, const SetVhostLimits& command, const VhostFacts& facts) {
  record.limits = command.limits;
  // Earlier releases drop this limit, and all replicas must agree.
  if (facts.level < runtime::kDeliverySafetyLevel) record.limits.max_disk_bytes.reset();
  return Outcome::kReplaced;
}

bool begins_standby(const SetSiteRole& command) {
  return command.revision == 0 && command.role != nullptr && !command.role->feeds();
}

Outcome edit_vhost(VhostRecord& record, const SetSiteRole& command, const VhostFacts& facts) {
  if (facts.level < runtime::kDeliverySafetyLevel) return Outcome::kNotReady;
  if ((record.role == nullptr ? 0 : record.role->revision) != command.revision) {
    return Outcome::kUnchanged;
  }
  if (begins_standby(command) && facts.has_queues) return Outcome::kInUse;
  if (command.role == nullptr) {
    record.role = nullptr;
    return Outcome::kReplaced;
  }
  SiteRole role = *command.role;
  role.revision = command.revision + 1;
  if (command.keeps_progress && record.role != nullptr) role.progress = record.role->progress;
  record.role = std::make_shared<const SiteRole>(std::move(role));
  return Outcome::kReplaced;
}

Outcome edit_vhost(VhostRecord& record, const ReportStandby& command, const VhostFacts& /*facts*/) {
  if (record.role == nullptr || record.role->revision != command.revision) {
    return Outcome::kUnchanged;
  }
  SiteRole role = *record.role;
  role.progress = *command.progress;
  role.progress.checkpoint = std::max(role.progress.checkpoint, record.role->progress.checkpoint);
  record.role = std::make_shared<const SiteRole>(std::move(role));
  return Outcome::kReplaced;
}

}  // namespace ringtail::cluster::metadata
