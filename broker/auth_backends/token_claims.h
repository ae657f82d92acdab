// What the claims of a token mean: who it is, for how long, and with which scopes.
#pragma once

#include <cstdint>

#include "broker/auth/principal.h"
#include "broker/message/json_table.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// In both, `claims` is an object, and an error is the reason for a refusal.

// The resource server that the token is for. Its provider's keys must then verify the token.
runtime::Result<const runtime::TokenAudience*> audience_of(const Json& claims,
                                                           const runtime::OAuth2Config& config);
// `now_ms` counts from 1970.
runtime::Result<Principal> principal_of_claims(const Json& claims,
                                               const runtime::TokenAudience& audience,
                                               bool must_expire, std::uint64_t now_ms);

}  // namespace ringtail::broker
