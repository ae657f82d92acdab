// The operator policies, limits and users that the configuration gives to new virtual hosts.
#pragma once

#include <string>
#include <vector>

#include "broker/runtime/config/config.h"
#include "broker/runtime/status.h"
#include "cluster/metadata/commands.h"

namespace ringtail::broker {

class BrokerShard;

// kInvalid names the first default policy that is not valid.
runtime::Status check_vhost_defaults(const runtime::VhostDefaults& defaults);

// To be proposed after the command that creates the virtual host.
std::vector<cluster::metadata::Command> vhost_default_commands(BrokerShard& shard,
                                                               const std::string& vhost);

}  // namespace ringtail::broker
