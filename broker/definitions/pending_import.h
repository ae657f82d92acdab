// An import on its way into the metadata. Each item is checked, and gets its defaults, as a
// declaration would. The boot and the HTTP API both import through this.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/definitions/definitions.h"
#include "broker/runtime/config/config.h"
#include "broker/topology/declarations.h"

namespace ringtail::broker {

class BrokerShard;

// For reading definitions on a node with this configuration, which must outlive the result.
ImportOptions import_options(const runtime::Config& config);

class PendingImport {
 public:
  using Command = cluster::metadata::Command;

  // A node must start with its configured definitions, so only a client's are limited in size.
  enum class Source : std::uint8_t { kConfiguration, kClient };

  PendingImport(ImportedDefinitions definitions, Source origin)
      : definitions_(std::move(definitions)),
        size_(definitions_.commands.size()),
        origin_(origin) {}

  bool done() const { return definitions_.commands.empty(); }
  // The next commands to propose, possibly none. Call it on the shard's thread, once the previous
  // batch has been answered.
  std::vector<Command> next_batch(BrokerShard& shard);
  void answered(const Command& command, cluster::metadata::Outcome outcome);

  std::size_t size() const { return size_; }
  // The items that were not imported, and those together with the warnings.
  const std::vector<std::string>& errors() const { return definitions_.errors; }
  const std::vector<std::string>& problems() const { return definitions_.problems; }
  // `source` says where the definitions came from.
  void log_result(const std::string& source) const;

 private:
  bool admit(BrokerShard& shard, Command& command);
  bool admit_at_this_site(BrokerShard& shard, const Command& command);
  bool admit_vhost(BrokerShard& shard, Command& command);
  bool admit_protection(BrokerShard& shard, const Command& command);
  bool admit_policy(BrokerShard& shard, const Command& command);
  bool admit_parameter(BrokerShard& shard, Command& command);
  bool admit_exchange(BrokerShard& shard, const Command& command);
  bool admit_queue(BrokerShard& shard, Command& command);
  // Both return false.
  bool reject(const Command& command, const std::string& why);
  bool keep_existing(const Command& command, const Refusal& difference);

  ImportedDefinitions definitions_;
  std::size_t size_;
  Source origin_;
  std::set<std::string> skipped_vhosts_;
};

}  // namespace ringtail::broker
