// Publishes to a mirrored queue that have been sent and not settled. They are sent again, under the
// same numbers, if the queue gets another master.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/runtime/fifo.h"
#include "broker/runtime/shard.h"
#include "queue/common/letters.h"

namespace ringtail::broker {

class ResendBuffer {
 public:
  bool empty() const { return messages_.empty(); }
  std::size_t size() const { return messages_.size(); }
  // The number of the oldest message. Only if there is one.
  std::uint64_t first_number() const { return first_number_; }

  // Whether a master may have received one of the messages.
  bool has_sent() const { return !empty() && first_number_ < first_unsent_; }

  // The batch must follow the buffered messages without a gap.
  void add(const queue::Publish& batch, bool sent = true) {
    if (sent) first_unsent_ = batch.first_number + batch.messages.size();
    if (messages_.empty()) first_number_ = batch.first_number;
    for (const queue::MessageRef& message : batch.messages) messages_.push_back(message);
  }
  void release(std::uint64_t up_to) {
    for (; !messages_.empty() && first_number_ <= up_to; ++first_number_) messages_.pop_front();
  }
  void clear() { messages_.clear(); }

  // Posts all messages to the master at `to`, in batches of limited size. They stay buffered.
  void resend(runtime::Shard& shard, const runtime::Address& from, const runtime::Address& to,
              runtime::Qid qid, std::uint64_t epoch);

 private:
  runtime::BusyFifo<queue::MessageRef> messages_;
  std::uint64_t first_number_ = 0;
  std::uint64_t first_unsent_ = 0;
};

}  // namespace ringtail::broker
