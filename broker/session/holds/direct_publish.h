// The check for an operator's messages that go to one queue without a session.
#pragma once

#include <string>

#include "broker/session/alarms.h"

namespace ringtail::broker {

// Empty: the queue may take messages.
inline std::string reason_to_block(const Alarms& alarms,
                                   const cluster::metadata::QueueRecord& queue) {
  if (alarms.any()) return "publishers are blocked by an alarm";
  const Hold* const hold = alarms.holds().find(queue);
  return hold == nullptr ? std::string() : hold_reason(*hold, queue);
}

}  // namespace ringtail::broker
