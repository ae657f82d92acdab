// The routes that show and control shovels and federation links.
#pragma once

#include <optional>
#include <string>

#include "broker/http/router.h"

namespace ringtail::broker::http {

void add_bridge_routes(Router& router);

// Validates a shovel, an upstream or an upstream set, and whether the caller may use its URIs.
// `warning`, unless it is null, is told what in them has no effect.
std::optional<Response> refuse_bridge(Call& call,
                                      const cluster::metadata::ParameterRecord& parameter,
                                      std::string* warning = nullptr);

// A warning if the policy names an upstream or a set that does not exist; otherwise empty.
std::string missing_upstream(Call& call, const cluster::metadata::PolicyRecord& policy);

}  // namespace ringtail::broker::http
