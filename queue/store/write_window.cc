#include "queue/store/write_window.h"

#include <utility>

namespace ringtail::queue::store {

WriteWindow::WriteWindow(runtime::Timers& timers, std::size_t bytes)
    : limit_(bytes), timer_(timers.make([this] { admit_waiting(); })) {}

bool WriteWindow::Share::admit(std::function<void()> on_admitted) {
  if (window_.admitted_ == this) return true;
  if (window_.waiting_.empty() && window_.held_ < window_.limit_) return true;
  on_admitted_ = std::move(on_admitted);
  if (!is_linked()) window_.waiting_.push_back(*this);
  return false;
}

void WriteWindow::Share::hold(std::size_t bytes) {
  bytes_ += bytes;
  window_.held_ += bytes;
}

void WriteWindow::Share::release() {
  if (bytes_ == 0) return;
  window_.held_ -= std::exchange(bytes_, 0);
  if (!window_.waiting_.empty()) window_.timer_->start(0);
}

void WriteWindow::admit_waiting() {
  while (!waiting_.empty() && held_ < limit_) {
    Share& next = waiting_.front();
    waiting_.pop_front();
    admitted_ = &next;
    std::exchange(next.on_admitted_, nullptr)();
    admitted_ = nullptr;
  }
}

}  // namespace ringtail::queue::store
