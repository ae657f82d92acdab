// Keeps requests from changing a virtual host that is not the primary (SB6). The link from the
// primary would undo such a change, or lose it.
#pragma once

#include <optional>

#include "broker/http/call.h"
#include "broker/http/router.h"

namespace ringtail::broker::http {

// Every route with the open part {vhost} and a method other than GET counts as a change, unless
// standby_guard.cc lists it. The caller has passed the route's access check.
std::optional<Response> refuse_unless_serving(const Route& route, Call& call);

}  // namespace ringtail::broker::http
