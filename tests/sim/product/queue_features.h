// Retries, message groups, deduplication and the other features of
// docs/develop/retries-and-ordering.md in the whole-product simulation.
#pragma once

#include "tests/sim/product/workload.h"

namespace ringtail::sim::product {

// Each adds queues of its own, with clients that check the feature's promise.
void add_retries(Workload& workload);
void add_groups(Workload& workload);
void add_consumer_timeouts(Workload& workload);
void add_deduplication_window(Workload& workload);
void add_deduplication_in_queue(Workload& workload);
void add_transactional_worker(Workload& workload);

// Adds a random subset of those, and switches some on for a queue that has other features too.
void add_queue_features(Workload& workload, Queue& mixed);

// Draws the arguments of a back-off. Returns the shortest delay for a count of requeues.
std::function<Ms(std::uint64_t count)> set_back_off(Scenario& scenario, Queue& queue,
                                                    const char* type, Ms longest);
void set_header(amqp::BasicProperties& properties, const char* name, amqp::FieldValue value);

inline constexpr const char* kGroupHeader = "group";
inline constexpr const char* kDeduplicationHeader = "x-deduplication-header";

}  // namespace ringtail::sim::product
