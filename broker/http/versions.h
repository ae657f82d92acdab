// What tools are told of versions over HTTP.
#pragma once

#include "broker/runtime/version.h"

namespace ringtail::broker::http {

using runtime::kRabbitVersion;

}  // namespace ringtail::broker::http
