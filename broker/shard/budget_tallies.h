// What the shards of a node count together for its limits on definitions and connections.
#pragma once

#include <cstddef>

#include "broker/runtime/shard_tally.h"
#include "broker/topology/definition_tally.h"

namespace ringtail::broker {

// Outlives the shards.
struct BudgetTallies {
  explicit BudgetTallies(std::size_t shards) : definitions(shards), connections(shards) {}
  DefinitionTally definitions;
  runtime::ShardTally connections;
};

}  // namespace ringtail::broker
