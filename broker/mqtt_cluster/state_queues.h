// Creating the queues that hold the MQTT state of a whole vhost.
#pragma once

#include <string>
#include <string_view>

#include "broker/topology/declarations.h"
#include "broker/topology/services.h"

namespace ringtail::broker {

// `from` gets Proposed, unless a queue limit refuses it at once.
Refusal propose_mqtt_state_queue(const TopologyServices& services, const runtime::Address& from,
                                 const std::string& vhost, std::string_view name);

}  // namespace ringtail::broker
