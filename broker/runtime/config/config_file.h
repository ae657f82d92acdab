// Private to the configuration: the lines of a rabbitmq.conf-style file into a draft.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/config/config_settings.h"

namespace ringtail::runtime {

// Returns what is wrong, or nothing.
std::string apply_config_key(ConfigDraft& draft, std::string_view key, std::string_view value);

// Whether `key` is `family`, or continues it after a dot.
bool is_key_within(std::string_view key, std::string_view family);

// The lines of a set of files. Of lines with the same key only the last one is applied.
class ConfigLines {
 public:
  struct Line {
    std::string key;
    std::string value;
    std::string place;  // "FILE line N: "
  };

  Status add_file(const std::string& path);
  // Its *.conf files in the order of their names, if it exists.
  Status add_folder(const std::string& path);
  Status add_text(std::string_view text, const std::string& name);
  // A wildcard may match nothing; a plain name must exist. `place` precedes that error.
  Status include(const std::string& pattern, const std::string& place);
  void append(const std::vector<Line>& lines);
  void prepend(const std::vector<Line>& lines);

  const std::vector<Line>& all() const { return lines_; }
  // In the order in which they were opened.
  const std::vector<std::string>& files() const { return files_; }
  // Null: no key is within that family.
  const Line* find_within(std::string_view family) const;
  void remove_within(std::string_view family);
  // The environment variables that values refer to.
  const std::set<std::string>& variables() const { return variables_; }

  // Ends with file_done(). An error has a line for each refused key, with its file, line and rule.
  Status apply(ConfigDraft& draft) const;

 private:
  Status add_line(std::string_view line, const std::string& name, std::size_t number);

  std::vector<Line> lines_;
  std::set<std::string> variables_;
  std::vector<std::string> files_;
};

}  // namespace ringtail::runtime
