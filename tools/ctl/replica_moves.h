// Commands that move replicas between nodes. The cluster carries the moves out; these start, follow
// and cancel them.
#pragma once

#include <string>

#include "tools/ctl/api.h"
#include "tools/ctl/command.h"

namespace ringtail::ctl {

// Rebalances the queues that `selection` names, and waits for their moves. On kExitOk, `reply`
// holds each node's masters.
int run_rebalance(Context& context, const Json& selection, Reply& reply);
int cancel_rebalance(Context& context, const std::string& type);

int decommission(Context& context);
int decommission_status(Context& context);

}  // namespace ringtail::ctl
