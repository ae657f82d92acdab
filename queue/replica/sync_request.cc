#include "queue/replica/sync_request.h"

#include <algorithm>
#include <utility>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::queue {

namespace {

// The interval between repeats doubles up to this multiple.
constexpr std::uint64_t kRepeatBackOffMax = 8;
// Other queues can keep a link busy for ever, so an older master is asked again after this time.
constexpr std::uint64_t kOlderMasterWaitMs = 120'000;

}  // namespace

void SyncRequest::send(Answer expected, Make make) {
  make_ = std::move(make);
  expected_ = expected;
  number_ = ++own_.sync_requests;
  sent_ms_ = own_.now_ms();
  interval_ms_ = first_interval_ms();
  revision_ = own_.view().revision;
  own_.post(master(), make_(number_, false));
}

std::uint64_t SyncRequest::first_interval_ms() const {
  return expected_ == Answer::kBulk ? kMirrorAskAgainMs : kMirrorTickMs;
}

bool SyncRequest::may_be_in_transit() const {
  if (!is_pending()) return false;
  const std::uint64_t busy_ms = own_.link_progress(master().node).busy_ms;
  return busy_ms != 0 && own_.now_ms() < busy_ms + kMirrorAskAgainMs;
}

bool SyncRequest::accept(std::uint64_t number, bool already_sent) {
  if (!is_pending() || number != number_) return false;
  if (already_sent) {
    // Links keep the order, so the answer was lost.
    send(expected_, Make(make_));
    return false;
  }
  cancel();
  own_.note_sync_progress();
  return true;
}

// A master of 0.3.0 or earlier answers every repeat.
bool SyncRequest::repeat_may_duplicate_answer() const {
  const auto node = own_.services.view.node(master().node);
  return node != nullptr && node->supported_level < runtime::kDeliverySafetyLevel &&
         expected_ == Answer::kBulk && may_be_in_transit();
}

void SyncRequest::tick() {
  if (!is_pending()) return;
  // The master may have dropped the request because of the previous view.
  if (std::exchange(revision_, own_.view().revision) != own_.view().revision) {
    interval_ms_ = first_interval_ms();
  }
  const std::uint64_t wait_ms = repeat_may_duplicate_answer() ? kOlderMasterWaitMs : interval_ms_;
  if (own_.now_ms() >= sent_ms_ + wait_ms) repeat();
}

void SyncRequest::repeat() {
  sent_ms_ = own_.now_ms();
  interval_ms_ = std::min(2 * interval_ms_, kRepeatBackOffMax * first_interval_ms());
  own_.post(master(), make_(number_, true));
}

}  // namespace ringtail::queue
