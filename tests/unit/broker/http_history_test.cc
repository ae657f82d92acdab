// Retention of samples, and their sum over the cluster.
#include <doctest/doctest.h>

#include <vector>

#include "broker/http/history/queue_history.h"
#include "broker/http/history/sample_sum.h"

namespace ringtail::broker::http::http_history_test {
namespace {

using runtime::Qid;
using Numbers = std::vector<std::uint64_t>;

constexpr std::uint64_t kStart = 1'800'000'000;  // a multiple of every retention step

queue::QueueStats with_ready(std::uint64_t ready) {
  queue::QueueStats stats;
  stats.messages_ready = ready;
  return stats;
}

std::uint64_t time_of(std::uint64_t round) { return kStart + 5000 * round; }

void run_round(QueueHistory& history, std::uint64_t round, std::uint64_t ready) {
  history.record(Qid{1}, time_of(round), with_ready(ready));
  history.end_round(time_of(round));
}

Numbers ready_of(QueueHistory& history, Qid queue, std::uint64_t round) {
  Numbers ready;
  for (const QueuePoint& sample : history.watch(queue, time_of(round), with_ready(99))) {
    ready.push_back(sample.ready);
  }
  return ready;
}

Json summed(const std::vector<const char*>& samples_of_nodes) {
  std::vector<Json> parts;
  parts.reserve(samples_of_nodes.size());
  for (const char* const samples : samples_of_nodes) {
    parts.emplace_back()["messages_details"]["samples"] = Json::parse(samples);
  }
  Json section = parts.front();
  put_summed_samples(section, parts);
  return section["messages_details"];
}

TEST_CASE("older samples are retained at longer intervals") {
  CHECK(is_sample_retained(kStart + 5000, kStart + 600'000));
  CHECK_FALSE(is_sample_retained(kStart + 5000, kStart + 700'000));
  CHECK(is_sample_retained(kStart + 60'000, kStart + 3'600'000));
  CHECK_FALSE(is_sample_retained(kStart + 60'000, kStart + 4'000'000));
  CHECK(is_sample_retained(kStart, kStart + 86'400'000));
  CHECK_FALSE(is_sample_retained(kStart, kStart + 100'000'000));
}

TEST_CASE("a queue has a sample for every round before the first request") {
  QueueHistory history;
  std::uint64_t round = 0;
  for (const std::uint64_t ready : Numbers{3, 3, 7, 7, 7}) run_round(history, round++, ready);
  CHECK(ready_of(history, Qid{1}, 4) == Numbers{3, 3, 7, 7, 7});
}

TEST_CASE("thinning a queue's samples keeps their values") {
  QueueHistory history;
  for (std::uint64_t round = 0; round <= 2000; ++round) run_round(history, round, round / 5);
  const auto samples = history.watch(Qid{1}, time_of(2000), {});
  CHECK(samples.size() < 180);
  CHECK(samples.front().at_ms <= time_of(2000) - 3'600'000);
  for (const QueuePoint& sample : samples) {
    CHECK(sample.ready == (sample.at_ms - kStart) / 5000 / 5);
  }
}

TEST_CASE("a queue that was served elsewhere for a round starts a new history") {
  QueueHistory history;
  run_round(history, 0, 3);
  history.end_round(time_of(1));
  run_round(history, 2, 4);
  CHECK(ready_of(history, Qid{1}, 2) == Numbers{4});
}

TEST_CASE("queues beyond the limit are sampled from the first request") {
  QueueHistory history;
  const Qid last{kSampledQueuesMax + 1};
  const auto sample_all = [&](std::uint64_t round) {
    for (Qid queue{1}; queue.value <= last.value; ++queue.value) {
      history.record(queue, time_of(round), with_ready(round));
    }
    history.end_round(time_of(round));
  };
  sample_all(0);
  CHECK(ready_of(history, last, 0) == Numbers{99});
  sample_all(1);
  CHECK(ready_of(history, last, 1) == Numbers{99, 1});
}

TEST_CASE("a sum omits the times at which a running node has no sample") {
  const Json details = summed({R"([{"sample": 8, "timestamp": 40000, "nodes": 2},
                                   {"sample": 6, "timestamp": 30000, "nodes": 2},
                                   {"sample": 5, "timestamp": 20000, "nodes": 2}])",
                               R"([{"sample": 1, "timestamp": 50000, "nodes": 2},
                                   {"sample": 2, "timestamp": 40000, "nodes": 2},
                                   {"sample": 2, "timestamp": 30000, "nodes": 2}])"});
  CHECK(details == Json::parse(R"({"avg": 9.0, "avg_rate": 0.2, "samples": [
      {"sample": 10, "timestamp": 40000}, {"sample": 8, "timestamp": 30000}]})"));
}

TEST_CASE("a sum has the times at which the serving node was down") {
  const Json details = summed({"[]", R"([{"sample": 4, "timestamp": 10000}])"});
  CHECK(details["samples"] == Json::parse(R"([{"sample": 4, "timestamp": 10000}])"));
}

TEST_CASE("a sum without a complete sample has no samples") {
  CHECK(summed({R"([{"sample": 4, "timestamp": 10000, "nodes": 3}])"}) == Json::object());
}

}  // namespace
}  // namespace ringtail::broker::http::http_history_test
