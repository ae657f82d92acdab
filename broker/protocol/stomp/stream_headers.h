// The headers of SUBSCRIBE that say how to read a stream.
#pragma once

#include "broker/codec/amqp091/field_table.h"
#include "broker/protocol/stomp/destination.h"

namespace ringtail::broker {

// Checks them, and adds them to `arguments` in the form that basic.consume has.
StompRefusal read_stream_headers(const stomp::Frame& frame, amqp::FieldTable& arguments);

}  // namespace ringtail::broker
