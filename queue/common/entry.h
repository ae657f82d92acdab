// One message in one queue: the message, its position, and whether it was delivered before.
#pragma once

#include <cstdint>
#include <utility>

#include "queue/common/message.h"

namespace ringtail::queue {

// A message's place in its queue: 1, 2, ... in the order of publishing, never used again. A message
// that comes back goes to its place. 63 bits are used.
using Position = std::uint64_t;

// Where a message of the queue is.
enum class Whereabouts : std::uint8_t { kWaiting, kCameBack, kHandedOut };

// Sixteen bytes, because a long queue holds very many: the mark shares a word with the position.
class Entry {
 public:
  Entry() = default;
  Entry(MessageRef message, Position position, bool redelivered = false)
      : message_(std::move(message)), place_(position << 1 | (redelivered ? 1U : 0U)) {}

  explicit operator bool() const { return static_cast<bool>(message_); }
  const MessageRef& message() const { return message_; }
  MessageRef take_message() { return std::move(message_); }
  Position position() const { return place_ >> 1; }
  bool redelivered() const { return (place_ & 1U) != 0; }
  void mark_redelivered() { place_ |= 1U; }
  void clear_redelivered() { place_ &= ~std::uint64_t{1}; }

  // What release_body() would take off the memory budget; 0 if it would free too little.
  std::size_t releasable_size() const {
    constexpr std::size_t kWorthwhileBytes = 512;
    const std::size_t size = message_->budgeted_size();
    return size >= kWorthwhileBytes ? size : 0;
  }
  // The message must be on the disk.
  void release_body() { message_ = MessageRef(Message::without_body(*message_)); }

 private:
  MessageRef message_;
  std::uint64_t place_ = 0;
};

}  // namespace ringtail::queue
