// How a thread of the HTTP server waits for the answer of a queue.
#pragma once

#include "broker/http/gateway.h"
#include "broker/queue_client/queue_calls.h"

namespace ringtail::broker::http {

// Asks once, from `shard`. A question that reads or publishes messages outlasts the gateway's
// timeout while the links between nodes make progress with large transfers.
runtime::Result<QueueAnswer> await_queue(Gateway& gateway, runtime::ShardId shard,
                                         const cluster::metadata::QueueRecord& queue,
                                         const QueueQuestion& question);

}  // namespace ringtail::broker::http
