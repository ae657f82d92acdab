#include "broker/http/history/traffic_history.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <system_error>
#include <utility>

#include "broker/http/transport/pace.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/machine_facts.h"
#include "broker/http/views/queue_rows.h"
#include "broker/http/views/shapes.h"
#include "broker/queue_client/traffic.h"
#include "broker/runtime/memory_gauge.h"
#include "broker/runtime/rates.h"
#include "broker/runtime/text/parse_number.h"
#include "broker/session/connection/connection_set.h"
#include "broker/shard/broker_shard.h"
#include "queue/store/store_shard.h"

namespace ringtail::broker::http {

namespace {

constexpr std::size_t kChurnAt = queue::kChannelEvents;
constexpr std::size_t kJournalAt = kChurnAt + 7;
constexpr std::size_t kReadyAt = kJournalAt + 2;

constexpr std::uint64_t kHistoryTickMs = 1000;
// A node's sample may be late for the question of its round, so it is in the next answers too.
constexpr std::size_t kSharedOwnSamples = 3;
// How often a node asks for all totals, to fill its gaps. Otherwise it asks only for new ones.
constexpr std::uint64_t kAllTotalsEveryMs = 60'000;

struct ShownGauge {
  const char* name;
  std::uint64_t NodeGauges::*value;
};
constexpr std::array<ShownGauge, 5> kShownGauges = {{{"mem_used", &NodeGauges::resident_bytes},
                                                     {"mem_counted", &NodeGauges::counted_bytes},
                                                     {"disk_free", &NodeGauges::disk_free_bytes},
                                                     {"fd_used", &NodeGauges::descriptors},
                                                     {"sockets_used", &NodeGauges::connections}}};

struct Shown {
  const char* section;  // of the overview; null: it is shown of nodes alone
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
      {nullptr, "io_write_count", {kJournalAt}},
      {nullptr, "io_sync_count", {kJournalAt}},
      {nullptr, "io_write_bytes", {kJournalAt + 1}},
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

std::uint64_t value_at(const HistoryPoint& point, const ShownGauge& gauge) {
  return point.gauges.*gauge.value;
}

// `What` is Shown or ShownGauge.
template <typename What>
double per_second(const HistoryPoint& from, const HistoryPoint& to, const What& what) {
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

// Newest first, as far back and as far apart as the request has it; none: it does not ask. Ages
// count from the newest point, or from `until_ms` if that is later.
std::vector<const HistoryPoint*> asked_points(const Request& request, const std::string& kind,
                                              const std::vector<HistoryPoint>& past,
                                              std::uint64_t until_ms = 0) {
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
    if (point->at_ms + age_s * 1000 < std::max(past.back().at_ms, until_ms)) break;
    if (point->at_ms / kHistoryStepMs % step == 0) points.push_back(&*point);
  }
  return points;
}

// `with_nodes`: the samples are parts of a sum over the cluster.
template <typename What>
void put_samples(Json& details, const std::vector<const HistoryPoint*>& points, const What& what,
                 bool with_nodes = false) {
  if (points.empty()) return;
  Json samples = Json::array();
  double sum = 0;
  for (const HistoryPoint* point : points) {
    const std::uint64_t value = value_at(*point, what);
    sum += static_cast<double>(value);
    samples.push_back({{"sample", value}, {"timestamp", point->at_ms}});
    if (with_nodes && point->nodes > 1) samples.back()["nodes"] = point->nodes;
  }
  details["samples"] = std::move(samples);
  details["avg"] = sum / static_cast<double>(points.size());
  details["avg_rate"] = per_second(*points.back(), *points.front(), what);
}

HistoryPoint point_of_queue(const QueuePoint& sample) {
  HistoryPoint point{.at_ms = sample.at_ms};
  std::copy(sample.counts.all.begin(), sample.counts.all.end(), point.totals.begin());
  point.totals[kReadyAt] = sample.ready;
  point.totals[kReadyAt + 1] = sample.unacknowledged;
  return point;
}

double present_rate(const queue::QueueStats& stats, const Shown& what) {
  double rate = 0;
  for (const std::size_t series : what.series) {
    rate += stats.rates[series < kReadyAt ? series : series - kReadyAt + queue::kQueueEvents];
  }
  return rate;
}

// `past` is not empty. One sample tells no rate: the present one stands in for it.
Json samples_of_queue(const Request& request, const queue::QueueStats& now,
                      const std::vector<HistoryPoint>& past) {
  Json json = Json::object();
  for (const Shown& what : shown()) {
    const bool is_length = what.series.front() >= kReadyAt;
    if (!is_length && what.series.front() >= queue::kQueueEvents) continue;
    const std::string kind = is_length ? "lengths" : "msg_rates";
    if (!request.query.contains(kind + "_age")) continue;
    auto asked = asked_points(request, kind, past);
    if (asked.empty()) asked.push_back(&past.back());
    Json& details = (is_length ? json : json["message_stats"])[std::string(what.name) + "_details"];
    put_samples(details, asked, what);
    if (asked.size() == 1) details["avg_rate"] = present_rate(now, what);
  }
  return json;
}

void keep_point(std::deque<HistoryPoint>& points, const HistoryPoint& point) {
  std::erase_if(points, [&](const HistoryPoint& old) {
    return old.at_ms >= point.at_ms || !is_sample_retained(old.at_ms, point.at_ms);
  });
  points.push_back(point);
}

std::uint32_t running_node_count(const ClusterNodes& nodes) {
  return static_cast<std::uint32_t>(
      std::count_if(nodes.all().begin(), nodes.all().end(),
                    [](const ClusterNode& node) { return node.running; }));
}

NodeGauges read_gauges(Call& call) {
  const MachineFacts machine = machine_facts(call.config().data_dir);
  NodeGauges gauges;
  gauges.resident_bytes = machine.memory;
  gauges.counted_bytes =
      static_cast<std::uint64_t>(std::max<std::int64_t>(runtime::MemoryGauge::total(), 0));
  gauges.disk_free_bytes = machine.disk_free;
  gauges.descriptors = machine.files_used;
  call.on_every_shard(
      [&](BrokerShard& shard) { gauges.connections += shard.connections().size(); });
  return gauges;
}

}  // namespace

HistoryPoint read_point(Call& call, const QueueTotals& in_queues) {
  HistoryPoint point;
  Traffic traffic;
  call.on_every_shard([&](BrokerShard& shard) {
    for (const Traffic& of_protocol : shard.traffic()) traffic.add(of_protocol);
    const auto journal = shard.stores().journal().statistics();
    point.totals[kJournalAt] += journal.batches;
    point.totals[kJournalAt + 1] += journal.octets;
  });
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
    if (what.section == nullptr) continue;
    Json& section = overview[what.section];
    put_count(section, what.name, value_at(now, what), per_second(base, now, what));
    const bool is_length = what.series.front() >= kReadyAt;
    put_samples(section[std::string(what.name) + "_details"], is_length ? lengths : rates, what,
                true);
  }
}

Json saved_cluster_samples(Call& call) {
  Json overview = Json::object();
  if (call.facts().history == nullptr) return overview;
  const SharedSamples saved = call.facts().history->shared_samples(0);
  const std::uint64_t until_ms = saved.node.empty() ? 0 : saved.node.back().at_ms;
  const auto rates = asked_points(call.request(), "msg_rates", saved.cluster, until_ms);
  const auto lengths = asked_points(call.request(), "lengths", saved.cluster, until_ms);
  for (const Shown& what : shown()) {
    if (what.section == nullptr) continue;
    put_samples(overview[what.section][std::string(what.name) + "_details"],
                what.series.front() >= kReadyAt ? lengths : rates, what);
  }
  return overview;
}

void put_node_history(Json& node, Call& call) {
  const TrafficHistory* const history = call.facts().history;
  const auto past = history == nullptr ? std::vector<HistoryPoint>() : history->points();
  const HistoryPoint now = read_point(call, {});
  const HistoryPoint base = rate_base(now, past);
  const auto asked = asked_points(call.request(), "node_stats", past);
  for (const Shown& what : shown()) {
    if (what.series.front() < kChurnAt || what.series.front() >= kReadyAt) continue;
    put_count(node, what.name, value_at(now, what), per_second(base, now, what));
    put_samples(node[std::string(what.name) + "_details"], asked, what);
  }
  if (asked.empty()) return;
  for (const ShownGauge& gauge : kShownGauges) {
    put_samples(node[std::string(gauge.name) + "_details"], asked, gauge);
  }
}

// By qid, each as text: as objects those of a long list would take many times the memory.
Json queue_samples_here(Call& call, std::span<const QueueRow> queues) {
  const auto& query = call.request().query;
  const bool asks = query.contains("lengths_age") || query.contains("msg_rates_age");
  if (!asks || call.facts().history == nullptr) return {};
  const runtime::NodeId own = ClusterNodes(call).own().id;
  std::deque<QueueRow> here;
  std::vector<QueueRow*> wanted;
  for (const QueueRow& row : queues) {
    if (row.record->home == own) wanted.push_back(&here.emplace_back(QueueRow{row.record}));
  }
  read_figures(call, wanted);
  Json samples = Json::object();
  for (const QueueRow& row : here) {
    if (!row.known) continue;
    samples[std::to_string(row.record->qid.value)] =
        json_text(samples_of_queue(call.request(), row.stats, call.facts().history->watch(row)));
  }
  return samples;
}

void put_queue_samples(Json& row, const cluster::metadata::QueueRecord& queue,
                       const Json& samples) {
  const auto text = samples.find(std::to_string(queue.qid.value));
  if (text == samples.end() || !text->is_string()) return;
  const auto details = parse_json(text->get_ref<const std::string&>());
  if (details.ok()) row.merge_patch(details.value());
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

SharedSamples TrafficHistory::shared_samples(std::uint64_t after_ms) const {
  const std::lock_guard lock(mutex_);
  const auto own = static_cast<std::ptrdiff_t>(std::min(points_.size(), kSharedOwnSamples));
  return {{points_.end() - own, points_.end()}, cluster_.totals_after(after_ms)};
}

void TrafficHistory::work() {
  give_way_to_shards();
  sampled_round_ms_ = wall_ms() / kHistoryStepMs * kHistoryStepMs;
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    const std::uint64_t now = wall_ms();
    const std::uint64_t due = now - now % kHistoryTickMs + kHistoryTickMs;
    if (stopped_.wait_for(lock, std::chrono::milliseconds(due - now), [this] { return stopping_; }))
      return;
    lock.unlock();
    tick(due);
    lock.lock();
  }
}

// Every node takes its samples at the same times, and asks for the others' one tick later.
void TrafficHistory::tick(std::uint64_t now_ms) {
  const Request nobody;
  Call call(nobody, gateway_, facts_);
  const ClusterNodes nodes(call);
  if (call.failed()) return;
  outages_.observe(nodes.all(), wall_ms());
  const auto answers = exchange_.take_answers();
  {
    const std::lock_guard lock(mutex_);
    cluster_.advance(now_ms);
    for (const auto& [node, samples] : answers) {
      for (const HistoryPoint& sample : samples.node) cluster_.add_sample(node, sample);
      for (const HistoryPoint& total : samples.cluster) cluster_.add_total(total);
    }
  }
  const std::uint64_t round_ms = now_ms - now_ms % kHistoryStepMs;
  if (std::exchange(sampled_round_ms_, round_ms) != round_ms) {
    take_points(call, nodes, round_ms);
  } else if (std::exchange(asked_round_ms_, round_ms) != round_ms) {
    ask_for_samples(call, nodes);
  }
}

void TrafficHistory::ask_for_samples(Call& call, const ClusterNodes& nodes) {
  const std::uint32_t running = running_node_count(nodes);
  const bool nodes_changed = std::exchange(asked_nodes_, running) != running;
  std::uint64_t after_ms = 0;
  if (!nodes_changed && asked_round_ms_ % kAllTotalsEveryMs != 0) {
    const std::lock_guard lock(mutex_);
    after_ms = cluster_.newest_ms();
  }
  exchange_.ask(call, after_ms);
}

void TrafficHistory::take_points(Call& call, const ClusterNodes& nodes, std::uint64_t at_ms) {
  QueueTotals in_queues;
  for_each_queue_row(call, [&](const QueueRow& row) {
    if (!row.record->internal()) in_queues.add(row.stats);
    const std::lock_guard lock(mutex_);
    queues_.record(row.record->qid, at_ms, row.stats);
  });
  const NodeGauges gauges = read_gauges(call);
  HistoryPoint point = read_point(call, in_queues);
  if (point.at_ms == 0) return;
  point.at_ms = at_ms;
  point.nodes = running_node_count(nodes);
  point.gauges = gauges;
  const std::lock_guard lock(mutex_);
  keep_point(points_, point);
  cluster_.add_sample(nodes.own().id, point);
  queues_.end_round(at_ms);
}

std::vector<HistoryPoint> TrafficHistory::watch(const QueueRow& queue) {
  const std::uint64_t now = wall_ms();
  std::vector<HistoryPoint> points;
  const std::lock_guard lock(mutex_);
  for (const QueuePoint& sample :
       queues_.watch(queue.record->qid, now - now % kHistoryStepMs, queue.stats)) {
    points.push_back(point_of_queue(sample));
  }
  return points;
}

void TrafficHistory::reset() {
  const std::lock_guard lock(mutex_);
  queues_.clear();
  cluster_.clear();
  // Rates are told by the last two.
  while (points_.size() > 2) points_.pop_front();
}

}  // namespace ringtail::broker::http
