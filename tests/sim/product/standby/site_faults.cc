// The faults of both sites and of the link. Each function begins one, lets it last, and ends it.
#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "cluster/metadata/views/queue_view.h"
#include "tests/sim/product/faults.h"
#include "tests/sim/product/resources.h"
#include "tests/sim/product/standby/sites.h"

namespace ringtail::sim::product::paired {

namespace {

void let_it_last(Sites& s) { s.chance(0.65) ? s.pause(1, 1500) : s.pause(1500, 7000); }

void kill_node(Sites& s, Site& site, std::uint32_t node) {
  s.cluster.kill(node);
  let_it_last(s);
  s.revive(site, node);
}

void crash_node(Sites& s, Site& site, std::uint32_t node) {
  s.cluster.crash(node);
  let_it_last(s);
  s.revive(site, node);
}

void crash_site(Sites& s, Site& site, std::uint32_t /*node*/) {
  for (const std::uint32_t each : site.nodes) s.cluster.crash(each);
  let_it_last(s);
  for (const std::uint32_t each : site.nodes) s.revive(site, each);
}

void freeze_node(Sites& s, Site& site, std::uint32_t node) {
  s.cluster.freeze(node);
  let_it_last(s);
  s.revive(site, node);
}

// As on SIGTERM. Another fault may end the process meanwhile.
void restart_node(Sites& s, Site& site, std::uint32_t number) {
  const std::uint64_t start = s.management.starts_of(number);
  const auto runs = [&] {
    return s.cluster.node(number) != nullptr && s.management.starts_of(number) == start;
  };
  BrokerNode& node = *s.cluster.node(number);
  const auto handed_over = std::make_shared<bool>(false);
  node.run_on_shard(0, [&] { node.shard(0).hand_over([handed_over] { *handed_over = true; }); });
  s.fibers.wait([&] { return *handed_over || !runs(); }, 5000);
  if (runs()) s.cluster.stop(number);
  s.fibers.wait([&] { return !runs() || node.stopped(); }, 20'000);
  kill_node(s, site, number);
}

void isolate_member(Sites& s, Site& site, std::uint32_t node) {
  for (const bool is_cut : {true, false}) {
    for (const std::uint32_t peer : site.nodes) {
      if (peer == node) continue;
      s.set_cut(node, peer, is_cut);
      s.set_cut(peer, node, is_cut);
    }
    if (is_cut) let_it_last(s);
  }
}

// To a node of either site.
void cut_one_path(Sites& s, Site& /*site*/, std::uint32_t node) {
  const auto peer = static_cast<std::uint32_t>(s.between(1, s.cluster.size()));
  if (peer == node) return;
  s.set_cut(node, peer, true);
  let_it_last(s);
  s.set_cut(node, peer, false);
}

void hand_over_masters(Sites& s, Site& site, std::uint32_t node) {
  std::vector<std::string> names;
  s.cluster.node(node)->shard(0).view().for_each_queue([&names](const auto& record) {
    if (record->view != nullptr) names.push_back(record->name);
  });
  const broker::Json action = {{"action", "transfer"}, {"node", BrokerCluster::name_of(node)}};
  for (const std::string& name : names) {
    const std::string target = "/queues/%2F/" + name + "/actions";
    if (s.management.request(s.pick(site.nodes), "POST", target, action).status == 204) {
      s.note(&site == s.primary ? "handover at the primary" : "handover at the standby", name);
    }
  }
}

void slow_down_disk(Sites& s, Site& /*site*/, std::uint32_t node) {
  runtime::SimDiskOptions& disk = s.cluster.host(node).drive().options();
  disk.sync_max_ns = s.between(20, 1000) * runtime::kMillisecondNs;
  let_it_last(s);
  disk.sync_max_ns = runtime::SimDiskOptions().sync_max_ns;
}

void stop_disk(Sites& s, Site& /*site*/, std::uint32_t node) {
  s.cluster.host(node).drive().set_hanging(true);
  let_it_last(s);
  s.cluster.host(node).drive().set_hanging(false);
}

// Writes fail at once, or the disk alarm comes first.
void exhaust_disk(Sites& s, Site& /*site*/, std::uint32_t node) {
  runtime::SimDrive& drive = s.cluster.host(node).drive();
  drive.options().capacity_bytes =
      drive.used_bytes() + (s.chance(0.6) ? 0 : s.between(0, kDiskFreeLimit));
  let_it_last(s);
  drive.options().capacity_bytes = runtime::SimDiskOptions().capacity_bytes;
}

void exhaust_memory(Sites& s, Site& /*site*/, std::uint32_t node) {
  set_memory_alarm(s.cluster, node, true);
  let_it_last(s);
  set_memory_alarm(s.cluster, node, false);
}

void step_wall_clock(Sites& s, Site& site, std::uint32_t node) {
  const Ms step = s.between(1, s.chance(0.5) ? 1000 : 15'000);
  runtime::SimHost& host = s.cluster.host(node);
  host.set_wall_skew_ms(host.wall_skew_ms() +
                        static_cast<std::int64_t>(step) * (s.chance(0.5) ? 1 : -1));
  site.highest_skew_ms = std::max(site.highest_skew_ms, host.wall_skew_ms());
  s.clock_steps += step;
}

void cut_link(Sites& s, Site& /*site*/, std::uint32_t /*node*/) {
  s.set_link_cut(true);
  let_it_last(s);
  s.set_link_cut(false);
}

void delay_link(Sites& s, Site& /*site*/, std::uint32_t /*node*/) {
  s.set_link_delay(s.between(10, 500));
  let_it_last(s);
  s.set_link_delay(0);
}

struct SiteFault {
  const char* name;
  void (*run)(Sites&, Site&, std::uint32_t node);
};

constexpr SiteFault kSiteFaults[] = {
    {"kill", kill_node},
    {"power loss", crash_node},
    {"power loss", crash_node},
    {"power loss at a site", crash_site},
    {"freeze", freeze_node},
    {"restart", restart_node},
    {"isolation", isolate_member},
    {"partial partition", cut_one_path},
    {"handovers", hand_over_masters},
    {"slow disk", slow_down_disk},
    {"hung disk", stop_disk},
    {"full disk", exhaust_disk},
    {"memory alarm", exhaust_memory},
    {"clock step", step_wall_clock},
    {"link cut", cut_link},
    {"link delay", delay_link},
};

}  // namespace

void cause_site_fault(Sites& s) {
  Site& site = s.pick(s.sites);
  const std::uint32_t node = s.pick(site.nodes);
  if (!s.cluster.serves(node) || !s.claimed.insert(node).second) return;
  const SiteFault& fault = s.pick(kSiteFaults);
  s.note(fmt::format("fault: {}", fault.name), fmt::format("node {}", node));
  const bool is_of_link = fault.run == cut_link || fault.run == delay_link;
  if (!is_of_link) ++site.faults;
  fault.run(s, site, node);
  if (!is_of_link) {
    --site.faults;
    site.last_fault = s.now();
  }
  s.claimed.erase(node);
  s.note("fault ended", fmt::format("node {}", node));
}

void start_site_faults(Sites& s) {
  for (int left = s.chance(0.1) ? 0 : s.chance(0.5) ? 1 : 2; left > 0; --left) {
    s.fibers.spawn([&s] {
      for (;; s.pause(100, 2500)) {
        if (s.has_faults) cause_site_fault(s);
      }
    });
  }
}

}  // namespace ringtail::sim::product::paired
