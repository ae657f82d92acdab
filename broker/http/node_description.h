// What this node says of itself in more than one answer.
#pragma once

#include "broker/http/call.h"
#include "broker/json_table.h"

namespace ringtail::broker::http {

Json exchange_types();
// What listens now: the ports of AMQP are closed while the node is drained or they are suspended.
std::vector<ListenerFact> open_listeners(Call& call);
bool takes_clients(Call& call);
// Its sockets; those of other nodes are theirs to say.
Json listeners_json(Call& call);
// Those of HTTP, as the pages of the management would be reached.
Json contexts_json(Call& call);

}  // namespace ringtail::broker::http
