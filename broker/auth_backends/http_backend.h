// The `http` back end: a web service answers RabbitMQ's four requests.
#pragma once

#include <memory>
#include <string_view>

#include "broker/auth_backends/backend.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

runtime::Result<std::unique_ptr<AuthBackend>> make_http_backend(const runtime::AuthConfig& config);

// "allow", "allow TAG ..." for a login, "deny" or "deny REASON". Anything else is a failure.
BackendReply read_http_verdict(std::string_view body, bool is_login);

}  // namespace ringtail::broker
