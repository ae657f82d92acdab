// Opens the byte stream to the broker that a URI names: name lookup, TCP and TLS.
#pragma once

#include <functional>
#include <memory>

#include "broker/bridge/amqp_uri.h"
#include "broker/runtime/env.h"
#include "broker/runtime/tls/tls_handshakes.h"

namespace ringtail::broker {

using Dialed = std::function<void(runtime::Result<std::unique_ptr<runtime::Stream>>)>;

// Tries the host's addresses in turn. Certificate files are read on each call, so that renewed ones
// take effect. `done` never runs inside the call.
void dial(runtime::Env& env, runtime::TlsHandshakes& handshakes, const AmqpUri& uri, Dialed done);

}  // namespace ringtail::broker
