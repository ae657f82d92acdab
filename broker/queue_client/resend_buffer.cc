#include "broker/queue_client/resend_buffer.h"

#include <memory>
#include <utility>

#include "broker/runtime/limits.h"

namespace ringtail::broker {

void ResendBuffer::resend(runtime::Shard& shard, const runtime::Address& from,
                          const runtime::Address& to, runtime::Qid qid, std::uint64_t epoch) {
  constexpr std::uint64_t kBatchBytes = runtime::kPublishWindowBytes / 16;
  std::uint64_t number = first_number_;
  for (std::size_t next = 0; next < messages_.size();) {
    auto batch = std::make_unique<queue::Publish>(qid);
    batch->epoch = epoch;
    batch->first_number = number;
    for (std::uint64_t bytes = 0; next < messages_.size() && bytes < kBatchBytes; ++next) {
      bytes += messages_[next]->footprint();
      batch->messages.push_back(messages_[next]);
    }
    number += batch->messages.size();
    shard.post(from, to, std::move(batch));
  }
  first_unsent_ = number;
}

}  // namespace ringtail::broker
