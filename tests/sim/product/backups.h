// What `ringtailctl backup` and `restore_backup` ask of the nodes, for use in a fiber. Each request
// goes to a random node, which may be cut off or deposed.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product {

// Reads the queue, and reports to the ledger what docs/operate/backup.md promises and the backup
// lacks.
void check_backup(Scenario& scenario, const QueueHistory& queue);

// Restores new messages with that route into the queue, repeating requests as the command does.
void restore_messages(Scenario& scenario, QueueHistory& queue, const std::string& exchange,
                      const std::string& key);

}  // namespace ringtail::sim::product
