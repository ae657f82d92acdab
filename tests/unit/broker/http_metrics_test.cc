#include <doctest/doctest.h>

#include "broker/http/history/traffic_history.h"
#include "broker/http/metrics/families.h"

namespace ringtail::broker::http::http_metrics_test {
namespace {

using Detail = MetricsText::Detail;
using prometheus::MetricType;

TEST_CASE("a family has its help, its type, and a line for each sample") {
  MetricsText text(Detail::kAggregated);
  text.begin_detailed("rabbitmq_queues", "Queues", MetricType::Gauge);
  text.add(3);
  text.begin("ringtail_x_total", "Some", MetricType::Counter);
  text.add(1, {{"queue", "a\"b\\c\nd"}, {"vhost", "/"}});
  text.add(12345678901, {{"queue", "e"}, {"vhost", "/"}});
  CHECK(text.text() ==
        "# HELP rabbitmq_queues Queues\n# TYPE rabbitmq_queues gauge\nrabbitmq_queues 3\n"
        "# HELP ringtail_x_total Some\n# TYPE ringtail_x_total counter\n"
        "ringtail_x_total{queue=\"a\\\"b\\\\c\\nd\",vhost=\"/\"} 1\n"
        "ringtail_x_total{queue=\"e\",vhost=\"/\"} 12345678901\n");
}

TEST_CASE("a histogram adds up its buckets, in the unit that is asked for") {
  MetricsText text(Detail::kAggregated);
  text.begin("t_seconds", "T", MetricType::Histogram);
  const std::vector<std::uint64_t> bounds = {100, 500'000};
  const std::vector<std::uint64_t> counts = {2, 3, 4};
  text.add_histogram(bounds, counts, 1'500'000, 1e6);
  const std::string got = text.text();
  for (const char* line :
       {"t_seconds_bucket{le=\"0.0001\"} 2\n", "t_seconds_bucket{le=\"0.5\"} 5\n",
        "t_seconds_bucket{le=\"+Inf\"} 9\n", "t_seconds_count 9\n", "t_seconds_sum 1.5\n"}) {
    CAPTURE(line);
    CHECK(got.find(line) != std::string::npos);
  }
}

TEST_CASE("details have names of their own, and only the groups that are asked for") {
  MetricsText text(Detail::kDetailed, {"queue_metrics"});
  CHECK(text.wants("queue_consumer_count|queue_metrics"));
  CHECK_FALSE(text.wants("queue_coarse_metrics"));
  CHECK_FALSE(text.wants("queue"));
  text.begin_detailed("ringtail_queue_copies", "Copies", MetricType::Gauge);
  CHECK(text.text().find("ringtail_detailed_queue_copies") != std::string::npos);
  CHECK(MetricsText(Detail::kPerObject).wants("queue_coarse_metrics"));
}

QueueSample queue_of(const std::string& name, std::uint64_t ready) {
  auto record = std::make_shared<cluster::metadata::QueueRecord>();
  record->vhost = "/";
  record->name = name;
  QueueSample sample;
  sample.row.record = record;
  sample.row.stats.messages_ready = ready;
  return sample;
}

TEST_CASE("queues are summed up, or shown one by one") {
  const std::vector<QueueSample> queues = {queue_of("a", 2), queue_of("b", 5)};
  MetricsText sums(Detail::kAggregated);
  write_queues(sums, {}, queues);
  CHECK(sums.text().find("\nrabbitmq_queue_messages_ready 7\n") != std::string::npos);
  MetricsText single(Detail::kPerObject);
  write_queues(single, {}, queues);
  CHECK(single.text().find("\nrabbitmq_queue_messages_ready{vhost=\"/\",queue=\"a\"} 2\n"
                           "rabbitmq_queue_messages_ready{vhost=\"/\",queue=\"b\"} 5\n") !=
        std::string::npos);
}

TEST_CASE("messages that are delayed count for their exchange and no queue") {
  std::vector<QueueSample> queues = {queue_of("a", 2), queue_of("amq.delayed.later", 5)};
  auto record = std::make_shared<cluster::metadata::QueueRecord>(*queues[1].row.record);
  record->delays = true;
  queues[1].row.record = record;
  const auto text_of = [&](Detail detail) {
    MetricsText text(detail);
    write_queues(text, {}, queues);
    return text.text();
  };
  const std::string sums = text_of(Detail::kAggregated);
  CHECK(sums.find("\nrabbitmq_queue_messages_ready 2\n") != std::string::npos);
  CHECK(sums.find("\nringtail_exchange_messages_delayed 5\n") != std::string::npos);
  const std::string single = text_of(Detail::kPerObject);
  CHECK(single.find("\nringtail_exchange_messages_delayed{vhost=\"/\",exchange=\"later\"} 5\n") !=
        std::string::npos);
  CHECK(single.find("queue=\"amq.delayed.later\"") == std::string::npos);
}

TEST_CASE("mirrored queues that are not as they should be are counted") {
  std::vector<QueueSample> queues(5, queue_of("q", 0));
  const auto set = [&](std::size_t at, std::uint64_t in_sync, std::uint64_t minimum) {
    queues[at].copies = 3;
    queues[at].in_sync = in_sync;
    queues[at].wanted = 3;
    queues[at].minimum = minimum;
  };
  set(0, 3, 2);
  set(1, 2, 2);
  set(2, 1, 2);
  set(3, 1, 1);  // the last one is not mirrored
  MetricsText text(Detail::kAggregated);
  write_queues(text, {}, queues);
  const std::string got = text.text();
  for (const char* line :
       {"\nringtail_queues_mirrored 4\n", "\nringtail_queues_below_wanted 3\n",
        "\nringtail_queues_below_minimum 1\n", "\nringtail_queues_with_one_copy 2\n"}) {
    CAPTURE(line);
    CHECK(got.find(line) != std::string::npos);
  }
}

// --- the history of the overview ---

HistoryPoint point_at(std::uint64_t at_ms, std::uint64_t published, std::uint64_t ready) {
  HistoryPoint point;
  point.at_ms = at_ms;
  point.totals[0] = published;
  point.totals[kHistorySeries - 2] = ready;
  return point;
}

Json overview_of(const std::string& query, const std::vector<HistoryPoint>& past,
                 const HistoryPoint& now) {
  Request request;
  REQUIRE(read_target("/api/overview" + query, request));
  Json overview = Json::object();
  put_history(overview, request, now, past);
  return overview;
}

TEST_CASE("an overview's rates are those since the last sample that is old enough") {
  const std::vector<HistoryPoint> past = {point_at(100'000, 0, 0), point_at(105'000, 500, 10),
                                          point_at(110'000, 900, 10)};
  const Json overview = overview_of("", past, point_at(111'000, 1100, 4));
  CHECK(overview["message_stats"]["publish"] == 1100);
  CHECK(overview["message_stats"]["publish_details"]["rate"] == 100.0);
  CHECK(overview["queue_totals"]["messages"] == 4);
  CHECK(overview["queue_totals"]["messages_details"]["rate"] == -1.0);
  CHECK_FALSE(overview["queue_totals"]["messages_details"].contains("samples"));
}

TEST_CASE("a node that has just begun has rates, too") {
  const std::vector<HistoryPoint> past = {point_at(100'000, 900, 0)};
  const Json overview = overview_of("", past, point_at(101'000, 1000, 0));
  CHECK(overview["message_stats"]["publish_details"]["rate"] == 200.0);
}

TEST_CASE("samples are as far apart and go as far back as is asked for, newest first") {
  std::vector<HistoryPoint> past;
  for (std::uint64_t i = 0; i < 10; ++i) past.push_back(point_at(i * kHistoryStepMs, i * 10, i));
  const HistoryPoint now = point_at(47'000, 95, 9);
  const Json overview = overview_of("?lengths_age=20&lengths_incr=10", past, now);
  const Json& details = overview["queue_totals"]["messages_ready_details"];
  CHECK(details["samples"] == Json::parse(R"([{"sample": 8, "timestamp": 40000},
      {"sample": 6, "timestamp": 30000}])"));
  CHECK(details["avg"] == 7.0);
  CHECK(details["avg_rate"] == 0.2);
  CHECK_FALSE(overview["message_stats"]["publish_details"].contains("samples"));
}

}  // namespace
}  // namespace ringtail::broker::http::http_metrics_test
