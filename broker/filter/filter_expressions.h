// A consumer's property and SQL filters, as queue::StreamReading::filter carries them to the
// stream's master: the described AMQP 1.0 values of the client's filter set, one behind the other.
#pragma once

#include <memory>
#include <string_view>

#include "broker/codec/amqp10/types.h"
#include "broker/runtime/status.h"
#include "queue/common/stream_codec.h"

namespace ringtail::broker {

// The name of a described filter: its symbol, or the name of a code that is known here. Otherwise
// empty.
std::string_view filter_descriptor(const amqp10::Value& filter);
// Whether compile_filters() takes filters of this name.
bool is_filter_expression(std::string_view descriptor);

// Takes any bytes. An error is meant for the client.
runtime::Result<std::unique_ptr<queue::MessageFilter>> compile_filters(
    std::string_view encoded, std::string_view mqtt_exchange);

}  // namespace ringtail::broker
