// An external back end. It is called on several worker threads at once, and may block.
#pragma once

#include <algorithm>
#include <chrono>

#include "broker/auth/authenticator.h"

namespace ringtail::broker {

using BackendClock = std::chrono::steady_clock;
using Deadline = BackendClock::time_point;

// At least a millisecond, because libraries take 0 for no limit.
inline std::chrono::milliseconds time_until(Deadline deadline) {
  using std::chrono::milliseconds;
  return std::max(std::chrono::duration_cast<milliseconds>(deadline - BackendClock::now()),
                  milliseconds(1));
}

class AuthBackend {
 public:
  virtual ~AuthBackend() = default;
  virtual BackendReply answer(const BackendRequest& request, Deadline deadline) = 0;
};

}  // namespace ringtail::broker
