// The definitions of the configuration, imported at every start before a client gets in.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "broker/definitions/pending_import.h"
#include "broker/runtime/status.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker {

// That file, or the *.json files of that directory in the order of their names. Both block.
runtime::Result<std::vector<std::string>> definition_files(const std::string& path);
runtime::Result<ImportedDefinitions> read_definitions_file(const std::string& path,
                                                           const ImportOptions& options);

// On shard 0, for one import; lives until `done` has run.
class DefinitionsLoader {
 public:
  DefinitionsLoader(BrokerShard& broker_shard, ImportOptions options)
      : broker_shard_(broker_shard), options_(std::move(options)) {}

  // Reads the files and proposes what they hold, in order; what cannot be honoured is logged, one
  // line each, and a summary. `done` runs once, perhaps at once: a file cannot be read or is no
  // definitions file (the node must not start: who names a file counts on it), or all is in force.
  void start(const std::string& path, std::function<void(const runtime::Status&)> done);

 private:
  void propose_next();

  BrokerShard& broker_shard_;
  const ImportOptions options_;
  std::function<void(const runtime::Status&)> done_;
  std::deque<std::pair<std::string, PendingImport>> imports_;  // by path
  std::vector<cluster::metadata::Command> batch_;
  std::size_t unanswered_ = 0;
};

}  // namespace ringtail::broker
