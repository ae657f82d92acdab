// The commands that change nothing but one vhost's record. Pure.
#pragma once

#include <concepts>

#include "broker/runtime/feature_level.h"
#include "cluster/metadata/commands.h"

namespace ringtail::cluster::metadata {

template <typename Kind>
concept VhostEdit = std::same_as<Kind, ProtectVhost> || std::same_as<Kind, SetVhostLimits> ||
    std::same_as<Kind, SetSiteRole> || std::same_as<Kind, ReportStandby>;

struct VhostFacts {
  runtime::FeatureLevel level = runtime::kBaseLevel;
  bool has_queues = false;
};

// kReplaced: `record` has been changed.
Outcome edit_vhost(VhostRecord& record, const ProtectVhost& command, const VhostFacts& facts);
Outcome edit_vhost(VhostRecord& record, const SetVhostLimits& command, const VhostFacts& facts);
Outcome edit_vhost(VhostRecord& record, const SetSiteRole& command, const VhostFacts& facts);
Outcome edit_vhost(VhostRecord& record, const ReportStandby& command, const VhostFacts& facts);

// Such a command creates its vhost if necessary, so that no client can use it first.
bool begins_standby(const SetSiteRole& command);

}  // namespace ringtail::cluster::metadata
