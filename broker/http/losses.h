// What the routes that cause, report or acknowledge a loss of messages share.
#pragma once

#include <string>
#include <vector>

#include "broker/http/call.h"

namespace ringtail::broker::http {

class Router;

// Whether the cluster has enabled runtime::kLossProtectionLevel.
bool has_loss_protection(Call& call);

// The queues of all virtual hosts that may have lost messages, until an operator acknowledges that.
std::vector<Call::QueuePtr> unacknowledged_losses(Call& call);

// For a change of policies or arguments: which limits it has lowered, and which mirrors it has
// removed, on queues that existed before. Empty: none.
std::string describe_new_risks(const std::vector<Call::QueuePtr>& before,
                               const std::vector<Call::QueuePtr>& after);

void add_loss_routes(Router& router);
void add_node_removal_routes(Router& router);

}  // namespace ringtail::broker::http
