// What a stream needs to know about the protocols' encodings. The broker implements it (STYLE L3).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "queue/common/message.h"

namespace ringtail::queue {

class MessageFilter {
 public:
  virtual ~MessageFilter() = default;
  // `now_ms` is the wall clock. The work is taken from `budget`, in units of about the time that
  // copying a byte of a message takes. None: the budget has run out, and the next call must be for
  // an equal message or follow restart(). Every call advances.
  virtual std::optional<bool> matches(const Message& message, std::uint64_t now_ms,
                                      std::int64_t& budget) = 0;
  virtual void restart() = 0;
};

// One per shard, on its thread. Outlives the queues.
class StreamCodec {
 public:
  virtual ~StreamCodec() = default;

  // A message that was published over the stream protocol. Bytes that are not valid AMQP 1.0 become
  // the body of a message.
  virtual MessageRef decode(std::span<const std::uint8_t> bytes, std::string_view stream) const = 0;
  // Appends the message as AMQP 1.0, for a consumer of the stream protocol.
  virtual void encode(const MessageRef& message, std::string& out) const = 0;
  // The message with the header, or annotation, x-stream-offset.
  virtual MessageRef with_offset(const Message& message, std::uint64_t offset) const = 0;
  // Its x-stream-filter-value.
  virtual std::optional<std::string> filter_value(const Message& message) const = 0;
  // `compression` is that of a sub-entry batch. False: the result is not exactly as large as `out`.
  virtual bool decompress(std::uint8_t compression, std::span<const std::uint8_t> in,
                          std::span<std::uint8_t> out) const = 0;
  // For StreamReading::filter. Null: it is invalid.
  virtual std::unique_ptr<MessageFilter> compile(std::string_view filter) const = 0;
};

}  // namespace ringtail::queue
