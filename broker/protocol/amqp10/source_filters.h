// The filter set of a source (part 3, section 3.5.8), which says how a consumer reads a stream.
#pragma once

#include <cstdint>

#include "broker/protocol/amqp10/client.h"
#include "queue/common/stream_types.h"

namespace ringtail::broker {

// `filters` is well formed. Either every filter takes effect or the set is refused, so the answer
// to the attach can repeat it. `now_ms` is the wall clock.
Amqp10Refusal read_source_filters(const amqp10::Value& filters, std::uint64_t now_ms,
                                  queue::StreamReading& reading);

}  // namespace ringtail::broker
