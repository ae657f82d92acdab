// What this node adds to a message that is published now.
#pragma once

#include "broker/message/interceptors.h"
#include "broker/session/session_context.h"

namespace ringtail::broker {

inline Interception interception(const SessionServices& services) {
  return {services.config.interceptors, services.config.node_name,
          services.shard.env().clock().wall_ms()};
}

}  // namespace ringtail::broker
