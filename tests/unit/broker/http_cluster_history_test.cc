// The cluster's totals that each node keeps, their exchange, and the times of node failures.
#include <doctest/doctest.h>

#include <vector>

#include "broker/http/history/cluster_history.h"
#include "broker/http/history/node_outages.h"
#include "broker/http/history/sample_exchange.h"
#include "broker/http/history/sample_sum.h"

namespace ringtail::broker::http::http_cluster_history_test {
namespace {

using runtime::NodeId;
using Numbers = std::vector<std::uint64_t>;

constexpr std::uint64_t kStart = 1'800'000'000;  // a multiple of every retention step

HistoryPoint sample(std::uint64_t at_ms, std::uint32_t nodes, std::uint64_t published) {
  HistoryPoint point;
  point.at_ms = at_ms;
  point.nodes = nodes;
  point.totals[0] = published;
  return point;
}

Numbers published_of(const std::vector<HistoryPoint>& points) {
  Numbers published;
  published.reserve(points.size());
  for (const HistoryPoint& point : points) published.push_back(point.totals[0]);
  return published;
}

TEST_CASE("a cluster total needs one sample of each node that was running") {
  ClusterHistory history;
  history.advance(kStart);
  history.add_sample(NodeId{1}, sample(kStart, 3, 1));
  history.add_sample(NodeId{2}, sample(kStart, 2, 10));
  history.add_sample(NodeId{2}, sample(kStart, 2, 10));
  CHECK(history.totals_after(0).empty());
  history.add_sample(NodeId{3}, sample(kStart, 3, 100));
  CHECK(published_of(history.totals_after(0)) == Numbers{111});
  CHECK(history.totals_after(history.newest_ms()).empty());
}

TEST_CASE("after a partition the total of the larger side is kept") {
  ClusterHistory history;
  history.advance(kStart);
  history.add_sample(NodeId{1}, sample(kStart, 1, 1));
  history.add_total(sample(kStart, 2, 110));
  history.add_total(sample(kStart, 1, 1));
  CHECK(published_of(history.totals_after(0)) == Numbers{110});
}

TEST_CASE("cluster totals that were reset do not come back from other nodes") {
  ClusterHistory history;
  history.advance(kStart);
  history.add_total(sample(kStart, 2, 1));
  history.clear();
  history.add_total(sample(kStart, 2, 1));
  history.add_total(sample(kStart + 5000, 2, 2));
  CHECK(published_of(history.totals_after(0)) == Numbers{2});
}

TEST_CASE("the cluster's totals are limited in bytes") {
  constexpr std::uint64_t kDayMs = 86'400'000;
  constexpr std::size_t kMapNodeBytes = 56;
  ClusterHistory history;
  history.advance(kStart);
  for (std::uint64_t at = kStart - 2 * kDayMs; at < kStart + kDayMs; at += 1000) {
    history.add_total(sample(at, 3, 1));
  }
  const auto totals = history.totals_after(0);
  CHECK(totals.front().at_ms <= kStart - kDayMs);
  CHECK(totals.size() * (sizeof(HistoryPoint) + kMapNodeBytes) <= kClusterHistoryBytesMax);
  history.advance(kStart + 2 * kDayMs);
  CHECK(history.totals_after(0).empty());
}

TEST_CASE("a saved total stands in for an incomplete sum, but not for a complete one") {
  const std::vector<Json> parts = {Json::parse(R"({"messages_details": {"samples": [
      {"sample": 4, "timestamp": 20000}, {"sample": 3, "timestamp": 10000, "nodes": 2}]}})")};
  const Json saved = Json::parse(R"({"messages_details": {"samples": [
      {"sample": 99, "timestamp": 20000}, {"sample": 7, "timestamp": 10000}]}})");
  Json section = parts.front();
  put_summed_samples(section, parts, saved);
  CHECK(section["messages_details"]["samples"] == Json::parse(R"([
      {"sample": 4, "timestamp": 20000}, {"sample": 7, "timestamp": 10000}])"));
}

TEST_CASE("shared samples keep their format, and malformed ones are skipped") {
  const Json fixture = Json::parse(R"({"cluster": [],
      "node": [[5000, 3, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]]})");
  CHECK(shared_samples_json({{sample(5000, 3, 7)}, {}}) == fixture);
  Json longer = fixture;
  longer["node"][0].push_back(1U);
  CHECK(published_of(read_shared_samples(longer).node) == Numbers{7});
  for (const char* const nodes : {"0", "-1", "4294967296", "1.5", "\"3\"", "null"}) {
    Json damaged = fixture;
    damaged["node"][0][1] = Json::parse(nodes);
    CHECK(read_shared_samples(damaged).node.empty());
  }
  for (const char* const text : {"null", "[]", R"({"node": 1})", R"({"node": [1, [], [5, 1]]})"}) {
    CHECK(read_shared_samples(Json::parse(text)).node.empty());
  }
}

TEST_CASE("a node is down since it was first seen down after running") {
  NodeOutages outages;
  std::vector<ClusterNode> nodes = {{NodeId{2}, "two"}};
  outages.observe(nodes, 1000);
  CHECK_FALSE(outages.down_since_ms(NodeId{2}));
  for (const std::uint64_t start_ms : Numbers{2000, 9000}) {
    nodes[0].running = true;
    outages.observe(nodes, start_ms);
    CHECK_FALSE(outages.down_since_ms(NodeId{2}));
    nodes[0].running = false;
    outages.observe(nodes, start_ms + 1000);
    outages.observe(nodes, start_ms + 2000);
    CHECK(outages.down_since_ms(NodeId{2}) == start_ms + 1000);
  }
  outages.observe({}, 20'000);
  CHECK_FALSE(outages.down_since_ms(NodeId{2}));
}

}  // namespace
}  // namespace ringtail::broker::http::http_cluster_history_test
