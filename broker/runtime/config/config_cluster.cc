// What nodes are to each other: flags, and RabbitMQ's keys of cluster_formation.* and
// cluster_partition_handling.
#include <algorithm>
#include <array>
#include <utility>

#include "broker/runtime/config/config_key.h"

namespace ringtail::runtime {

namespace {

constexpr std::string_view kTimeRule = "is not a time (in milliseconds, 10 to 3600000)";

std::string apply_time(std::uint32_t& place, std::string_view value) {
  std::uint64_t time_ms = 0;
  if (!parse_whole_number(value, time_ms) || time_ms < 10 || time_ms > 3'600'000) {
    return std::string(kTimeRule);
  }
  place = static_cast<std::uint32_t>(time_ms);
  return {};
}

std::string_view without_spaces(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return text;
}

}  // namespace

bool parse_peer(std::string_view text, PeerAddress& out) {
  if (const std::size_t at = text.find('@'); at != std::string_view::npos) {
    text.remove_prefix(at + 1);
  }
  std::string_view host = text;
  std::string_view port;
  if (text.starts_with('[')) {
    const std::size_t end = text.find(']');
    if (end == std::string_view::npos) return false;
    host = text.substr(1, end - 1);
    const std::string_view rest = text.substr(end + 1);
    if (!rest.empty() && !rest.starts_with(':')) return false;
    port = rest.empty() ? rest : rest.substr(1);
    if (!rest.empty() && port.empty()) return false;
  } else if (const std::size_t colon = text.rfind(':'); colon != std::string_view::npos) {
    host = text.substr(0, colon);
    port = text.substr(colon + 1);
    if (port.empty() || host.find(':') != std::string_view::npos) return false;
  }
  std::uint64_t number = kClusterPort;
  if (!port.empty() && (!parse_whole_number(port, number) || number < 1 || number > 65535)) {
    return false;
  }
  if (host.empty() || host.find_first_of(" ,/") != std::string_view::npos) return false;
  out = {std::string(host), static_cast<std::uint16_t>(number)};
  return true;
}

namespace {

// Were others passed over, each node would begin a cluster of its own.
std::string apply_discovery(ConfigDraft& draft, std::string_view value) {
  using Backend = DiscoveryConfig::Backend;
  const std::string_view alias = name_behind(value, "rabbit_peer_discovery_");
  const std::string_view name = alias.empty() ? value : alias;
  Backend& backend = draft.config.cluster.discovery.backend;
  if (name == "classic_config" || name == "classic" || name == "config") {
    backend = Backend::kList;
  } else if (name == "k8s" || name == "kubernetes") {
    backend = Backend::kKubernetes;
  } else if (name == "dns") {
    backend = Backend::kDns;
  } else {
    return "is not a supported back end (classic_config, dns, k8s); --join also forms a cluster";
  }
  return {};
}

std::string apply_discovery_host(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.cluster.discovery.hostname, value);
}

std::string apply_seed_node(ConfigDraft& draft, std::string_view value) {
  PeerAddress peer;
  if (value.find('@') == std::string_view::npos || !parse_peer(value, peer)) {
    return "is not a node name (name@host)";
  }
  draft.config.cluster.discovery.seed_node = value;
  return {};
}

template <std::uint32_t DiscoveryConfig::*kNumber, std::uint32_t kLargest>
std::string apply_discovery_number(ConfigDraft& draft, std::string_view value) {
  std::uint64_t number = 0;
  if (!parse_whole_number(value, number) || number > kLargest) {
    return "is not a number from 0 to " + std::to_string(kLargest);
  }
  draft.config.cluster.discovery.*kNumber = static_cast<std::uint32_t>(number);
  return {};
}

std::string apply_cluster_address(ConfigDraft& draft, std::string_view value) {
  return parse_numeric_address(value, draft.config.cluster.address) ? ""
                                                                    : "is not a numeric address";
}

std::string apply_disk_timeout(ConfigDraft& draft, std::string_view value) {
  return apply_time(draft.config.cluster.disk_timeout_ms, value);
}

std::string apply_replica_grace_period(ConfigDraft& draft, std::string_view value) {
  constexpr std::uint64_t kWeekS = 604'800;
  std::uint64_t seconds = 0;
  if (!parse_whole_number(value, seconds) || seconds > kWeekS) {
    return "is not a number of seconds up to 604800";
  }
  draft.config.cluster.replica_grace_period_s = seconds;
  return {};
}

std::string apply_listed_node(ConfigDraft& draft, std::string_view value) {
  const std::size_t at = value.find('@');
  if (at == std::string_view::npos || at == 0 || at + 1 == value.size()) {
    return "is not a node name (name@host)";
  }
  auto& peers = draft.config.cluster.peers;
  if (std::find(peers.begin(), peers.end(), value) == peers.end()) peers.emplace_back(value);
  return {};
}

std::string apply_master_locator(ConfigDraft& draft, std::string_view value) {
  constexpr std::array<std::string_view, 4> kKnown = {"client-local", "min-masters", "random",
                                                      "balanced"};
  if (std::find(kKnown.begin(), kKnown.end(), value) == kKnown.end()) {
    return "is not a locator (client-local, min-masters, random, balanced)";
  }
  draft.config.queue_master_locator = value;
  return {};
}

std::string apply_leader_locator(ConfigDraft& draft, std::string_view value) {
  return apply_master_locator(draft, value == "least-leaders" ? "balanced" : value);
}

std::string apply_node_tag(ConfigDraft& draft, std::string_view value) {
  constexpr std::size_t kZoneBytesMax = 255;
  const std::string tag(name_behind(draft.key, "node_tags."));
  if (tag == kZoneTag && value.size() > kZoneBytesMax) return "is longer than 255 bytes";
  draft.config.cluster.node_tags[tag] = value;
  return {};
}

constexpr std::array kClusterKeys = {
    applied("node_tags.zone", apply_node_tag,
            "the node's [zone](../operate/nodes.md#zones); replicas are spread across zones"),
    applied("node_tags.**", apply_node_tag, "shown in `/api/overview`"),
    applied("cluster_formation.peer_discovery_backend", apply_discovery,
            "[peer discovery](../start/cluster.md#peer-discovery) backend: `classic_config` "
            "(default), `dns` or `k8s`"),
    applied("cluster_formation.classic_config.nodes.**", apply_listed_node,
            "name of a cluster member, as `name@host`"),
    applied("cluster_formation.dns.hostname", apply_discovery_host,
            "hostname that resolves to the addresses of all nodes"),
    applied("cluster_formation.k8s.ordinal_start",
            apply_discovery_number<&DiscoveryConfig::ordinal_start, 1'000'000>,
            "first ordinal of the StatefulSet (default: 0)"),
    applied("cluster_formation.k8s.seed_node", apply_seed_node,
            "node that creates the cluster (default: the pod with the first ordinal)"),
    applied("cluster_formation.target_cluster_size_hint",
            apply_discovery_number<&DiscoveryConfig::size_hint, 255>,
            "with `dns` or `k8s`, a new cluster forms only when this many empty nodes are running"),
    ignored("cluster_formation.** aws.**",
            "discovery uses no external API, retries without limit and never removes nodes; or the "
            "key is misspelt"),
    applied("distribution.listener.interface", apply_cluster_address,
            "IP address of the inter-node listener; overrides `bind`"),
    ignored("distribution.**", "the port is `cluster_port`"),
    ignored("net_ticktime cluster_keepalive_interval", "failures are detected by `node_down_ms`"),
    ignored("cluster_partition_handling.pause_if_all_down.**", "the minority always pauses"),
    applied("queue_master_locator", apply_master_locator,
            "how the node for a new queue's master is chosen: `client-local` (default), "
            "`min-masters`, `balanced` or `random`"),
    applied("queue_leader_locator", apply_leader_locator,
            "same as `queue_master_locator`; both apply to all queue types"),
    applied("replica_grace_period", apply_replica_grace_period,
            "seconds, up to a week, for which this node may be down before spare nodes replace its "
            "replicas; 0 "
            "replaces them at once (default: 300)"),
    applied("disk_timeout_ms", apply_disk_timeout,
            "milliseconds without a completed write after which the disk is [treated as "
            "failed](../operate/node-recovery.md#a-disk-hangs-or-fails) (default: 4000)"),
    refused("cluster_ssl_options.verify", "nodes always verify each other", "verify_peer"),
    refused("cluster_ssl_options.fail_if_no_peer_cert", "nodes always verify each other", "true"),
};

}  // namespace

