// Warnings about arguments and policy keys that are accepted, but do not do what their user expects
// from RabbitMQ. Earlier releases accepted them, so refusing them would stop programs that work.
//
// Each kind of warning is logged once in the life of the process, with the first object that causes
// it. Callable from any thread.
#pragma once

#include <string>
#include <string_view>

#include "cluster/metadata/records.h"

namespace ringtail::broker {

// For a queue that is new, or whose arguments or policy may have changed.
void warn_of_queue(const cluster::metadata::QueueRecord& queue, runtime::FeatureLevel level);
// For a declaration of a queue that exists. `arguments` is its field table.
void warn_of_redeclaration(const cluster::metadata::QueueRecord& queue, std::string_view arguments);
// `arguments` is the field table of basic.consume.
void warn_of_consumer(const cluster::metadata::QueueRecord& queue, std::string_view arguments);
// For a valid policy. Returns all warnings about it, also those that are not logged again, as one
// line; empty: there are none.
std::string warn_of_policy(const cluster::metadata::PolicyRecord& policy);

}  // namespace ringtail::broker
