// Which queues and definitions of a backup a restore brings back.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/runtime/status.h"
#include "tools/ctl/backup/contents.h"
#include "tools/ctl/migrate/node_map.h"

namespace ringtail::ctl::backup {

struct Selection {
  std::optional<std::string> vhost;  // none: everything
  std::set<std::string> queues;      // of that vhost; empty: all

  bool includes(const SavedQueue& queue) const;
  // kNotFound: it names something that the backup lacks.
  runtime::Status check(const Contents& contents) const;
};

struct MissingDefinitions {
  Json sections;  // it has every section
  std::vector<std::string> notes;
};

// The selected definitions that are not among the `existing` ones, ready to be imported: with the
// destination's node names, and with shovels and federation upstreams paused.
MissingDefinitions missing_definitions(const Contents& contents, const Selection& selection,
                                       const Json& existing, migrate::NodeMap& nodes);

}  // namespace ringtail::ctl::backup
