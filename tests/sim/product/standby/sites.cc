#include "tests/sim/product/standby/sites.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "broker/queue_client/peers.h"
#include "broker/runtime/sim/sim_env.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/registry/queue_registry.h"
#include "tests/sim/product/resources.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::product::paired {

namespace {

std::array<Site, 2> lay_out_sites(std::uint64_t seed) {
  constexpr std::uint32_t kSizes[][2] = {{3, 3}, {1, 1}, {3, 1}, {1, 3}, {3, 3}, {1, 1}, {2, 3}};
  std::array<Site, 2> sites{Site{"east"}, Site{"west"}};
  std::uint32_t number = 0;
  for (std::size_t at = 0; at < sites.size(); ++at) {
    sites.at(at).nodes.resize(kSizes[seed % std::size(kSizes)][at]);
    for (std::uint32_t& node : sites.at(at).nodes) node = ++number;
  }
  return sites;
}

bool is_tracing() {
  static const bool trace = environment_number("RINGTAIL_SIM_TRACE", 0) != 0;
  return trace;
}

}  // namespace

Sites::Sites(std::uint64_t seed)
    : sites(lay_out_sites(seed)), cluster(seed, sites[1].nodes.back(), 1, false), rng_(~seed) {
  constexpr std::int64_t kSkewMs = 2 * 3'600'000;
  wall_origin_ = runtime::SimEnv(cluster.client_host(1)).clock().wall_ms() - now();
  cluster.world.set_buggify(chance(0.3));
  cluster.sizes.journal.file_size = cluster.sizes.journal.file_size_max = 64 * 1024;
  cluster.sizes.stream_checkpoint_bytes = between(200, 3000);
  if (chance(0.5)) cluster.memory_budget = chance(0.3) ? 0 : 4096;
  pages_everything_ = chance(0.15);
  if (chance(0.5)) feed_budget = between(2000, 16'000);
  cluster.configure = std::bind_front(&Sites::configure, this);
  cluster.started = [this](BrokerNode& node) {
    for (std::uint32_t number = 1; number <= cluster.size(); ++number) {
      if (cluster.node(number) == &node) management.node_started(number);
    }
  };
  for (Site& site : sites) {
    const auto skew = static_cast<std::int64_t>(between(0, 2 * kSkewMs)) - kSkewMs;
    if (chance(0.5)) continue;
    site.highest_skew_ms = skew;
    for (const std::uint32_t node : site.nodes) cluster.host(node).set_wall_skew_ms(skew);
  }
  link_delay_ = chance(0.3) ? 0 : between(1, 40);
  set_link_delay(0);
  fibers.spawn([this] {
    for (;; fibers.pass(20)) {
      for (const Site& site : sites) {
        for (const std::uint32_t node : site.nodes) supervise(site, node);
      }
      check_roles();
    }
  });
}

Sites::~Sites() {
  for (std::uint32_t number = 1; number <= cluster.size(); ++number) cluster.kill(number);
}

void Sites::configure(std::uint32_t node, runtime::Config& config) {
  config.cluster.peers.clear();
  for (const std::uint32_t peer : sites.at(node < sites[1].nodes.front() ? 0 : 1).nodes) {
    config.cluster.peers.push_back(BrokerCluster::name_of(peer));
  }
  config.services[5].listeners = {{"", kStreamPort}};
  config.disk_free_limit = kDiskFreeLimit;
  if (pages_everything_) config.paging_ratio = 1e-15;
}

// --- results ---

void Sites::await(const std::string& what, const std::function<bool()>& condition) {
  for (const Ms deadline = now() + kCalmLimit; !condition(); fibers.pass(20)) {
    if (!violations.empty()) throw Stuck();
    if (now() >= deadline) throw Stuck{fmt::format("waited for {}; {}", what, describe_roles())};
  }
}

void Sites::note(const std::string& event, std::string_view detail) {
  ++counts[event];
  if (is_tracing()) fmt::print(stderr, "{:>7} ms  {} {}\n", now(), event, detail);
}

void Sites::fail(const std::string& violation) {
  note("VIOLATION", violation);
  violations.push_back(fmt::format("at {} ms: {}", now(), violation));
}

// --- checks that hold at all times ---

// All simulated nodes share one memory gauge, so a low watermark would block every publisher. The
// feeds' budget, which follows from the watermark, is therefore set directly.
void Sites::supervise(const Site& site, std::uint32_t number) {
  BrokerNode* const node = cluster.node(number);
  if (node == nullptr || cluster.frozen(number) || cluster.stopping(number)) return;
  if (const runtime::Status why = node->lost().ok() ? node->failed() : node->lost(); !why.ok()) {
    if (why.code() != runtime::Code::kUnavailable && why.code() != runtime::Code::kNoSpace)
      fail("a node has ended: " + why.text());
    note("node restarts itself", fmt::format("node {}: {}", number, why.text()));
    cluster.kill(number);
    return revive(site, number);
  }
  for (std::size_t shard = 0; feed_budget != 0 && shard < node->shards(); ++shard) {
    runtime::MemoryPool& feeds = node->shard(shard).stores().memory().pools().feeds;
    // A lowered watermark lowers the limit below what the feeds may already hold.
    if (feeds.limit() == feed_budget && feeds.used() > feed_budget && violations.empty()) {
      fail(fmt::format("promise 2: the feeds of node {} hold {} bytes, and may hold {}", number,
                       feeds.used(), feeds.limit()));
    }
    if (feeds.used() == 0 && feeds.limit() != feed_budget) {
      node->run_on_shard(shard, [&] { feeds.set_limit(feed_budget); });
    }
  }
}

void Sites::check_roles() {
  if (!violations.empty()) return;
  int serving = 0;
  for (const Site& site : sites) {
    const RolePtr known = role(site);
    if (known == nullptr) continue;
    serving += known->state == SiteState::kPrimary ? 1 : 0;
    if (!known->halt.empty() && !may_halt) fail("the standby has halted: " + known->halt);
  }
  if (serving == 2 && !may_both_serve) fail("promise 5: both sites serve; " + describe_roles());
  if (!is_tracing()) return;
  const std::string text = describe_roles();
  if (std::exchange(traced_roles_, text) != text) note("roles", text);
}

// --- sites and nodes ---

bool Sites::is_healthy(const Site& site) {
  const auto reaches_all = [&](std::uint32_t number) {
    BrokerNode& node = *cluster.node(number);
    for (std::size_t shard = 0; shard < node.shards(); ++shard) {
      for (const std::uint32_t peer : site.nodes) {
        if (!node.shard(shard).peers().is_up(cluster.node(peer)->id())) return false;
      }
    }
    return true;
  };
  if (!std::ranges::all_of(site.nodes, [this](auto node) { return cluster.knows_all(node); }) ||
      !std::ranges::all_of(site.nodes, reaches_all)) {
    return false;
  }
  bool in_sync = true;
  view(site)->for_each_queue([&in_sync](const auto& record) {
    if (record->view == nullptr) return;
    in_sync = in_sync && !record->view->vacant() && !record->view->elects &&
              std::ranges::all_of(record->view->members, [](auto& one) { return one.in_sync; });
  });
  return in_sync;
}

void Sites::revive(const Site& site, std::uint32_t node) {
  if (!site.is_down) cluster.revive(node);
}

void Sites::lose_site(Site& site) {
  site.is_down = true;
  site.last_fault = now();
  for (const std::uint32_t node : site.nodes) cluster.crash(node);
}

void Sites::restore_site(Site& site) {
  site.is_down = false;
  site.last_fault = now();
  for (const std::uint32_t node : site.nodes) cluster.revive(node);
}

void Sites::set_cut(std::uint32_t from, std::uint32_t to, bool is_cut) {
  runtime::SimPaths& paths = cluster.world.network().paths();
  if (is_cut) {
    cuts_.emplace(from, to);
    return paths.cut(cluster.host(from), cluster.host(to));
  }
  cuts_.erase(cuts_.find({from, to}));
  if (!cuts_.contains({from, to})) paths.heal(cluster.host(from), cluster.host(to));
}

void Sites::set_link_cut(bool is_cut) {
  for (const Site& site : sites) {
    for (const std::uint32_t from : site.nodes) {
      for (const std::uint32_t to : other(site).nodes) set_cut(from, to, is_cut);
    }
  }
}

void Sites::set_link_delay(Ms extra) {
  for (const Site& site : sites) {
    for (const std::uint32_t from : site.nodes) {
      for (const std::uint32_t to : other(site).nodes) {
        cluster.world.network().paths().set_delay(cluster.host(from), cluster.host(to),
                                                  link_delay_ * runtime::kMillisecondNs,
                                                  (link_delay_ + extra) * runtime::kMillisecondNs);
      }
    }
  }
}

// --- metadata ---

std::optional<std::uint32_t> Sites::informed_node(const Site& site) {
  for (const std::uint32_t node : site.nodes) {
    if (cluster.knows_all(node)) return node;
  }
  return std::nullopt;
}

const cluster::metadata::Store* Sites::view(const Site& site) {
  const std::optional<std::uint32_t> node = informed_node(site);
  return node ? &cluster.node(*node)->shard(0).view() : nullptr;
}

RolePtr Sites::role(const Site& site) {
  const auto* const known = view(site);
  const auto vhost = known == nullptr ? nullptr : known->vhost("/");
  return vhost == nullptr ? nullptr : vhost->role;
}

bool Sites::is_in_state(const Site& site, SiteState state) {
  const RolePtr known = role(site);
  return known != nullptr && known->state == state;
}

std::optional<MasterId> Sites::master(const Site& site, const std::string& queue) {
  const auto* const known = view(site);
  const auto record = known == nullptr ? nullptr : known->queue("/", queue);
  for (const std::uint32_t node : site.nodes) {
    if (record != nullptr && cluster.knows_all(node) && cluster.node(node)->id() == record->home) {
      return MasterId(record->qid.value, record->epoch(), node, management.starts_of(node));
    }
  }
  return std::nullopt;
}

std::optional<queue::QueueStats> Sites::stats(const Site& site, const std::string& queue) {
  const std::optional<MasterId> id = master(site, queue);
  if (!id) return std::nullopt;
  const auto record = view(site)->queue("/", queue);
  BrokerNode& node = *cluster.node(std::get<2>(*id));
  queue::ServedQueue* const served = node.shard(record->shard.value).queues().find(record->qid);
  return served == nullptr ? std::nullopt : std::optional(served->stats());
}

Ms Sites::complete_time(const Site& standby, const SiteRole& role) {
  if (role.progress.complete_ms == 0) return 0;
  const auto shown = static_cast<std::int64_t>(role.progress.complete_ms - wall_origin_);
  return static_cast<Ms>(std::max<std::int64_t>(shown - other(standby).highest_skew_ms, 1));
}

bool Sites::operate(const Site& site, const Action& action) {
  using cluster::metadata::Outcome;
  const std::optional<std::uint32_t> number = informed_node(site);
  if (!number) return false;
  BrokerNode& node = *cluster.node(*number);
  const broker::standby::Operation command = action(node.shard(0).view());
  if (!command.ok()) {
    note("operation refused", command.status().text());
    return false;
  }
  const auto outcome = std::make_shared<std::optional<Outcome>>();
  node.run_on_shard(0, [&] {
    node.shard(0).propose(command.value(),
                          [outcome](const auto& result) { *outcome = result.outcome; });
  });
  fibers.wait([&outcome] { return outcome->has_value(); }, kReplyTimeout);
  return *outcome == Outcome::kReplaced;
}

std::string Sites::describe_roles() {
  std::string text;
  for (const Site& site : sites) {
    const RolePtr known = role(site);
    text += known == nullptr ? fmt::format("[{}: unknown] ", site.name)
                             : fmt::format("[{}: {} {}, complete {}, exempt {} '{}{}{}'] ",
                                           site.name, name_of(known->state), known->generation,
                                           known->feeds() ? 0 : complete_time(site, *known),
                                           known->progress.exempt, known->progress.error,
                                           known->halt, known->switch_error);
  }
  return text;
}

}  // namespace ringtail::sim::product::paired
