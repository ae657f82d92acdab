// Writes to one output of the log on a thread of its own, so that a hanging disk or a full pipe
// does not stop the threads that log.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>

#include "broker/runtime/os/worker_threads.h"

namespace ringtail::runtime {

// Thread-safe, and never destroyed.
class LogWriter {
 public:
  // The longest wait for a line, and how much is buffered while the output is stalled.
  static constexpr int kPatienceMs = 250;
  static constexpr std::size_t kBufferBytes = std::size_t{4} << 20;

  // `dropped`: how many lines before this one did not fit into the buffer.
  using Write = std::function<void(const std::string& line, std::uint64_t dropped)>;
  explicit LogWriter(Write write) : write_(std::move(write)) {}

  void submit(std::string line);
  // Waits until the lines submitted so far are written, so that a crash loses none. After one wait
  // has timed out it returns at once, until the output has caught up.
  void flush();

 private:
  const Write write_;
  WorkerThreads* thread_ = nullptr;  // from the first line on
  std::mutex mutex_;
  std::condition_variable progress_;
  std::uint64_t submitted_ = 0;
  std::uint64_t written_ = 0;
  std::uint64_t dropped_ = 0;
  std::size_t buffered_ = 0;
  bool stalled_ = false;
};

}  // namespace ringtail::runtime
