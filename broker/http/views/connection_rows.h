// Connections, channels and consumers as lists need them: copies taken on the connections' shards.
#pragma once

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "broker/http/call.h"
#include "broker/message/json_table.h"
#include "broker/session/connection/connection_info.h"

namespace ringtail::broker {
class ClientConnection;
}

namespace ringtail::broker::http {

struct ConnectionRow {
  ConnectionInfo info;
  std::vector<ChannelInfo> channels;  // only where they were asked for
};

// The open ones that the user may see (his own, or all for monitors), by name. `wanted` runs on the
// shards' threads; with it only the information of those is copied.
std::vector<ConnectionRow> connection_rows(
    Call& call, bool with_channels,
    const std::function<bool(const ConnectionInfo&)>& wanted = nullptr);
// The same whoever asks, in no order.
std::deque<ConnectionRow> all_connection_rows(
    Call& call, bool with_channels, const std::function<bool(const ConnectionInfo&)>& wanted);
// Every connection of this node, on its shard's thread, a few in each trip. `visit` ends none.
void for_each_connection(Call& call, const std::function<void(ClientConnection&)>& visit);

// The client is given the request's header X-Reason.
void close_connections(Call& call, const std::vector<ConnectionRow>& rows);
// Refuses a monitor, who may see the connections of others but not close them.
Response close_connection(Call& call, const ConnectionInfo& info);

Json connection_json(Call& call, const ConnectionInfo& info);
Json channel_json(Call& call, const ConnectionInfo& connection, const ChannelInfo& channel);
Json consumer_json(Call& call, const ConnectionInfo& connection, const ChannelInfo& channel,
                   const ChannelInfo::Consumer& consumer);
// Of a queue with a single active consumer: whether this one is it, by active_consumer_tags().
void put_activity(Json& consumer, const Json& active_tags);
// "NAME (N)".
std::string channel_name(const ConnectionInfo& connection, const ChannelInfo& channel);

}  // namespace ringtail::broker::http
