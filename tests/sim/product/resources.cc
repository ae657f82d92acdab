#include "tests/sim/product/resources.h"

#include <fmt/format.h>

#include <array>
#include <utility>

namespace ringtail::sim::product {

namespace {

constexpr Ms kRecoveryWithoutData = 90'000;
constexpr std::uint64_t kMessageOverheadBytes = 200;
// A message is read, written to the journal, and written to a segment.
constexpr std::uint64_t kPassesPerCopy = 3;
constexpr Ms kLoadInterval = 200;

}  // namespace

Resources::Resources(Scenario& scenario)
    : s_(scenario),
      is_scarce_(s_.chance(0.15)),
      link_bandwidth_(std::uint64_t{1'000'000} << s_.between(0, 7)),
      disk_bandwidth_(std::uint64_t{4'000'000} << s_.between(0, 7)) {
  if (is_scarce_ && s_.cluster.size() > 1 && s_.chance(0.75)) {
    link_bandwidth_ = s_.between(60'000, 250'000);
  } else if (is_scarce_) {
    disk_bandwidth_ = s_.between(400'000, 1'000'000);
  }
  constexpr std::array kGracePeriods{0U, 2U, 10U, 300U};
  s_.cluster.configure = [others = s_.cluster.configure, grace = s_.pick(kGracePeriods)](
                             std::uint32_t node, runtime::Config& config) {
    others(node, config);
    config.disk_free_limit = kDiskFreeLimit;
    config.cluster.replica_grace_period_s = grace;
  };
}

void Resources::limit() {
  s_.ledger.note(is_scarce_ ? "scarce bandwidth" : "ample bandwidth",
                 fmt::format("links {} B/s, disks {} B/s", link_bandwidth_, disk_bandwidth_));
  runtime::SimPaths& paths = s_.cluster.world.network().paths();
  for (const std::uint32_t node : s_.all_nodes()) {
    runtime::SimHost& from = s_.cluster.host(node);
    from.drive().options().bytes_per_second = disk_bandwidth_;
    watch_load({node}, disk_bandwidth_,
               [&from] { return from.drive().bytes_read() + from.drive().bytes_written(); });
    for (const std::uint32_t other : s_.all_nodes()) {
      if (other == node) continue;
      const runtime::SimHost& to = s_.cluster.host(other);
      paths.set_bandwidth(from, to, link_bandwidth_);
      watch_load({node, other}, link_bandwidth_,
                 [&paths, &from, &to] { return paths.bytes_carried(from, to); });
    }
  }
  if (s_.chance(0.1)) s_.fibers.spawn([this] { limit_disk_size(s_.any_node()); });
}

Ms Resources::recovery_limit() const {
  std::uint64_t bytes = 0;
  for (const QueueHistory& queue : s_.ledger.queues()) {
    for (const Message* message : queue.messages) bytes += message->size + kMessageOverheadBytes;
  }
  return kRecoveryWithoutData + 1000 * kPassesPerCopy * s_.data_nodes * bytes / bandwidth();
}

void Resources::watch_load(std::set<std::uint32_t> nodes, std::uint64_t bandwidth,
                           std::function<std::uint64_t()> bytes) {
  if (!is_scarce_) return;
  s_.fibers.spawn([this, bandwidth, nodes = std::move(nodes), bytes = std::move(bytes)] {
    for (Ms* until = nullptr;;) {
      const std::uint64_t before = bytes();
      s_.fibers.pass(kLoadInterval);
      const bool saturated = (bytes() - before) * 1000 / kLoadInterval > bandwidth * 9 / 10;
      if (saturated && until == nullptr) until = &s_.ledger.disturb(nodes);
      if (!saturated && until != nullptr) *std::exchange(until, nullptr) = s_.now();
    }
  });
}

// The workload fills the disk, and the operator enlarges it some time after the alarm.
void Resources::limit_disk_size(std::uint32_t node) {
  runtime::SimDrive& drive = s_.cluster.host(node).drive();
  std::uint64_t& capacity = drive.options().capacity_bytes;
  capacity = drive.used_bytes() + kDiskFreeLimit + s_.between(0, 300'000);
  const auto has_alarm = [&] { return drive.used_bytes() + kDiskFreeLimit > capacity; };
  while (!has_alarm() && s_.phase == Scenario::Phase::kFaults) s_.fibers.pass(kLoadInterval);
  if (has_alarm()) {
    s_.ledger.note("small disk filled", fmt::format("node {}", node));
    ++s_.faults_under_way;
    Ms& until = s_.ledger.disturb({node});
    s_.pause(500, 6000);
    until = s_.now();
    --s_.faults_under_way;
  }
  capacity = runtime::SimDiskOptions().capacity_bytes;
  s_.discard_deleted_queues();
}

}  // namespace ringtail::sim::product
