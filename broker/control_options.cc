#include "broker/control_options.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/log/log.h"

namespace ringtail::broker {

namespace {

// Where peers reach this node: the host of its name.
std::string host_of_node(const runtime::Config& config) {
  if (!config.cluster.host.empty()) return config.cluster.host;
  return config.node_name.substr(config.node_name.find('@') + 1);
}

using Backend = runtime::DiscoveryConfig::Backend;

// Ordinals that are looked for beyond the known size of a StatefulSet.
constexpr std::uint32_t kOrdinalsProbed = 7;

// "rabbit@mq-2.nodes" with another ordinal. None: the name has no ordinal.
std::optional<std::string> with_ordinal(const std::string& name, std::uint32_t ordinal) {
  const std::size_t host = name.find('@') + 1;
  const std::size_t end = std::min(name.find('.', host), name.size());
  const std::size_t dash = name.find_last_not_of("0123456789", end - 1);
  if (dash < host || dash + 1 == end || name[dash] != '-') return std::nullopt;
  return name.substr(0, dash + 1) + std::to_string(ordinal) + name.substr(end);
}

cluster::DiscoveryOptions stateful_set(const runtime::Config& config) {
  const runtime::DiscoveryConfig& wanted = config.cluster.discovery;
  const auto address_of = [&config](const std::string& name) {
    return cluster::PeerAddress{name.substr(name.find('@') + 1), config.cluster.port};
  };
  cluster::DiscoveryOptions options;
  options.founder = !wanted.seed_node.empty()
                        ? wanted.seed_node
                        : with_ordinal(config.node_name, wanted.ordinal_start).value_or("");
  if (options.founder.empty()) return options;
  options.size = wanted.size_hint;
  if (options.founder != config.node_name) options.peers.push_back(address_of(options.founder));
  for (std::uint32_t i = 0; i < std::max(kOrdinalsProbed, wanted.size_hint); ++i) {
    const auto name = with_ordinal(config.node_name, wanted.ordinal_start + i);
    if (!name || *name == config.node_name || *name == options.founder) continue;
    options.possible_peers.push_back(address_of(*name));
  }
  return options;
}

// --join comes first, as it does with a list of names.
cluster::DiscoveryOptions discovery_options(const runtime::Config& config) {
  const runtime::DiscoveryConfig& wanted = config.cluster.discovery;
  cluster::DiscoveryOptions options;
  if (!config.cluster.join.empty()) {
    for (const auto& peer : config.cluster.join) options.peers.push_back({peer.host, peer.port});
  } else if (wanted.backend == Backend::kDns) {
    options.all_of = {wanted.hostname, config.cluster.port};
    options.size = wanted.size_hint;
  } else if (wanted.backend == Backend::kKubernetes) {
    options = stateful_set(config);
  }
  return options;
}

std::vector<std::string> cluster_addresses(const runtime::Config& config) {
  return config.cluster.address.empty() ? config.bind : std::vector{config.cluster.address};
}

// Each such node would found a cluster of its own.
runtime::Status check_ordinal(const runtime::Config& config) {
  if (stateful_set(config).any()) return {};
  const std::string fault = "node_name = " + config.node_name +
                            " has no StatefulSet ordinal (rabbit@NAME-0.DOMAIN), which "
                            "cluster_formation.peer_discovery_backend = k8s needs";
  const std::vector<std::string> addresses = cluster_addresses(config);
  const bool local = std::all_of(addresses.begin(), addresses.end(), [](const std::string& one) {
    return one.starts_with("127.") || one == "::1";
  });
  if (!local && config.cluster.discovery.size_hint != 1) {
    return {runtime::Code::kInvalid, fault + "; or set cluster_formation.k8s.seed_node"};
  }
  runtime::log(runtime::LogLevel::kWarning, "cluster", "{}: the node starts alone", fault);
  return {};
}

runtime::Status check_role(const runtime::Config& config, const cluster::DataDirectory& directory) {
  const auto refuse = [&config](const std::string& why) {
    return runtime::Status(runtime::Code::kInvalid, "data directory " + config.data_dir + why);
  };
  const bool member = directory.identity.has_cluster();
  if (!config.cluster.witness) {
    if (!member || !directory.witness) return {};
    return refuse(
        " belongs to a witness: set witness = true, or forget the node and let it join again with "
        "an empty data directory");
  }
  if (!directory.witness && (member || directory.has_queues)) {
    return refuse(
        " belongs to a data node, which cannot become a witness: remove witness = true, or "
        "decommission and forget the node and let it join again with an empty data directory");
  }
  if (directory.force_boot && !directory.takes_over) {
    return refuse(std::string(": ") + cluster::kWitnessCannotBootAlone +
                  ", and remove the file force_boot here");
  }
  const bool has_peers = !config.cluster.join.empty() || !directory.join.empty() ||
                         config.cluster.peers.size() > 1 ||
                         config.cluster.discovery.backend != Backend::kList;
  if (member || has_peers) return {};
  return {runtime::Code::kInvalid,
          "witness = true needs data nodes: name one with --join, or list the cluster's nodes in "
          "cluster_formation.classic_config.nodes.*"};
}

}  // namespace

runtime::Status check_formation(const runtime::Config& config,
                                const cluster::DataDirectory& directory) {
  RT_TRY(check_role(config, directory));
  const std::vector<std::string>& listed = config.cluster.peers;
  const bool joins = !config.cluster.join.empty() || !directory.join.empty();
  if (joins || directory.identity.has_cluster()) return {};
  if (config.cluster.discovery.backend == Backend::kKubernetes) return check_ordinal(config);
  if (listed.empty() || config.cluster.discovery.backend == Backend::kDns) return {};
  if (std::find(listed.begin(), listed.end(), config.node_name) != listed.end()) return {};
  std::string names;
  for (const std::string& name : listed) names += (names.empty() ? "" : ", ") + name;
  return {runtime::Code::kInvalid,
          "node_name = " + config.node_name +
              " is not among cluster_formation.classic_config.nodes.* (" + names +
              "): name the node as the list does (--node-name), or let it join (--join)"};
}

cluster::ControlPlaneOptions control_options(const runtime::Config& config,
                                             const cluster::DataDirectory& directory,
                                             cluster::LinkTls* tls) {
  cluster::ControlPlaneOptions options;
  options.tls = tls;
  options.identity = directory.identity;
  options.cookie = directory.cookie;
  options.force_boot = directory.force_boot;
  options.name = config.node_name;
  options.host = host_of_node(config);
  const auto zone = config.cluster.node_tags.find(runtime::kZoneTag);
  if (zone != config.cluster.node_tags.end()) options.zone = zone->second;
  options.formation.witness = config.cluster.witness;
  options.data_dir = config.data_dir;
  options.bind = cluster_addresses(config);
  options.port = config.cluster.port;
  options.data_shards = static_cast<std::uint16_t>(config.shards);
  options.times = {config.cluster.heartbeat_ms, config.cluster.lease_ms,
                   config.cluster.node_down_ms, config.cluster.disk_timeout_ms};
  for (const runtime::PeerAddress& peer : config.cluster.join) {
    options.formation.join.push_back({peer.host, peer.port});
  }
  options.members_at = options.formation.join;
  if (runtime::PeerAddress peer; runtime::parse_peer(directory.join, peer)) {
    options.formation.join = {{peer.host, peer.port}};
  } else {
    options.formation.discovery = discovery_options(config);
  }
  if (config.cluster.discovery.backend != Backend::kList) return options;
  for (const std::string& name : config.cluster.peers) {
    options.formation.listed.push_back(
        {{}, name, {name.substr(name.find('@') + 1), config.cluster.port}});
    if (name != config.node_name) {
      options.members_at.push_back(options.formation.listed.back().where);
    }
  }
  return options;
}

}  // namespace ringtail::broker
