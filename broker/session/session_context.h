// What the parts of one session share: its connection, its events and its message counters.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/session/connection/client_connection.h"
#include "broker/session/services.h"
#include "broker/session/session_events.h"

namespace ringtail::broker {

struct SessionContext {
  // The totals, for a caller that is about to change them.
  queue::ChannelCounts& counts() {
    if (traffic == nullptr || traffic->rates.due(connection.now_ms())) [[unlikely]]
      sample_rates();
    return traffic->counts;
  }
  // For the session and for its shard.
  void count(const QueueLink& link, queue::MessageEvent event, std::uint64_t times = 1) {
    counts()[event] += times;
    (*link.counts)[event] += times;
  }
  [[gnu::noinline]] void sample_rates() {
    if (traffic == nullptr) traffic = std::make_unique<ChannelTraffic>();
    traffic->rates.note(connection.now_ms(), traffic->counts.all);
  }
  Tracer::Place trace_place() const {
    return {connection.vhost(), connection.user(), connection.name(), number};
  }

  const SessionServices& services;
  ClientConnection& connection;
  SessionEvents& events;
  const std::uint16_t number;
  bool awaits_permission = false;                     // of an external back end
  std::unique_ptr<ChannelTraffic> traffic = nullptr;  // null until the first message
};

}  // namespace ringtail::broker
