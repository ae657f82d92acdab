#include "broker/http/history/sample_exchange.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/runtime/feature_level.h"
#include "broker/runtime/text/gzip.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/peer_calls.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::http {

namespace {

// A day of totals takes less than 150 KiB as text.
constexpr std::size_t kSharedSamplesBytesMax = 1024 * 1024;

// A sample is the array [time, nodes, series...].
constexpr std::size_t kFirstSeriesAt = 2;

Json sample_rows(const std::vector<HistoryPoint>& points) {
  Json rows = Json::array();
  for (const HistoryPoint& point : points) {
    Json row = Json::array({point.at_ms, point.nodes});
    for (const std::uint64_t total : point.totals) row.push_back(total);
    rows.push_back(std::move(row));
  }
  return rows;
}

std::optional<HistoryPoint> read_sample_row(const Json& row) {
  const auto is_count = [](const Json& value) { return value.is_number_unsigned(); };
  if (!row.is_array() || row.size() < kFirstSeriesAt + kHistorySeries ||
      !std::all_of(row.begin(), row.end(), is_count)) {
    return std::nullopt;
  }
  const auto nodes = row[1].get<std::uint64_t>();
  if (nodes == 0 || nodes > UINT32_MAX) return std::nullopt;
  HistoryPoint point;
  point.at_ms = row[0].get<std::uint64_t>();
  point.nodes = static_cast<std::uint32_t>(nodes);
  for (std::size_t i = 0; i < kHistorySeries; ++i) {
    point.totals[i] = row[kFirstSeriesAt + i].get<std::uint64_t>();
  }
  return point;
}

std::vector<HistoryPoint> read_sample_rows(const Json& json, const char* name) {
  std::vector<HistoryPoint> points;
  const auto rows = json.find(name);
  if (rows == json.end() || !rows->is_array()) return points;
  for (const Json& row : *rows) {
    if (const auto point = read_sample_row(row)) points.push_back(*point);
  }
  return points;
}

}  // namespace

Json shared_samples_json(const SharedSamples& samples) {
  return {{"node", sample_rows(samples.node)}, {"cluster", sample_rows(samples.cluster)}};
}

SharedSamples read_shared_samples(const Json& json) {
  return {read_sample_rows(json, "node"), read_sample_rows(json, "cluster")};
}

void SampleExchange::ask(Call& call, std::uint64_t after_ms) {
  PeerRequest request;
  request.method = "GET";
  request.target = "/api/overview/samples?after=" + std::to_string(after_ms);
  request.local_operator = true;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    shard.view().for_each_node([&](const auto& node) {
      if (node->id == shard.shard().node() || !node->up) return;
      if (node->supported_level < runtime::kLossProtectionLevel) return;
      shard.peer_calls().ask(node->id, request,
                             [inbox = inbox_, id = node->id](const PeerReply& reply) {
                               if (reply.status != 200) return;
                               const std::lock_guard lock(inbox->mutex);
                               inbox->bodies[id] = reply.body;
                             });
    });
  });
}

std::map<runtime::NodeId, SharedSamples> SampleExchange::take_answers() {
  std::map<runtime::NodeId, std::string> bodies;
  {
    const std::lock_guard lock(inbox_->mutex);
    bodies.swap(inbox_->bodies);
  }
  std::map<runtime::NodeId, SharedSamples> answers;
  for (const auto& [node, body] : bodies) {
    const auto text = gunzip(body, kSharedSamplesBytesMax);
    if (!text.ok()) continue;
    const auto json = parse_json(text.value());
    if (json.ok()) answers[node] = read_shared_samples(json.value());
  }
  return answers;
}

}  // namespace ringtail::broker::http
