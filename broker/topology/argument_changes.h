// Changing the arguments of a queue that exists. On a shard's thread.
#pragma once

#include <string>
#include <vector>

#include "broker/codec/amqp091/field_table.h"
#include "broker/topology/declarations.h"
#include "cluster/metadata/records.h"

namespace ringtail::broker {

struct ArgumentChange {
  amqp::FieldTable set;
  std::vector<std::string> unset;
  bool forget_former = false;
};

// Checks the change, with the user's permissions, and applies it to `queue`, a copy of the current
// record. The replaced arguments join its former ones, which declarations may still use.
Refusal change_queue_arguments(const Declarer& who, const ArgumentChange& change,
                               cluster::metadata::QueueRecord& queue);

}  // namespace ringtail::broker
