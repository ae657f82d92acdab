// Where a redirect leads, and whether a back end may follow it.
#pragma once

#include <string_view>

#include "broker/runtime/status.h"
#include "broker/runtime/text/web_url.h"

namespace ringtail::broker {

// Resolves the header Location of an answer from `from` (RFC 3986, 5.2). The result has no login.
// It is an error to leave TLS, or to leave this machine without it. No error quotes a path or
// query.
runtime::Result<runtime::WebUrl> redirect_target(const runtime::WebUrl& from,
                                                 std::string_view location);

bool same_origin(const runtime::WebUrl& one, const runtime::WebUrl& other);

}  // namespace ringtail::broker
