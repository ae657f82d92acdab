#include "broker/http/node_alias.h"

#include <algorithm>
#include <array>

#include "broker/http/views/cluster_nodes.h"

namespace ringtail::broker::http {

namespace {

// The beginnings of routes, each up to the part that names a node.
constexpr std::array<std::string_view, 7> kPathsToNode = {
    "/api/nodes/*",
    "/api/reset/*",
    "/api/auth/attempts/*",
    "/api/healthchecks/node/*",
    "/api/queues/quorum/replicas/on/*",
    "/api/vhosts/*/start/*",
    "/api/federation-links/vhost/*/*/*",
};

}  // namespace

std::string aliased_node_name(std::string_view name) {
  constexpr std::string_view kPrefix = "rabbit@";
  if (!name.starts_with(kPrefix)) return {};
  return "ringtail@" + std::string(name.substr(kPrefix.size()));
}

std::optional<Request> with_real_node_name(Call& call, std::string_view route,
                                           std::vector<std::string>& parts) {
  const auto path = std::ranges::find_if(
      kPathsToNode, [route](std::string_view start) { return route.starts_with(start); });
  if (path == kPathsToNode.end()) return std::nullopt;
  const auto last_of = [&path](char c) {
    return static_cast<std::size_t>(std::ranges::count(*path, c)) - 1;
  };
  std::string& name = parts[last_of('*')];
  if (aliased_node_name(name).empty()) return std::nullopt;
  const ClusterNodes nodes(call);
  const ClusterNode* const node = nodes.named(name);
  if (node == nullptr || node->name == name) return std::nullopt;
  Request renamed = call.request();
  renamed.segments[last_of('/')] = name = node->name;
  renamed.path.clear();
  for (const std::string& segment : renamed.segments) renamed.path += '/' + percent_encode(segment);
  return renamed;
}

}  // namespace ringtail::broker::http
