// What each consumer holds unacknowledged. Its queue's node knows that, and the node of its
// connection makes its row, so the two are joined where the request arrived.
#pragma once

#include <string_view>

#include "broker/http/call.h"

namespace ringtail::broker::http {

// Of the queues that this node serves in one vhost (empty: in all), or of one of them. The objects
// of several nodes may be merged.
Json holdings_here(Call& call, std::string_view vhost);
Json holdings_here(Call& call, const cluster::metadata::QueueRecord& queue);

// Adds the members to a row of consumer_json(), if `holdings` has its consumer.
void put_holding(Json& consumer, const Json& holdings);

}  // namespace ringtail::broker::http
