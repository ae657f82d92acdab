// What the claims of a verified token mean: who it is, for how long, and with which scopes.
#pragma once

#include <cstdint>

#include "broker/auth/principal.h"
#include "broker/message/json_table.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// `claims` is an object, and `now_ms` counts from 1970. An error is the reason for a refusal.
runtime::Result<Principal> principal_of_claims(const Json& claims,
                                               const runtime::OAuth2Config& config,
                                               std::uint64_t now_ms);

}  // namespace ringtail::broker
