// What `ringtailctl backup` and `restore_backup` ask of the nodes, for use in a fiber. Each request
// goes to a random node, which may be cut off or deposed.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product {

// Reads the queue, and reports to the ledger what docs/BACKUP.md promises and the backup lacks.
// `unique`: the ids of messages that the queue has received only once.
void check_backup(Scenario& scenario, const QueueHistory& queue,
                  const std::set<std::size_t>& unique);

// Restores new messages with that route into the queue, repeating requests as the command does, and
// adds their ids to `restored`.
void restore_messages(Scenario& scenario, QueueHistory& queue, const std::string& exchange,
                      const std::string& key, std::set<std::size_t>& restored);

}  // namespace ringtail::sim::product
