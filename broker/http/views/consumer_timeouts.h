// The acknowledgement timeouts that apply to the consumers in a listing.
#pragma once

#include <cstdint>

#include "broker/http/call.h"

namespace ringtail::broker::http {

// The queue's own timeout from its argument or policy, or else the node's. 0: there is none.
std::uint64_t consumer_timeout_ms(const Call& call, const cluster::metadata::QueueRecord* queue);

// Adds `consumer_timeout` to each row of consumer_json() in the array. The consumers must be
// connected to this node, whose configuration applies to them.
void put_consumer_timeouts(Call& call, Json& consumers);

}  // namespace ringtail::broker::http
