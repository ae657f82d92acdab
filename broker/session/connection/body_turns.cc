#include "broker/session/connection/body_turns.h"

#include <utility>

namespace ringtail::broker {

bool BodyTurns::may_continue(Reader& reader) {
  if (readers_.empty()) {
    told_ = &reader;
    timer_->start(kStallMs);
  }
  if (!reader.hook_.is_linked()) readers_.push_back(reader);
  const bool has_turn = &readers_.front() == &reader;
  progressed_ = progressed_ || has_turn;
  return has_turn;
}

void BodyTurns::leave(Reader& reader) {
  if (&readers_.front() == &reader) {
    told_ = nullptr;
    timer_->start(0);
  }
  reader.hook_.unlink();
}

void BodyTurns::check() {
  const bool stalled = !std::exchange(progressed_, false);
  if (stalled && !readers_.empty() && &readers_.front() == told_) readers_.pop_front();
  if (readers_.empty()) return;
  timer_->start(kStallMs);
  Reader& first = readers_.front();
  told_ = &first;
  first.body_turn_came();
}

}  // namespace ringtail::broker
