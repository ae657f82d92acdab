// Threads for calls that may block, so that no event loop has to make them.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

namespace ringtail::runtime {

// Thread-safe. Its threads take no signals and last as long as the process, so it is never
// destroyed.
class WorkerThreads {
 public:
  // Threads are started when they are needed, up to this number.
  explicit WorkerThreads(std::size_t threads);
  ~WorkerThreads() = delete;

  // Jobs of one lane run one at a time, in the order of these calls. Lanes take turns, and urgent
  // ones go first.
  void submit(std::string_view lane, bool urgent, std::function<void()> job);
  // A job that is in no order with any other.
  void submit(std::function<void()> job);

 private:
  struct State;
  State* const state_;
};

}  // namespace ringtail::runtime