std::string apply_cluster_port(ConfigDraft& draft, std::string_view value) {
  std::uint64_t port = 0;
  if (!parse_whole_number(value, port) || port > 65535) return "is not a port (0 to 65535)";
  draft.config.cluster.port = static_cast<std::uint16_t>(port);
  return {};
}

std::string apply_join(ConfigDraft& draft, std::string_view value) {
  std::vector<PeerAddress> join;
  while (true) {
    const std::size_t comma = std::min(value.find(','), value.size());
    PeerAddress peer;
    if (!parse_peer(without_spaces(value.substr(0, comma)), peer)) {
      return "is not a list of nodes (host:port or name@host, comma separated)";
    }
    join.push_back(std::move(peer));
    if (comma == value.size()) break;
    value.remove_prefix(comma + 1);
  }
  draft.config.cluster.join = std::move(join);
  return {};
}

std::string apply_cookie_file(ConfigDraft& draft, std::string_view value) {
  if (value.empty() || value.find('\0') != std::string_view::npos) return "is not a file name";
  draft.config.cluster.cookie_file = value;
  return {};
}

std::string apply_previous_cookie_file(ConfigDraft& draft, std::string_view value) {
  if (value.empty() || value.find('\0') != std::string_view::npos) return "is not a file name";
  draft.config.cluster.previous_cookie_file = value;
  return {};
}

