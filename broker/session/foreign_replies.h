// While `migrate --follow` brings applications to this cluster, a server here may answer a caller
// whose private queue is still in the other broker. Such a reply is unroutable here. It goes to a
// queue from which a shovel carries it back (docs/decisions/0057-following-a-migration.md).
#pragma once

#include <string_view>

#include "broker/queue_client/peers.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

// The queue for an unroutable publish; null if it is not to be carried back.
const cluster::metadata::QueueRecord* queue_for_foreign_reply(
    const cluster::metadata::View& view, const Peers& peers,
    const cluster::metadata::ExchangeRecord& exchange, std::string_view routing_key,
    bool mandatory);

}  // namespace ringtail::broker
