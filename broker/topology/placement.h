// Where a new queue is to live: the queue-leader-locator of its policy or else its argument, as in
// RabbitMQ 4; failing that, the queue-master-locator of its argument, its policy or the
// configuration. Nodes that are named for its mirrors come before (DeclareQueue).
#pragma once

#include "cluster/metadata/commands.h"

namespace ringtail::broker {

struct TopologyServices;

// The declaration of a queue by a client of this shard, or (HTTP, definitions) of this node. An
// exclusive queue lives with its connection, whatever the locator says. A record that has a home
// is placed as if its client were there.
cluster::metadata::DeclareQueue placed(const TopologyServices& services,
                                       cluster::metadata::QueueRecord record);

}  // namespace ringtail::broker