std::string apply_heartbeat_interval(ConfigDraft& draft, std::string_view value) {
  return apply_time(draft.config.cluster.heartbeat_ms, value);
}
std::string apply_lease(ConfigDraft& draft, std::string_view value) {
  return apply_time(draft.config.cluster.lease_ms, value);
}
std::string apply_node_down(ConfigDraft& draft, std::string_view value) {
  return apply_time(draft.config.cluster.node_down_ms, value);
}

std::string apply_witness(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.cluster.witness, value);
}

std::string apply_partition_handling(ConfigDraft& draft, std::string_view value) {
  constexpr std::array<std::pair<std::string_view, PartitionHandling>, 4> kKnown = {{
      {"ignore", PartitionHandling::kIgnore},
      {"pause_minority", PartitionHandling::kPauseMinority},
      {"pause_if_all_down", PartitionHandling::kPauseIfAllDown},
      {"autoheal", PartitionHandling::kAutoheal},
  }};
  for (const auto& [name, handling] : kKnown) {
    if (value != name) continue;
    draft.config.cluster.partition_handling = handling;
    return {};
  }
  return "is not a way to handle partitions (ignore, pause_minority, pause_if_all_down, autoheal)";
}

std::span<const ConfigKey> cluster_keys() { return kClusterKeys; }

// A lease must have ended before its holder is declared down, and be renewed in time.
Status cluster_done(const ConfigDraft& draft) {
  const ClusterConfig& cluster = draft.config.cluster;
  if (cluster.discovery.backend == DiscoveryConfig::Backend::kDns &&
      cluster.discovery.hostname == DiscoveryConfig().hostname) {
    return {Code::kInvalid, "discovery by DNS needs cluster_formation.dns.hostname"};
  }
  if (cluster.lease_ms < 3 * cluster.heartbeat_ms) {
    return {Code::kInvalid, "lease_ms = " + std::to_string(cluster.lease_ms) +
                                " is less than three times heartbeat_interval_ms = " +
                                std::to_string(cluster.heartbeat_ms)};
  }
  if (cluster.node_down_ms < cluster.lease_ms + cluster.lease_ms / 10) {
    return {Code::kInvalid,
            "node_down_ms = " + std::to_string(cluster.node_down_ms) +
                " is not a tenth more than lease_ms = " + std::to_string(cluster.lease_ms)};
  }
  return link_tls_done(cluster.tls);
}

}  // namespace ringtail::runtime
