// Routes a message that has been published and delivered before.
#pragma once

#include <vector>

#include "broker/routing/route_table.h"

namespace ringtail::broker {

// Appends the queues that its routing key, CC keys and headers lead to, without any delay.
void route_again(const RouteTable& routes, const Exchange& exchange, const queue::Message& message,
                 std::vector<const cluster::metadata::QueueRecord*>& queues);

}  // namespace ringtail::broker
