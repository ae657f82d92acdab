// The faults that applications cause themselves, at a moment that suits their checks.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product {

// Does nothing if the node does not serve.
void set_memory_alarm(BrokerCluster& cluster, std::uint32_t number, bool on);
// Returns when the alarm has ended.
void raise_memory_alarm(Scenario& scenario, std::uint32_t number);
// Asks for a planned handover to a random replica, if the queue has a master and replicas.
void transfer_queue(Scenario& scenario, const cluster::metadata::QueueRecord& queue);
// Does so about once a second while the applications are active.
void keep_transferring(Scenario& scenario, const std::string& queue);
// Deletes the file, cuts it or flips a bit, and notes the event. Returns false if it is empty.
bool damage_file(Scenario& scenario, std::uint32_t node, const std::string& path,
                 const char* event);

}  // namespace ringtail::sim::product
