#include "broker/http/traffic_history.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <system_error>

#include "broker/broker_shard.h"
#include "broker/http/cluster_listing.h"
#include "broker/http/queue_rows.h"
#include "broker/http/shapes.h"
#include "broker/runtime/parse_number.h"
#include "broker/runtime/rates.h"

namespace ringtail::broker::http {

namespace {

constexpr std::size_t kChurnAt = queue::kChannelEvents;
constexpr std::size_t kReadyAt = kChurnAt + 7;

struct Shown {
  const char* section;
  const char* name;
  std::vector<std::size_t> series;  // added up
};

// In the order of queue::MessageEvent and of read_point().
const std::vector<Shown>& shown() {
  static const std::vector<Shown> kShown = {
      {"message_stats", "publish", {0}},
      {"message_stats", "deliver", {1}},
      {"message_stats", "deliver_no_ack", {2}},
      {"message_stats", "get", {3}},
      {"message_stats", "get_no_ack", {4}},
      {"message_stats", "deliver_get", {1, 2, 3, 4}},
      {"message_stats", "get_empty", {5}},
      {"message_stats", "redeliver", {6}},
      {"message_stats", "ack", {7}},
      {"message_stats", "confirm", {8}},
      {"message_stats", "return_unroutable", {9}},
      {"message_stats", "drop_unroutable", {10}},
      {"churn_rates", "connection_created", {kChurnAt}},
      {"churn_rates", "connection_closed", {kChurnAt + 1}},
      {"churn_rates", "channel_created", {kChurnAt + 2}},
      {"churn_rates", "channel_closed", {kChurnAt + 3}},
      {"churn_rates", "queue_declared", {kChurnAt + 4}},
      {"churn_rates", "queue_created", {kChurnAt + 5}},
      {"churn_rates", "queue_deleted", {kChurnAt + 6}},
      {"queue_totals", "messages", {kReadyAt, kReadyAt + 1}},
      {"queue_totals", "messages_ready", {kReadyAt}},
      {"queue_totals", "messages_unacknowledged", {kReadyAt + 1}},
  };
  return kShown;
}

std::uint64_t wall_ms() {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                        std::chrono::system_clock::now().time_since_epoch())
                                        .count());
}

std::uint64_t value_at(const HistoryPoint& point, const Shown& what) {
  std::uint64_t sum = 0;
  for (const std::size_t series : what.series) sum += point.totals[series];
  return sum;
}

double per_second(const HistoryPoint& from, const HistoryPoint& to, const Shown& what) {
  if (to.at_ms <= from.at_ms) return 0;
  const auto change = static_cast<std::int64_t>(value_at(to, what) - value_at(from, what));
  return static_cast<double>(change) * 1000 / static_cast<double>(to.at_ms - from.at_ms);
}

// The newest that is old enough to tell a rate. Where there is none the node has just begun.
HistoryPoint rate_base(const HistoryPoint& now, const std::vector<HistoryPoint>& past) {
  for (auto point = past.rbegin(); point != past.rend(); ++point) {
    if (point->at_ms + runtime::kRateStepMs <= now.at_ms) return *point;
  }
  HistoryPoint begin;
  begin.at_ms = now.at_ms - std::min(now.at_ms, kHistoryStepMs);
  return begin;
}

// Newest first, as far back and as far apart as the request has it; none: it does not ask.
std::vector<const HistoryPoint*> asked_points(const Request& request, const std::string& kind,
                                              const std::vector<HistoryPoint>& past) {
  std::vector<const HistoryPoint*> points;
  std::uint64_t age_s = 0;
  std::uint64_t step_s = 0;
  if (!runtime::parse_number(request.parameter(kind + "_age"), age_s) ||
      !runtime::parse_number(request.parameter(kind + "_incr"), step_s)) {
    return points;
  }
  // At the same times on every node, whenever it is asked.
  const auto step = std::max<std::uint64_t>(1, step_s * 1000 / kHistoryStepMs);
  for (auto point = past.rbegin(); point != past.rend(); ++point) {
    if (point->at_ms + age_s * 1000 < past.back().at_ms) break;
    if (point->at_ms / kHistoryStepMs % step == 0) points.push_back(&*point);
  }
  return points;
}

