// What this node says of itself in more than one answer.
#pragma once

#include "broker/http/call.h"
#include "broker/message/json_table.h"

namespace ringtail::broker::http {

Json exchange_types();
// For virtual hosts that have no default of their own.
const char* node_default_queue_type(const Call& call);
const char* crypto_library_version();
// Its sockets; those of other nodes are theirs to say.
Json listeners_json(Call& call);
// With the open listeners of MQTT, STOMP and WebSocket, which may change while the node runs.
std::vector<ListenerFact> all_listeners(Call& call);
// Those of HTTP, as the pages of the management would be reached.
Json contexts_json(Call& call);

}  // namespace ringtail::broker::http
