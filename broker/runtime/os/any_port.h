// Listening on several addresses with port 0, which means one free port for all of them.
#pragma once

#include <cstdint>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

inline constexpr int kAnyPortAttempts = 32;

// The kernel picks a port that is free on the first address; it may be in use on another one. In
// that case `attempt` is called again. A failed attempt must close what it opened.
template <typename Attempt>
Status retry_for_any_port(std::uint16_t port, const Attempt& attempt) {
  Status status = attempt();
  for (int made = 1; made < kAnyPortAttempts; ++made) {
    if (port != 0 || status.code() != Code::kBusy) break;
    status = attempt();
  }
  return status;
}

}  // namespace ringtail::runtime
