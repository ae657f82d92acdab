// The settings and callbacks of a ControlPlane.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cluster/formation.h"
#include "cluster/identity.h"
#include "cluster/link/cookies.h"
#include "cluster/liveness.h"

namespace ringtail::cluster {

class LinkTls;

struct ControlPlaneOptions {
  Identity identity;
  std::string name;  // "rabbit@host"
  std::string host;  // where peers reach this node
  std::string zone;  // empty: none
  std::string data_dir;
  Cookies cookie;
  LinkTls* tls = nullptr;  // loaded; outlives the control plane. Null: links are not encrypted
  std::vector<std::string> bind;  // numeric addresses to listen on
  std::uint16_t port = 25672;     // 0: any free one
  std::uint16_t data_shards = 1;
  LivenessTimes times;
  // The lease that the data shards read, or null. It outlives the control plane.
  Lease* lease = nullptr;
  // On the control shard: the serving node is cut off from the majority, or has a lease again.
  std::function<void(bool cut_off)> cut_off;
  // On the control shard: the disk hangs or fails, or works again.
  std::function<void(bool failed)> disk_changed;
  // On the control shard, regularly: the largest difference to another node's clock.
  std::function<void(std::uint64_t skew_ms)> clock_skew_measured;
  FormationOptions formation;
  // Addresses at which to look for members that have moved since this node last ran.
  std::vector<PeerAddress> members_at;
  // The node continues without a majority of the others (wants_force_boot()).
  bool force_boot = false;
  // The node has stopped for good: it contacts its cluster only to be removed.
  bool retires = false;
};

}  // namespace ringtail::cluster
