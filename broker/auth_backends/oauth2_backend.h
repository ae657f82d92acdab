// The `oauth2` back end: the password is a signed token, whose scopes are the permissions.
#pragma once

#include <memory>

#include "broker/auth_backends/backend.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// `config` outlives it. It answers logins only: the shards check scopes themselves.
runtime::Result<std::unique_ptr<AuthBackend>> make_oauth2_backend(
    const runtime::AuthConfig& config);

}  // namespace ringtail::broker
