// The faults of a scenario. Each function begins one, lets it last, and ends it.
#include "tests/sim/product/faults.h"

#include <fmt/format.h>

#include <array>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "broker/shard/memory_monitor.h"
#include "cluster/metadata/views/queue_view.h"
#include "tests/sim/product/resources.h"
#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product {

namespace {

using runtime::kMillisecondNs;

// Brief faults race with failure detection, and long ones outlast leases and queue expiry.
void let_fault_last(Scenario& s, std::set<std::uint32_t> affected) {
  Ms& until = s.ledger.disturb(std::move(affected));
  if (s.chance(0.5)) {
    s.pause(1, 2500);
  } else {
    s.pause(2500, s.chance(0.04) ? 35'000 : 9000);
  }
  until = s.now();
}

std::uint32_t other_node(Scenario& s, std::uint32_t node) {
  return (node + static_cast<std::uint32_t>(s.between(0, std::max(2U, s.cluster.size()) - 2))) %
             s.cluster.size() +
         1;
}

void restart_later(Scenario& s, std::uint32_t node) {
  let_fault_last(s, {node});
  s.cluster.start(node);
}

void kill_process(Scenario& s, std::uint32_t node) {
  s.cluster.kill(node);
  restart_later(s, node);
}

void lose_power(Scenario& s, std::uint32_t node) {
  s.cluster.crash(node);
  restart_later(s, node);
}

void lose_power_everywhere(Scenario& s, std::uint32_t node) {
  if (s.claimed.size() > 1) return lose_power(s, node);
  s.claimed = s.all_nodes();
  for (const std::uint32_t each : s.all_nodes()) s.cluster.crash(each);
  let_fault_last(s, s.all_nodes());
  s.cluster.start_all();
  s.claimed = {node};
}

void freeze_process(Scenario& s, std::uint32_t node) {
  s.cluster.freeze(node);
  let_fault_last(s, {node});
  s.cluster.revive(node);
}

void suspend_machine(Scenario& s, std::uint32_t node) {
  s.cluster.suspend(node);
  let_fault_last(s, {node});
  s.cluster.revive(node);
}

using NodePath = std::pair<std::uint32_t, std::uint32_t>;

// A path heals with the last fault that cuts it. Otherwise the end of one fault would turn another
// node's isolation into a partial partition, of which the ledger does not know.
void cut_paths(Scenario& s, const std::vector<NodePath>& cut, std::set<std::uint32_t> affected) {
  runtime::SimPaths& paths = s.cluster.world.network().paths();
  for (const auto& [from, to] : cut) {
    s.cut_paths.emplace(from, to);
    paths.cut(s.cluster.host(from), s.cluster.host(to));
  }
  let_fault_last(s, std::move(affected));
  for (const NodePath& path : cut) {
    s.cut_paths.erase(s.cut_paths.find(path));
    if (!s.cut_paths.contains(path))
      paths.heal(s.cluster.host(path.first), s.cluster.host(path.second));
  }
}

// Clients still reach the node.
void isolate_node(Scenario& s, std::uint32_t node) {
  std::vector<NodePath> cut;
  for (const std::uint32_t other : s.all_nodes()) {
    if (other != node) cut.insert(cut.end(), {{node, other}, {other, node}});
  }
  cut_paths(s, cut, {node});
}

void cut_one_link(Scenario& s, std::uint32_t node) {
  const std::uint32_t other = other_node(s, node);
  std::vector<NodePath> cut{{node, other}};
  if (s.chance(0.5)) cut.emplace_back(other, node);
  cut_paths(s, cut, {node, other});
}

void slow_one_link(Scenario& s, std::uint32_t node) {
  const std::uint32_t other = other_node(s, node);
  runtime::SimPaths& paths = s.cluster.world.network().paths();
  paths.set_delay(s.cluster.host(node), s.cluster.host(other), 0,
                  s.between(1, 400) * kMillisecondNs);
  let_fault_last(s, {node, other});
  paths.set_delay(s.cluster.host(node), s.cluster.host(other), 0, 0);
}

void reset_connections(Scenario& s, std::uint32_t /*node*/) {
  s.cluster.world.network().options().reset = 0.003;
  let_fault_last(s, s.all_nodes());
  s.cluster.world.network().options().reset = 0;
}

void slow_disk(Scenario& s, std::uint32_t node) {
  runtime::SimDiskOptions& disk = s.cluster.host(node).drive().options();
  disk.sync_max_ns = s.between(20, 1500) * kMillisecondNs;
  let_fault_last(s, {node});
  disk.sync_max_ns = runtime::SimDiskOptions().sync_max_ns;
}

void hang_disk(Scenario& s, std::uint32_t node) {
  constexpr Ms kRejoinDelay = 3000;
  s.cluster.host(node).drive().set_hanging(true);
  let_fault_last(s, {node});
  s.cluster.host(node).drive().set_hanging(false);
  s.ledger.disturb({node}) = s.now() + kRejoinDelay;
}

void fill_disk(Scenario& s, std::uint32_t node) {
  runtime::SimDrive& drive = s.cluster.host(node).drive();
  drive.options().capacity_bytes =
      drive.used_bytes() + (s.chance(0.6) ? 0 : s.between(0, kDiskFreeLimit));
  let_fault_last(s, {node});
  drive.options().capacity_bytes = runtime::SimDiskOptions().capacity_bytes;
  s.discard_deleted_queues();
}

void step_clock(Scenario& s, std::uint32_t node) {
  const Ms step = s.between(1, s.chance(0.5) ? 1000 : 15'000);
  runtime::SimHost& host = s.cluster.host(node);
  host.set_wall_skew_ms(host.wall_skew_ms() +
                        static_cast<std::int64_t>(step) * (s.chance(0.5) ? 1 : -1));
  s.ledger.clock_stepped(step);
}

void hand_over_queues(Scenario& s, std::uint32_t /*node*/) {
  do {
    for (const QueueRecordPtr& queue : s.list_queues()) transfer_queue(s, *queue);
  } while (s.chance(0.3));
}

// The node is revived, stopped or killed, during the drain or after it.
void drain_node(Scenario& s, std::uint32_t node) {
  constexpr std::array kGracePeriods{0, 2, 30};
  Ms& until = s.ledger.disturb({node});
  s.management.request(node, "POST", "/app/drain", {{"grace_period", s.pick(kGracePeriods)}});
  s.pause(0, 3000);
  if (s.chance(0.5) || s.management.request(node, "POST", "/app/revive").status >= 300) {
    s.chance(0.8) ? s.stop_gracefully(node) : s.cluster.kill(node);
    s.cluster.start(node);
  }
  until = s.now();
}

// The next master of one of the node's queues is killed as it takes over. The first change is a
// handover unless the cluster can spare two nodes.
void fail_over_twice(Scenario& s, std::uint32_t node) {
  std::vector<QueueRecordPtr> queues = s.list_queues();
  std::erase_if(queues, [&](const QueueRecordPtr& one) {
    return one->view == nullptr || s.number_of(one->home) != node;
  });
  if (queues.empty()) return;
  const QueueRecordPtr queue = s.pick(queues);
  ++s.faults_under_way;
  s.fibers.spawn([&s, queue, node] {
    std::uint32_t next = node;
    const auto has_moved = [&] {
      if (const QueueRecordPtr record = s.find_queue(queue->name)) next = s.number_of(record->home);
      return next != node;
    };
    if (s.fibers.wait(has_moved, 4000) && s.claimed.insert(next).second) {
      s.pause(0, 30);
      s.ledger.note("new master killed", fmt::format("node {}", next));
      kill_process(s, next);
      s.claimed.erase(next);
    }
    --s.faults_under_way;
  });
  s.cluster.size() < 5 ? transfer_queue(s, *queue) : kill_process(s, node);
}

struct Fault {
  const char* name;
  void (*run)(Scenario&, std::uint32_t node);
  bool needs_peers;
  double share = 0.3;  // of the seeds that have it
};

constexpr Fault kHandovers{"handovers", hand_over_queues, true, 0.2};

constexpr Fault kFaults[] = {
    kHandovers,
    {"drain", drain_node, true, 0.15},
    {"two failovers", fail_over_twice, true, 0.4},
    {"kill", kill_process, false, 0.5},
    {"power loss", lose_power, false},
    {"power loss everywhere", lose_power_everywhere, false},
    {"freeze", freeze_process, false},
    {"suspend", suspend_machine, false},
    {"isolation", isolate_node, true, 0.7},
    {"partial partition", cut_one_link, true},
    {"slow link", slow_one_link, true},
    {"connection resets", reset_connections, false},
    {"slow disk", slow_disk, false},
    {"hung disk", hang_disk, false, 0.15},
    {"full disk", fill_disk, false, 0.15},
    {"memory alarm", raise_memory_alarm, false, 0.15},
    {"clock step", step_clock, false, 0.1},
};

// Clocks differ from the start and run at different rates.
void skew_clocks(Scenario& s) {
  constexpr std::int64_t kSkewMs = 2 * 3'600'000;
  constexpr std::int64_t kDriftPpm = 200;
  s.ledger.note("fault: clock skew");
  for (const std::uint32_t node : s.all_nodes()) {
    runtime::SimHost& host = s.cluster.host(node);
    host.set_wall_skew_ms(static_cast<std::int64_t>(s.between(0, 2 * kSkewMs)) - kSkewMs);
    host.clock().set_rate_error_ppm(static_cast<std::int64_t>(s.between(0, 2 * kDriftPpm)) -
                                    kDriftPpm);
  }
}

// Most faults hit the master of a queue.
std::uint32_t pick_victim(Scenario& s) {
  const std::vector<QueueRecordPtr> queues = s.list_queues();
  return queues.empty() || s.chance(0.3) ? s.any_node() : s.number_of(s.pick(queues)->home);
}

void cause_faults(Scenario& s, const std::vector<Fault>& faults) {
  s.fibers.wait([&s] { return s.phase != Scenario::Phase::kSetUp; }, kNever);
  for (s.pause(200, 4000); s.phase == Scenario::Phase::kFaults; s.pause(200, 4000)) {
    const std::uint32_t node = pick_victim(s);
    if (s.applications_stopped || !s.claimed.insert(node).second) continue;
    const Fault& fault = s.pick(faults);
    s.ledger.note(fmt::format("fault: {}", fault.name), fmt::format("node {}", node));
    ++s.faults_under_way;
    fault.run(s, node);
    --s.faults_under_way;
    s.claimed.erase(node);
    s.ledger.note("fault ended", fmt::format("node {}", node));
  }
}

}  // namespace

void set_memory_alarm(BrokerCluster& cluster, std::uint32_t number, bool on) {
  if (!cluster.serves(number)) return;
  BrokerNode& node = *cluster.node(number);
  broker::BrokerShard& shard = node.shard(0);
  node.run_on_shard(
      0, [&] { shard.memory_monitor()->set_limit(on ? 1 : shard.config().memory_high_watermark); });
}

// An alarm blocks publishers and excuses nothing, so no node counts as disturbed.
void raise_memory_alarm(Scenario& s, std::uint32_t number) {
  set_memory_alarm(s.cluster, number, true);
  s.pause(1, 6000);
  set_memory_alarm(s.cluster, number, false);
}

void transfer_queue(Scenario& s, const cluster::metadata::QueueRecord& queue) {
  if (queue.view == nullptr || queue.view->vacant()) return;
  s.ledger.disturb({}) = s.now();
  const std::string node = BrokerCluster::name_of(s.number_of(s.pick(queue.view->members).node));
  const broker::Json action = {{"action", "transfer"}, {"node", node}};
  if (s.request("POST", "/queues/%2F/" + queue.name + "/actions", action).status == 204)
    s.ledger.note("queue transferred");
}

void keep_transferring(Scenario& s, const std::string& queue) {
  s.repeat(1, 2000, [&s, queue] {
    if (const QueueRecordPtr record = s.find_queue(queue)) transfer_queue(s, *record);
  });
}

bool damage_file(Scenario& s, std::uint32_t node, const std::string& path, const char* event) {
  runtime::SimDrive& drive = s.cluster.host(node).drive();
  std::optional<std::vector<std::uint8_t>> content = drive.content(path).value();
  if (content->empty()) return false;
  const auto at = static_cast<std::size_t>(s.between(0, content->size() - 1));
  const std::uint64_t how = s.between(0, 3);
  if (how == 0) {
    content.reset();
  } else if (how == 1) {
    content->resize(at);
  } else {
    (*content)[at] ^= 4;
  }
  drive.damage(path, content);
  s.ledger.note(event, fmt::format("node {}: {} {} at {}", node, path,
                                   std::array{"deleted", "cut", "flipped", "flipped"}[how], at));
  return true;
}

void start_faults(Scenario& scenario) {
  if (scenario.chance(0.3)) skew_clocks(scenario);
  std::vector<Fault> chosen;
  if (scenario.data_nodes > 1 && scenario.chance(0.08)) chosen = {kHandovers};
  while (chosen.empty()) {
    for (const Fault& fault : kFaults) {
      if (fault.needs_peers && scenario.cluster.size() == 1) continue;
      if (scenario.chance(fault.share)) chosen.push_back(fault);
    }
  }
  for (int left = scenario.chance(0.3) ? 2 : 1; left > 0; --left) {
    scenario.fibers.spawn([&scenario, chosen] { cause_faults(scenario, chosen); });
  }
}

}  // namespace ringtail::sim::product
