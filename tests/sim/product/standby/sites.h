// Two clusters in one simulated world, whose vhost "/" is paired. See tests/sim/README.md.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "broker/standby/operations.h"
#include "cluster/metadata/vhosts/site_role.h"
#include "queue/common/queue_stats.h"
#include "tests/sim/broker_cluster.h"
#include "tests/sim/product/client.h"
#include "tests/sim/product/management.h"

namespace ringtail::sim::product::paired {

using cluster::metadata::SiteRole;
using cluster::metadata::SiteState;
using RolePtr = std::shared_ptr<const SiteRole>;
using EventCounts = std::map<std::string, std::uint64_t>;

// For anything that must happen once the faults have ended.
inline constexpr Ms kCalmLimit = 90'000;

// Thrown in the main fiber when a run cannot continue.
struct Stuck {
  std::string why;
};

struct Site {
  std::string name;
  std::vector<std::uint32_t> nodes = {};
  // The history that its data belongs to. A forced promotion begins a new one.
  std::size_t branch = 0;
  bool is_down = false;      // its nodes are not restarted
  bool has_clients = false;  // applications may use it
  int faults = 0;            // under way
  Ms last_fault = 0;         // when one ended
  // The most that the wall clock of any of its nodes has been ahead.
  std::int64_t highest_skew_ms = 0;
};

// The queue, its epoch, the master's node and the number of that node's starts.
using MasterId = std::tuple<std::uint64_t, std::uint64_t, std::uint32_t, std::uint64_t>;

class Sites {
 public:
  using Action = std::function<broker::standby::Operation(const cluster::metadata::View&)>;

  explicit Sites(std::uint64_t seed);
  ~Sites();

  // --- chance, time and results ---
  bool chance(double probability) { return rng_.chance(probability); }
  std::uint64_t between(std::uint64_t low, std::uint64_t high) { return rng_.between(low, high); }
  template <typename Items>
  auto& pick(Items& items) {
    return items[rng_.below(std::size(items))];
  }
  Ms now() const { return fibers.now(); }
  void pause(Ms least, Ms most) { fibers.pass(between(least, most)); }
  // Throws Stuck if it does not happen within kCalmLimit.
  void await(const std::string& what, const std::function<bool()>& condition);
  void note(const std::string& event, std::string_view detail = {});
  void fail(const std::string& violation);

  // --- sites and nodes ---
  Site& other(const Site& site) { return &site == sites.data() ? sites[1] : sites[0]; }
  Site& standby() { return other(*primary); }
  Endpoint endpoint(std::uint32_t node) { return {fibers, cluster.client_host(1), node}; }
  // Every node runs, has a lease and reaches the others, and every replica is in sync.
  bool is_healthy(const Site& site);
  // Resumes or starts the node, unless its site is down.
  void revive(const Site& site, std::uint32_t node);
  void lose_site(Site& site);
  void restore_site(Site& site);
  // Cuts are counted, so a path heals with the last fault that cuts it.
  void set_cut(std::uint32_t from, std::uint32_t to, bool is_cut);
  void set_link_cut(bool is_cut);
  // Adds to the seed's delay between the sites.
  void set_link_delay(Ms extra);

  // --- what a node with a lease knows; null or empty if there is none ---
  const cluster::metadata::Store* view(const Site& site);
  RolePtr role(const Site& site);
  bool is_in_state(const Site& site, SiteState state);
  std::optional<MasterId> master(const Site& site, const std::string& queue);
  std::optional<queue::QueueStats> stats(const Site& site, const std::string& queue);
  // Converts the standby's `complete_ms` to the earliest simulated time that it can mean. 0 stays
  // 0.
  Ms complete_time(const Site& standby, const SiteRole& role);
  // Returns true if the change is known to have been made.
  bool operate(const Site& site, const Action& action);
  std::string describe_roles();

  std::array<Site, 2> sites;
  Site* primary = sites.data();  // as far as the operator knows
  BrokerCluster cluster;
  Fibers fibers{cluster.world};
  Management management{cluster, fibers};
  // Of each node, in bytes. 0: the default.
  std::uint64_t feed_budget = 0;
  Ms clock_steps = 0;  // their sum, at both sites
  bool has_faults = false;
  bool has_traffic = false;
  bool may_halt = false;
  bool may_both_serve = false;
  std::set<std::uint32_t> claimed;  // nodes whose process a fault controls
  std::vector<std::string> violations;
  EventCounts counts;

 private:
  void configure(std::uint32_t node, runtime::Config& config);
  std::optional<std::uint32_t> informed_node(const Site& site);
  void supervise(const Site& site, std::uint32_t number);
  void check_roles();

  runtime::SimRng rng_;
  std::multiset<std::pair<std::uint32_t, std::uint32_t>> cuts_;
  Ms wall_origin_ = 0;  // what a correct wall clock shows at time 0
  Ms link_delay_ = 0;
  bool pages_everything_ = false;
  std::string traced_roles_;
};

// Starts the fibers that cause faults at both sites while Sites::has_faults is set.
void start_site_faults(Sites& s);
// Causes one fault now, and returns when it has ended.
void cause_site_fault(Sites& s);

}  // namespace ringtail::sim::product::paired
