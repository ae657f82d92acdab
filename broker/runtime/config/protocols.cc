#include "broker/runtime/config/protocols.h"

#include <cstdlib>
#include <utility>

#include "broker/runtime/os/text_file.h"

namespace ringtail::runtime {

PluginNames parse_plugin_names(std::string_view text) {
  PluginNames names;
  std::string word;
  bool in_comment = false;
  for (const char c : text) {
    in_comment = c == '%' || (in_comment && c != '\n');
    if (!in_comment && ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_')) {
      word += c;
    } else if (!word.empty()) {
      names.insert(std::exchange(word, {}));
    }
  }
  if (!word.empty()) names.insert(std::move(word));
  return names;
}

std::string enabled_plugins_path() {
  const char* const path = std::getenv("RABBITMQ_ENABLED_PLUGINS_FILE");
  return path != nullptr && *path != '\0' ? path : "/etc/ringtail/enabled_plugins";
}

Result<PluginNames> read_plugins_file(const std::string& path) {
  if (!file_exists(path)) return PluginNames();
  const Result<std::string> text = read_text_file(path, "plugins file", 1);
  RT_TRY(text.status());
  return parse_plugin_names(text.value());
}

}  // namespace ringtail::runtime
