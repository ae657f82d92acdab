// This node's resident memory, divided into estimated parts that have RabbitMQ's names.
#pragma once

#include "broker/http/call.h"

namespace ringtail::broker::http {

Json memory_in_bytes(Call& call);
// Rounded, but a part that is not empty has at least 1.
Json memory_in_percent(Call& call);

}  // namespace ringtail::broker::http
