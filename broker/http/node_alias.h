// Tools made for RabbitMQ assume that a node is called rabbit@HOST. Unless a node has that name, it
// means the node with Ringtail's default name on that host.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/http/call.h"

namespace ringtail::broker::http {

// "ringtail@HOST" for "rabbit@HOST", and empty for any other name.
std::string aliased_node_name(std::string_view name);

// If the request has an alias in the route's part "{node}", returns the request with the real
// name and corrects `parts`, the open parts of `route`. Other nodes are then asked by that name.
std::optional<Request> with_real_node_name(Call& call, std::string_view route,
                                           std::vector<std::string>& parts);

}  // namespace ringtail::broker::http
