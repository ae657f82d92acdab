// What the management API shows of streams, and the questions that it asks them.
#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "broker/http/call.h"
#include "broker/http/views/queue_rows.h"
#include "queue/common/stream_types.h"

namespace ringtail::broker::http {

// Sets `stream` in those rows that are streams and have their figures.
void read_stream_status(Call& call, std::span<QueueRow* const> rows);
// Adds the members of a stream to its row, which has `leader` and `members`.
void put_stream_status(Json& json, const QueueRow& row);

QueueAnswer ask_stream(Call& call, const cluster::metadata::QueueRecord& stream,
                       queue::StreamQuestion question);
// Stores consumers' offsets. False: the stream has not confirmed all of them.
bool store_offsets(Call& call, const cluster::metadata::QueueRecord& stream,
                   std::span<const queue::NamedNumber> offsets);

}  // namespace ringtail::broker::http
