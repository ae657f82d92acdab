// The time that counts against a client. It stands still while the node itself leaves the client's
// input unhandled, as it does during an alarm or flow control. Owned by a ClientConnection.
#pragma once

#include <cstdint>

#include "broker/runtime/env.h"

namespace ringtail::broker {

class InputClock {
 public:
  explicit InputClock(runtime::Clock& clock) : clock_(clock) {}

  std::uint64_t now_ms() const {
    return (paused_ ? paused_at_ms_ : clock_.monotonic_ms()) - skipped_ms_;
  }
  void set_paused(bool paused) {
    if (paused == paused_) return;
    paused_ = paused;
    if (paused) {
      paused_at_ms_ = clock_.monotonic_ms();
    } else {
      skipped_ms_ += clock_.monotonic_ms() - paused_at_ms_;
    }
  }

 private:
  runtime::Clock& clock_;
  std::uint64_t paused_at_ms_ = 0;
  std::uint64_t skipped_ms_ = 0;
  bool paused_ = false;
};

}  // namespace ringtail::broker
