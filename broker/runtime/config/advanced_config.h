// How an advanced.config combines with the configuration files. A file that the operator names
// beats them and can stop the start. One that is only found beside them does neither, because
// earlier releases did not read it (docs/decisions/0059-advanced-config.md).
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "broker/runtime/config/advanced_entries.h"
#include "broker/runtime/config/config_file.h"

namespace ringtail::runtime {

class AdvancedConfig {
 public:
  // Makes a complete configuration of these lines.
  using Build = std::function<Result<Config>(const ConfigLines& lines)>;

  AdvancedConfig(std::string path, bool named) : path_(std::move(path)), named_(named) {}

  // Reads the file, and returns the configuration that it makes together with `lines`. Blocks.
  Result<Config> configure(const ConfigLines& lines, const Build& build, StartCheck can_start);

 private:
  Status read();
  // Decides which entries apply. An error has a line for each entry that stops the start.
  Status select_entries(const ConfigLines& lines);
  // With the selected entries of these applications.
  Result<Config> build_with(const std::set<std::string>& applications, ConfigLines lines,
                            const Build& build) const;
  Result<Config> build_startable(const ConfigLines& lines, const Build& build,
                                 StartCheck can_start);
  std::string place_of(const AdvancedEntry& entry) const;

  const std::string path_;
  const bool named_;
  std::vector<AdvancedEntry> entries_;
  std::set<std::string> applications_;  // that have selected entries
  std::vector<std::string> warnings_;
};

}  // namespace ringtail::runtime
