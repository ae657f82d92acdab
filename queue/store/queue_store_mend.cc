// What becomes of a damaged segment in a queue that uses the rest: whatever can be read of it is
// put into another one, as a compaction does it.
#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/store/queue_store.h"

namespace ringtail::queue::store {

using runtime::Code;
using runtime::Status;

bool QueueStore::mends(const Status& status) const {
  return mends_ && failure_.ok() &&
         !(owner_->has_other_replicas() && shared_.journal().uses_checkpoints()) &&
         (status.code() == Code::kCorrupt || status.code() == Code::kNotFound);
}

void QueueStore::mend(std::uint64_t segment, std::function<void()> then) {
  to_mend_.emplace_back(segment, std::move(then));
  mend_next();
}

// One at a time, and none that is being written to.
void QueueStore::mend_next() {
  if (to_mend_.empty() || compaction_ != nullptr || writing_ || !failure_.ok() ||
      shared_.closing()) {
    return;
  }
  const auto [number, then] = std::move(to_mend_.front());
  to_mend_.pop_front();
  const Segment* segment = segments_.find(number);
  if (segment == nullptr) {  // another took its place meanwhile
    mend_next();
    then();
    return;
  }
  if (segments_.open(segment->state.lane) == segment) segments_.seal(segment->state.lane);
  compaction_ = std::make_unique<Compaction>();
  compaction_->mends = true;
  compaction_->mended = then;
  begin_compaction({number});
}

// Of the segment that is being read: these numbers are nowhere in it.
void QueueStore::lose(const Segment& segment, std::uint64_t first, std::uint64_t last,
                      const Status& why) {
  RangeSet removed = segment.state.removed;
  const std::uint64_t lost = removed.add(first, last);
  if (lost == 0) return;
  compaction_->made->state.removed.add(first, last);
  const QueueIdentity& queue = files_.identity();
  runtime::log(runtime::LogLevel::kError, "storage",
               "queue '{}' in vhost '{}' has lost up to {} messages: {}", queue.name, queue.vhost,
               lost, why.text());
}

}  // namespace ringtail::queue::store
