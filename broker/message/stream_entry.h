// Reads what publishers of the stream protocol have stored. Any bytes may be given.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "queue/common/message.h"

namespace ringtail::broker {

// Its route is the default exchange and `stream`, unless it has the annotations x-exchange and
// x-routing-key. Bytes that are not valid AMQP 1.0 become the body of a message.
queue::MessageRef decode_stream_message(std::span<const std::uint8_t> bytes,
                                        std::string_view stream);

// `compression` is 0 for none, 1 gzip, 2 snappy, 3 lz4 or 4 zstd (decision 0065). False: the input
// is invalid, or its content is not exactly as large as `out`. Whatever the input claims, this
// needs no more than about 8 MiB beside `out`.
bool decompress_stream_batch(std::uint8_t compression, std::span<const std::uint8_t> in,
                             std::span<std::uint8_t> out);

}  // namespace ringtail::broker
