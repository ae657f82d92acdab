// The annotations that an AMQP 1.0 consumer adds to a message with the outcome `modified`. Queues
// keep them as an encoded AMQP 1.0 map with symbols as keys.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/codec/amqp10/types.h"
#include "broker/runtime/status.h"
#include "queue/common/annotations.h"

namespace ringtail::broker {

// Checks the field of the outcome. The broker's own annotations are left out, since a consumer may
// send back all that it received. Empty: nothing is left.
runtime::Result<std::string> read_consumer_annotations(const amqp10::Value& field);

// Later entries replace those with the same key. An annotated message keeps its format, and a large
// body is shared.
const queue::MessageAnnotator& consumer_annotator();

// The annotation x-opt-delivery-time, a timestamp or an integer, in milliseconds since 1970. 0:
// there is none. An earlier time is given as 1.
std::uint64_t delivery_time_in(std::string_view annotations);

}  // namespace ringtail::broker
