// Pages of other origins: whether a browser lets them read answers (the Fetch standard's CORS).
#pragma once

#include "broker/http/transport/message.h"
#include "broker/runtime/config/config.h"

namespace ringtail::broker::http {

// Adds the headers that allow it where the configuration does; also those of the question that a
// browser asks first, with OPTIONS.
void allow_origin(const runtime::HttpConfig& config, const Request& request, Response& response);

}  // namespace ringtail::broker::http
