// One replica of a queue and its lag, as operators see it.
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <string_view>

#include "queue/common/flow_facts.h"

namespace ringtail::broker::http {

// Indexed by queue::ReplicaLag::Cause.
inline constexpr std::array<std::string_view, 4> kLagCauseNames = {"none", "network", "disk",
                                                                   "unresponsive"};

struct ReplicaStatus {
  std::string node;
  bool master = false;
  bool in_sync = true;  // false: it has all older messages, but was demoted because it lagged
  queue::ReplicaLag lag = {};

  bool is_lagging() const { return !in_sync || lag.cause != queue::ReplicaLag::Cause::kNone; }
  std::string_view cause_name() const {
    return kLagCauseNames.at(static_cast<std::size_t>(lag.cause));
  }
};

}  // namespace ringtail::broker::http
