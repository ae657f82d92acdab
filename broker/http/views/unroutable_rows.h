// The exchanges to which clients have lately published messages that reached no queue.
#pragma once

#include <cstddef>
#include <set>
#include <string>

#include "broker/http/call.h"

namespace ringtail::broker::http {

// One row for each exchange of these vhosts on each shard and protocol of this node.
Json unroutable_here(Call& call, const std::set<std::string>& vhosts);

// Adds up such rows, of any nodes, by exchange. Returns those with the most messages, each with its
// sentence.
Json sum_unroutable(const Json& rows, std::size_t count_max);

}  // namespace ringtail::broker::http
