#include "broker/queue_client/resend_buffer.h"

#include <memory>
#include <utility>

#include "broker/runtime/limits.h"

namespace ringtail::broker {

void ResendBuffer::resend(runtime::Shard& shard, const runtime::Address& from,
                          const runtime::Address& to, runtime::Qid qid, std::uint64_t epoch) const {
  constexpr std::uint64_t kBatchBytes = runtime::kPublishWindowBytes / 16;
  std::uint64_t number = first_number_;
  for (auto next = messages_.begin(); next != messages_.end();) {
    auto batch = std::make_unique<queue::Publish>(qid);
    batch->epoch = epoch;
    batch->first_number = number;
    for (std::uint64_t bytes = 0; next != messages_.end() && bytes < kBatchBytes; ++next) {
      bytes += (*next)->footprint();
      batch->messages.push_back(*next);
    }
    number += batch->messages.size();
    shard.post(from, to, std::move(batch));
  }
}

}  // namespace ringtail::broker
