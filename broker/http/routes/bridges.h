// The routes that show and control shovels and federation links.
#pragma once

#include <optional>

#include "broker/http/router.h"

namespace ringtail::broker::http {

void add_bridge_routes(Router& router);

// Validates a shovel, an upstream or an upstream set, and whether the caller may use its URIs.
std::optional<Response> refuse_bridge(Call& call,
                                      const cluster::metadata::ParameterRecord& parameter);

}  // namespace ringtail::broker::http
