// The publishes of one link that have been routed and numbered, but not sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "queue/common/letters.h"

namespace ringtail::broker {

// The work that a batch causes, as the number of body bytes that would cause the same.
constexpr std::uint64_t batch_cost(std::uint64_t messages, std::uint64_t bytes) {
  constexpr std::uint64_t kBatchOverhead = 2048;
  constexpr std::uint64_t kMessageOverhead = 256;
  return kBatchOverhead + messages * kMessageOverhead + bytes;
}

class UnsentPublishes {
 public:
  bool empty() const { return batch_ == nullptr; }
  // These two only if it is not empty.
  std::uint64_t first_number() const { return batch_->first_number; }
  std::uint64_t cost() const { return batch_cost(batch_->messages.size() - taken_, bytes_); }
  std::uint64_t bytes() const { return bytes_; }

  // Call this before adding a message to an empty one.
  void begin(runtime::Qid qid, std::uint64_t first_number) {
    batch_ = std::make_unique<queue::Publish>(qid);
    batch_->first_number = first_number;
    batch_->messages.reserve(last_batch_);
  }
  void add(queue::MessageRef message) {
    bytes_ += message->footprint();
    batch_->messages.push_back(std::move(message));
  }

  // Removes the oldest messages until their cost reaches `cost_max`: at least one. Only if it is
  // not empty.
  std::unique_ptr<queue::Publish> take(std::uint64_t cost_max);
  void clear() { *this = {}; }

 private:
  std::unique_ptr<queue::Publish> batch_;
  std::size_t taken_ = 0;  // the empty places at the front of `batch_`
  std::uint64_t bytes_ = 0;
  std::size_t last_batch_ = 16;  // the expected size of the next batch
};

}  // namespace ringtail::broker
