// The SASL mechanisms: which are offered, and the login that a response asks for. The Authenticator
// decides on it.
#pragma once

#include <string>
#include <string_view>

#include "broker/auth/principal.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/net.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// Mechanisms offered in connection.start, separated by spaces: those of the configuration,
// EXTERNAL only where the client speaks TLS.
std::string offered_mechanisms(const runtime::Config& config, bool over_tls);

struct SaslResponse {
  std::string_view mechanism;
  std::string_view response;
  const runtime::TlsInfo* tls = nullptr;  // null: no TLS
};

// The user and password. kUnsupported: the mechanism is not offered. Any other error is the reason
// for a refusal.
runtime::Result<LoginRequest> read_sasl(const runtime::Config& config, const SaslResponse& given);

// The user that a client certificate names. The TLS handshake has verified it.
runtime::Result<LoginRequest> login_by_certificate(const runtime::Config& config,
                                                   const runtime::TlsInfo& tls);

// A name that came from a client, for a line of the log: control characters (a line break would
// forge a line) become '?', what is longer than 255 bytes is cut.
std::string for_log(std::string_view text);
// Whether it has the form of a signed JSON Web Token.
bool looks_like_token(std::string_view text);
// The name of a refused login, cut to 255 bytes. A token that was sent as the name is hidden.
std::string shown_user(std::string_view name);

}  // namespace ringtail::broker
