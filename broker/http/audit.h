// The log's record of who changed what through the API.
#pragma once

#include <string>

#include "broker/http/call.h"
#include "broker/http/transport/message.h"
#include "cluster/metadata/commands.h"

namespace ringtail::broker::http {

// What a command sets, where the request's path does not show it; empty otherwise. Never a
// password, a hash or a parameter's value.
std::string audit_detail(const cluster::metadata::Command& command);

// Logs the request if it may have changed something.
void audit(const Call& call, const Response& response);

}  // namespace ringtail::broker::http
