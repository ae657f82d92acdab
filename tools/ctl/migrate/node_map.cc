#include "tools/ctl/migrate/node_map.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "tools/ctl/migrate/management.h"
#include "tools/ctl/table.h"

namespace ringtail::ctl::migrate {

namespace {

std::string_view host_of(std::string_view node) { return node.substr(node.find('@') + 1); }

}  // namespace

std::vector<std::string> data_nodes(const Json& nodes) {
  std::vector<std::string> names;
  for (const Json& node : nodes) {
    if (!flag_at(node, "witness")) names.push_back(text_at(node, "name"));
  }
  std::sort(names.begin(), names.end());
  return names;
}

NodeMap::NodeMap(const std::vector<std::string>& source, std::vector<std::string> destination,
                 std::map<std::string, std::string> chosen)
    : destination_(std::move(destination)), pairs_(std::move(chosen)) {
  for (const std::string& name : source) {
    for (const std::string& node : destination_) {
      const bool taken = std::any_of(pairs_.begin(), pairs_.end(),
                                     [&](const auto& pair) { return pair.second == node; });
      if (!taken && host_of(node) == host_of(name)) pairs_.emplace(name, node);
    }
  }
  for (const std::string& name : source) assign(name);
}

const std::string& NodeMap::assign(const std::string& name) {
  if (const auto found = pairs_.find(name); found != pairs_.end()) return found->second;
  std::map<std::string, int> uses;
  for (const auto& [from, to] : pairs_) ++uses[to];
  const auto least = std::min_element(
      destination_.begin(), destination_.end(),
      [&](const std::string& a, const std::string& b) { return uses[a] < uses[b]; });
  return pairs_.emplace(name, *least).first->second;
}

Json NodeMap::translate(const Json& names) {
  Json mapped = Json::array();
  for (const Json& name : names) {
    Json node = assign(cell_text(name));
    if (std::find(mapped.begin(), mapped.end(), node) == mapped.end()) {
      mapped.push_back(std::move(node));
    }
  }
  return mapped;
}

}  // namespace ringtail::ctl::migrate
