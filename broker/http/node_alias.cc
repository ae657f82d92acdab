#include "broker/http/node_alias.h"

#include <algorithm>

#include "broker/http/views/cluster_nodes.h"

namespace ringtail::broker::http {

std::string aliased_node_name(std::string_view name) {
  constexpr std::string_view kPrefix = "rabbit@";
  if (!name.starts_with(kPrefix)) return {};
  return "ringtail@" + std::string(name.substr(kPrefix.size()));
}

std::optional<Request> with_real_node_name(Call& call, std::string_view route,
                                           std::vector<std::string>& parts) {
  const std::size_t start = route.find("{node}");
  if (start == std::string_view::npos) return std::nullopt;
  const auto count_before = [before = route.substr(0, start)](char c) {
    return static_cast<std::size_t>(std::ranges::count(before, c));
  };
  std::string& name = parts[count_before('{')];
  if (aliased_node_name(name).empty()) return std::nullopt;
  const ClusterNodes nodes(call);
  const ClusterNode* const node = nodes.named(name);
  if (node == nullptr || node->name == name) return std::nullopt;
  Request renamed = call.request();
  renamed.segments[count_before('/') - 1] = name = node->name;
  renamed.path.clear();
  for (const std::string& segment : renamed.segments) renamed.path += '/' + percent_encode(segment);
  return renamed;
}

}  // namespace ringtail::broker::http
