#include "tests/sim/product/stream_replicas.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <vector>

#include "cluster/metadata/views/queue_view.h"
#include "queue/store/directory_name.h"
#include "queue/stream/log/directory.h"
#include "tests/sim/product/faults.h"

namespace ringtail::sim::product {

namespace {

namespace format = queue::stream;

struct ReplicaLog {
  std::string fault;
  std::vector<format::Landmark> segments;
  std::uint64_t end = 0;
  std::vector<std::uint64_t> message_bytes;  // by segment
  std::vector<std::array<std::uint64_t, 6>> records;
};

std::string stream_directory(const std::string& stream) {
  return "/data/queues/" + queue::store::directory_name("/", stream).value() + "/";
}

std::vector<format::Landmark> segments_on(const runtime::SimDrive& drive,
                                          const std::string& directory) {
  std::vector<std::string> names;
  for (const std::string& path : drive.paths()) {
    if (path.starts_with(directory)) names.push_back(path.substr(directory.size()));
  }
  return format::segments_among(names);
}

ReplicaLog read_replica_log(const runtime::SimDrive& drive, const std::string& directory) {
  ReplicaLog log;
  log.segments = segments_on(drive, directory);
  for (const format::Landmark& segment : log.segments) {
    const std::string name = format::segment_name(segment);
    const std::vector<std::uint8_t> content = drive.content(directory + name).value();
    if (log.end != 0 && log.end != segment.position) log.fault = "a gap before " + name;
    const std::size_t valid = format::check_records(content, segment.position).size;
    if (valid != content.size()) log.fault = fmt::format("{} is invalid at {}", name, valid);
    log.message_bytes.push_back(0);
    for (format::Octets left = format::Octets(content).first(valid); !left.empty();) {
      const format::Record one = format::record_at(left);
      log.records.push_back(
          {one.position, one.offset, one.time_ms, one.epoch, one.data_crc, one.rest_crc});
      if (one.is_chunk()) log.message_bytes.back() += one.size() - one.changes_size;
      left = left.subspan(one.size());
    }
    log.end = segment.position + valid;
  }
  return log;
}

// Only messages count towards the limit. Stored offsets do not.
std::string why_retention_is_wrong(const ReplicaLog& log, std::uint64_t limit) {
  if (limit == 0 || log.segments.empty()) return {};
  const std::uint64_t size = std::reduce(log.message_bytes.begin(), log.message_bytes.end());
  const bool too_little = log.segments.front().offset > 0 && size < limit;
  const bool too_much = log.segments.size() > 1 && size - log.message_bytes.front() > limit;
  if (!too_little && !too_much) return {};
  return fmt::format("{} bytes in {} segments for a limit of {}", size, log.segments.size(), limit);
}

// The nodes of a view that is at rest; empty if it is not.
std::vector<std::uint32_t> nodes_in_sync(Scenario& s, const std::string& stream) {
  std::vector<std::uint32_t> nodes;
  for (const QueueRecordPtr& record : s.list_queues()) {
    if (record->name != stream || record->view == nullptr) continue;
    if (!record->view->led() || !record->view->former.empty()) return {};
    for (const cluster::metadata::QueueMember& member : record->view->members) {
      if (!member.in_sync || member.ended) return {};
      nodes.push_back(s.number_of(member.node));
    }
  }
  return nodes;
}

}  // namespace

std::string why_replicas_differ(Scenario& s, const std::string& stream, std::uint32_t replicas,
                                const Retention& retention) {
  const std::vector<std::uint32_t> nodes = nodes_in_sync(s, stream);
  if (nodes.size() != replicas) return fmt::format("its {} replicas are not in sync", replicas);
  const std::string directory = stream_directory(stream);
  const ReplicaLog master = read_replica_log(s.cluster.host(nodes.front()).drive(), directory);
  for (const std::uint32_t node : s.all_nodes()) {
    const ReplicaLog log = read_replica_log(s.cluster.host(node).drive(), directory);
    if (std::ranges::find(nodes, node) == nodes.end()) {
      if (!log.segments.empty()) return fmt::format("node {} keeps files without a replica", node);
    } else if (!log.fault.empty()) {
      return fmt::format("node {}: {}", node, log.fault);
    } else if (log.records != master.records) {
      return fmt::format("node {} has {} records up to {}, and the master {} up to {}", node,
                         log.records.size(), log.end, master.records.size(), master.end);
    }
  }
  return why_retention_is_wrong(master, retention.bytes);
}

bool damage_stream_replica(Scenario& s, const std::string& stream) {
  std::vector<std::uint32_t> nodes = nodes_in_sync(s, stream);
  if (nodes.size() < 3) return false;
  const std::uint32_t node = s.chance(0.5) ? nodes.front() : s.pick(nodes);
  runtime::SimDrive& drive = s.cluster.host(node).drive();
  const std::string directory = stream_directory(stream);
  std::vector<format::Landmark> segments = segments_on(drive, directory);
  if (segments.empty()) return false;
  const std::string path = directory + format::segment_name(s.pick(segments));
  return damage_file(s, node, path, "stream replica damaged");
}

}  // namespace ringtail::sim::product
