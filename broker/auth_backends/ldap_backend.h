// The `ldap` back end: logins by simple bind, tags and permissions by queries.
#pragma once

#include <memory>

#include "broker/auth_backends/backend.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// `config` outlives it. An error names the key whose pattern or query is invalid.
runtime::Result<std::unique_ptr<AuthBackend>> make_ldap_backend(const runtime::AuthConfig& config);

}  // namespace ringtail::broker
