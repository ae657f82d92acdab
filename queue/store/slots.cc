#include "queue/store/slots.h"

#include <utility>

namespace ringtail::queue::store {

Slots::Request::Request(Slots& slots, std::function<void()> on_granted)
    : slots_(slots), on_granted_(std::move(on_granted)) {}

Slots::Request::~Request() {
  if (!is_linked()) return;
  auto& list = granted_ ? slots_.holders_ : slots_.waiting_;
  list.erase(list.iterator_to(*this));
  slots_.grant_waiting();
}

bool Slots::Request::acquire() {
  if (is_linked()) return granted_;
  if (slots_.holders_.size() < slots_.count_) {
    slots_.grant(*this);
    return true;
  }
  if (slots_.waiting_.empty()) {
    if (slots_.timer_ == nullptr) {
      slots_.timer_ = slots_.env_.timers().make([&slots = slots_] { slots.revoke_idle(); });
    }
    slots_.timer_->start(kIdleMs / 2);
  }
  slots_.waiting_.push_back(*this);
  return false;
}

void Slots::Request::renew() { renewed_ms_ = slots_.env_.clock().monotonic_ms(); }

void Slots::grant(Request& request) {
  holders_.push_back(request);
  request.granted_ = true;
  request.renew();
}

void Slots::grant_waiting() {
  while (!waiting_.empty() && holders_.size() < count_) {
    Request& next = waiting_.front();
    waiting_.pop_front();
    grant(next);
    next.on_granted_();
  }
  if (waiting_.empty() && timer_ != nullptr) timer_->stop();
}

void Slots::revoke_idle() {
  const std::uint64_t now = env_.clock().monotonic_ms();
  holders_.remove_and_dispose_if(
      [now](const Request& holder) { return now >= holder.renewed_ms_ + kIdleMs; },
      [](Request* idle) { idle->granted_ = false; });
  grant_waiting();
  if (!waiting_.empty()) timer_->start(kIdleMs / 2);
}

}  // namespace ringtail::queue::store