void put_samples(Json& details, const std::vector<const HistoryPoint*>& points, const Shown& what) {
  if (points.empty()) return;
  Json samples = Json::array();
  double sum = 0;
  for (const HistoryPoint* point : points) {
    const std::uint64_t value = value_at(*point, what);
    sum += static_cast<double>(value);
    samples.push_back({{"sample", value}, {"timestamp", point->at_ms}});
  }
  details["samples"] = std::move(samples);
  details["avg"] = sum / static_cast<double>(points.size());
  details["avg_rate"] = per_second(*points.back(), *points.front(), what);
}

}  // namespace

HistoryPoint read_point(Call& call, const QueueTotals& in_queues) {
  HistoryPoint point;
  Traffic traffic;
  call.on_every_shard([&](BrokerShard& shard) { traffic.add(shard.traffic()); });
  const queue::ChannelCounts messages = traffic.messages();
  std::copy(messages.all.begin(), messages.all.end(), point.totals.begin());
  std::size_t at = kChurnAt;
  for (const std::uint64_t total :
       {traffic.connections_opened, traffic.connections_closed, traffic.channels_opened,
        traffic.channels_closed, traffic.queues_declared, traffic.queues_created,
        traffic.queues_deleted}) {
    point.totals[at++] = total;
  }
  point.totals[kReadyAt] = in_queues.ready;
  point.totals[kReadyAt + 1] = in_queues.unacknowledged;
  if (!call.failed()) point.at_ms = wall_ms();
  return point;
}

void put_history(Json& overview, const Request& request, const HistoryPoint& now,
                 const std::vector<HistoryPoint>& past) {
  const HistoryPoint base = rate_base(now, past);
  const auto rates = asked_points(request, "msg_rates", past);
  const auto lengths = asked_points(request, "lengths", past);
  for (const Shown& what : shown()) {
    Json& section = overview[what.section];
    put_count(section, what.name, value_at(now, what), per_second(base, now, what));
    const bool is_length = what.series.front() >= kReadyAt;
    put_samples(section[std::string(what.name) + "_details"], is_length ? lengths : rates, what);
  }
}

void add_samples(Json& section, const Json& more) {
  for (auto& [name, details] : section.items()) {
    if (!details.is_object() || !details.contains("samples") || !more.contains(name)) continue;
    const Json others = more[name].value("samples", Json::array());
    auto other = others.begin();  // newest first, too
    for (Json& sample : details["samples"]) {
      while (other != others.end() && (*other)["timestamp"] > sample["timestamp"]) ++other;
      if (other == others.end()) break;
      if ((*other)["timestamp"] == sample["timestamp"]) {
        add_numbers(sample["sample"], (*other)["sample"]);
      }
    }
  }
}

TrafficHistory::TrafficHistory(Gateway& gateway, const runtime::Config& config)
    : gateway_(gateway) {
  facts_.config = &config;
}

TrafficHistory::~TrafficHistory() { stop(); }

runtime::Status TrafficHistory::start() {
  // Signals belong to the main thread.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  runtime::Status status;
  try {
    thread_ = std::thread([this] { work(); });
  } catch (const std::system_error& error) {
    status = {runtime::Code::kUnavailable,
              std::string("cannot start the thread of the history: ") + error.what()};
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return status;
}

void TrafficHistory::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  stopped_.notify_all();
  if (thread_.joinable()) thread_.join();
}

std::vector<HistoryPoint> TrafficHistory::points() const {
  const std::lock_guard lock(mutex_);
  return {points_.begin(), points_.end()};
}

// At the same times on every node.
void TrafficHistory::work() {
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    const std::uint64_t now = wall_ms();
    const std::uint64_t due = now - now % kHistoryStepMs + kHistoryStepMs;
    if (stopped_.wait_for(lock, std::chrono::milliseconds(due - now), [this] { return stopping_; }))
      return;
    lock.unlock();
    const Request nobody;
    Call call(nobody, gateway_, facts_);
    QueueTotals in_queues;
    for_each_queue(call,
                   [&](const auto&, const queue::QueueStats& stats) { in_queues.add(stats); });
    HistoryPoint point = read_point(call, in_queues);
    lock.lock();
    if (point.at_ms == 0) continue;
    point.at_ms = due;
    points_.push_back(point);
    if (points_.size() > kHistoryPoints) points_.pop_front();
  }
}

}  // namespace ringtail::broker::http
