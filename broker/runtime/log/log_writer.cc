#include "broker/runtime/log/log_writer.h"

#include <chrono>
#include <utility>

namespace ringtail::runtime {

void LogWriter::submit(std::string line) {
  const std::lock_guard lock(mutex_);
  if (buffered_ + line.size() > kBufferBytes) {
    ++dropped_;
    return;
  }
  buffered_ += line.size();
  ++submitted_;
  if (thread_ == nullptr) thread_ = new WorkerThreads(1);
  thread_->submit({}, false, [this, line = std::move(line), dropped = std::exchange(dropped_, 0)] {
    write_(line, dropped);
    const std::lock_guard hold(mutex_);
    buffered_ -= line.size();
    if (++written_ == submitted_) stalled_ = false;
    progress_.notify_all();
  });
}

void LogWriter::flush() {
  std::unique_lock lock(mutex_);
  const auto done = [this, goal = submitted_] { return stalled_ || written_ >= goal; };
  if (!progress_.wait_for(lock, std::chrono::milliseconds(kPatienceMs), done)) stalled_ = true;
}

}  // namespace ringtail::runtime
