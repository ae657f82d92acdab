// Metrics of queues, channels and connections.
#include <algorithm>
#include <iterator>
#include <span>

#include "broker/http/metrics/families.h"
#include "broker/http/views/connection_rows.h"
#include "broker/routing/queue_features.h"

namespace ringtail::broker::http {

using prometheus::MetricType;
using queue::MessageEvent;

namespace {

constexpr MetricType kCounter = MetricType::Counter;
constexpr MetricType kGauge = MetricType::Gauge;

template <typename Object>
struct Column {
  const char* groups;
  const char* name;
  const char* help;
  MetricType type;
  double (*value)(const Object&);
  // Of counters: with the objects that are gone, so that the sum never falls. Null: the sum.
  double (*total)(const Traffic&) = nullptr;
};

template <typename Object, typename LabelsOf>
void write_columns(MetricsText& text, const Traffic& traffic, const std::vector<Object>& objects,
                   std::span<const Column<Object>> columns, LabelsOf labels_of) {
  for (const Column<Object>& column : columns) {
    if (!text.wants(column.groups)) continue;
    text.begin_detailed(column.name, column.help, column.type);
    if (text.per_object()) {
      for (const Object& object : objects) text.add(column.value(object), labels_of(object));
      continue;
    }
    double sum = 0;
    if (column.total == nullptr) {
      for (const Object& object : objects) sum += column.value(object);
    } else {
      sum = column.total(traffic);
    }
    text.add(sum);
  }
}

// --- queues -------------------------------------------------------------------------------------

using Queue = const QueueSample*;

constexpr char kCoarse[] = "queue_coarse_metrics";
constexpr char kConsumers[] = "queue_consumer_count|queue_metrics";
constexpr char kQueue[] = "queue_metrics";
constexpr char kMirrors[] = "mirror_metrics";

double none(const Queue&) { return 0; }
template <std::uint64_t queue::QueueStats::*Figure>
double figure(const Queue& queue) {
  return static_cast<double>(queue->row.stats.*Figure);
}
template <std::uint64_t (*Figure)(const queue::QueueStats&)>
double derived(const Queue& queue) {
  return static_cast<double>(Figure(queue->row.stats));
}
template <std::uint64_t QueueSample::*Figure>
double copies(const Queue& queue) {
  return static_cast<double>(queue->*Figure);
}
double depth(const Queue& queue) {
  return static_cast<double>(queue->row.stats.messages_ready +
                             queue->row.stats.messages_unacknowledged);
}
double capacity(const Queue& queue) { return consumer_capacity(queue->row); }
constexpr auto ready = figure<&queue::QueueStats::messages_ready>;
constexpr auto unacked = figure<&queue::QueueStats::messages_unacknowledged>;
constexpr auto octets = figure<&queue::QueueStats::message_bytes_ready>;
constexpr auto unacked_octets = figure<&queue::QueueStats::message_bytes_unacknowledged>;

const std::vector<Column<Queue>> kQueueColumns = {
    {kCoarse, "rabbitmq_queue_messages_ready", "Messages that wait for a consumer", kGauge, ready},
    {kCoarse, "rabbitmq_queue_messages_unacked", "Messages delivered and not yet acknowledged",
     kGauge, unacked},
    {kCoarse, "rabbitmq_queue_messages", "Messages, ready or not acknowledged", kGauge, depth},
    {kCoarse, "rabbitmq_queue_process_reductions_total", "Always 0: there are no Erlang processes",
     kCounter, none},
    {kConsumers, "rabbitmq_queue_consumers", "Consumers", kGauge,
     [](const Queue& queue) { return static_cast<double>(queue->row.stats.consumers); }},
    {kQueue, "rabbitmq_queue_consumer_capacity", "1: consumers could take more messages", kGauge,
     capacity},
    {kQueue, "rabbitmq_queue_consumer_utilisation", "The same as rabbitmq_queue_consumer_capacity",
     kGauge, capacity},
    {kQueue, "rabbitmq_queue_process_memory_bytes", "Memory that the messages take, about", kGauge,
     derived<memory_of>},
    {kQueue, "rabbitmq_queue_messages_ram", "Messages in memory", kGauge,
     [](const Queue& queue) { return derived<ready_in_memory>(queue) + unacked(queue); }},
    {kQueue, "rabbitmq_queue_messages_ram_bytes", "Bytes of the messages in memory, about", kGauge,
     [](const Queue& queue) { return derived<bytes_in_memory>(queue) + unacked_octets(queue); }},
    {kQueue, "rabbitmq_queue_messages_ready_ram", "Ready messages in memory", kGauge,
     derived<ready_in_memory>},
    {kQueue, "rabbitmq_queue_messages_unacked_ram", "The same as rabbitmq_queue_messages_unacked",
     kGauge, unacked},
    {kQueue, "rabbitmq_queue_messages_persistent", "Persistent messages", kGauge,
     figure<&queue::QueueStats::messages_persistent>},
    {kQueue, "rabbitmq_queue_messages_persistent_bytes", "Bytes of persistent message bodies",
     kGauge, figure<&queue::QueueStats::message_bytes_persistent>},
    {kQueue, "rabbitmq_queue_messages_bytes", "Bytes of the messages' bodies", kGauge,
     [](const Queue& queue) { return octets(queue) + unacked_octets(queue); }},
    {kQueue, "rabbitmq_queue_messages_ready_bytes", "Bytes of the ready messages' bodies", kGauge,
     octets},
    {kQueue, "rabbitmq_queue_messages_unacked_bytes", "Bytes of unacknowledged message bodies",
     kGauge, unacked_octets},
    {kQueue, "rabbitmq_queue_messages_paged_out", "Ready messages paged out to disk", kGauge,
     figure<&queue::QueueStats::messages_paged_out>},
    {kQueue, "rabbitmq_queue_messages_paged_out_bytes", "Approximate bytes of paged-out bodies",
     kGauge, [](const Queue& queue) { return octets(queue) - derived<bytes_in_memory>(queue); }},
    {kQueue, "ringtail_queue_messages_dlx", "Dead letters that wait for their targets", kGauge,
     figure<&queue::QueueStats::messages_dlx>},
    {kQueue, "rabbitmq_queue_disk_reads_total", "Not counted apart: 0", kCounter, none},
    {kQueue, "rabbitmq_queue_disk_writes_total", "Not counted apart: 0", kCounter, none},
    {"channel_queue_exchange_metrics", "rabbitmq_queue_messages_published_total",
     "Messages published to queues, a copy for each", kCounter,
     [](const Queue& queue) {
       return static_cast<double>(queue->row.stats.counts[MessageEvent::kPublish]);
     },
     [](const Traffic& traffic) {
       double copies_routed = 0;
       for (const queue::QueueCounts& counts : traffic.of_queues) {
         copies_routed += static_cast<double>(counts[MessageEvent::kPublish]);
       }
       return copies_routed;
     }},
};

// Of queues whose next message has one, and never summed up.
const std::vector<Column<Queue>> kStampedColumns = {
    {kQueue, "rabbitmq_queue_head_message_timestamp",
     "The timestamp property of the next ready message", kGauge,
     figure<&queue::QueueStats::head_timestamp>},
};

template <auto Figure>
double feature_figure(const Queue& queue) {
  return static_cast<double>(queue->row.stats.features.*Figure);
}

bool uses_queue_features(const Queue& queue) {
  return queue->row.stats.features != queue::FeatureStats() ||
         features_in_force(*queue->row.record, runtime::kSupportedLevel) != queue::QueueFeatures();
}

// Of the queues for which uses_queue_features(). The totals start again with each master, and
// their sums fall when a queue leaves the node, so they are gauges.
const std::vector<Column<Queue>> kFeatureColumns = {
    {kQueue, "ringtail_queue_paused", "1: an operator has paused the queue", kGauge,
     [](const Queue& queue) { return queue->row.record->paused ? 1.0 : 0.0; }},
    {kQueue, "ringtail_queue_messages_delayed", "Ready messages that wait for a retry", kGauge,
     feature_figure<&queue::FeatureStats::retries_waiting>},
    {kQueue, "ringtail_queue_retry_limit_reached",
     "1: a consumer is idle because no further message may wait for a retry", kGauge,
     feature_figure<&queue::FeatureStats::retry_limit_reached>},
    {kQueue, "ringtail_queue_groups_active", "Groups with an unacknowledged or requeued message",
     kGauge, feature_figure<&queue::FeatureStats::groups_active>},
    {kQueue, "ringtail_queue_groups_blocked", "Active groups with further messages waiting", kGauge,
     feature_figure<&queue::FeatureStats::groups_blocked>},
    {kQueue, "ringtail_queue_messages_blocked",
     "Ready messages that wait behind an earlier one of their group", kGauge,
     feature_figure<&queue::FeatureStats::messages_blocked>},
    {kQueue, "ringtail_queue_look_ahead_exhausted",
     "1: a consumer is idle because the look-ahead past blocked groups is used up", kGauge,
     feature_figure<&queue::FeatureStats::look_ahead_exhausted>},
    {kQueue, "ringtail_queue_deduplication_keys", "Deduplication keys that are remembered", kGauge,
     feature_figure<&queue::FeatureStats::deduplication_keys>},
    {kQueue, "ringtail_queue_duplicates_dropped", "Duplicates that the current master has dropped",
     kGauge, feature_figure<&queue::FeatureStats::duplicates>},
    {kQueue, "ringtail_queue_deduplication_keys_evicted",
     "Keys that the current master has evicted from a full window", kGauge,
     feature_figure<&queue::FeatureStats::keys_evicted>},
    {kQueue, "ringtail_queue_deduplication_keys_refused",
     "Publishes that the current master has rejected at the limit of keys", kGauge,
     feature_figure<&queue::FeatureStats::keys_refused>},
};

// Of mirrored queues.
const std::vector<Column<Queue>> kMirrorColumns = {
    {kMirrors, "ringtail_queue_copies", "Online replicas of the queue", kGauge,
     copies<&QueueSample::copies>},
    {kMirrors, "ringtail_queue_copies_in_sync", "In-sync replicas of the queue", kGauge,
     copies<&QueueSample::in_sync>},
    {kMirrors, "ringtail_queue_copies_wanted", "Replicas that the queue should have", kGauge,
     copies<&QueueSample::wanted>},
    {kMirrors, "ringtail_queue_copies_minimum", "In-sync replicas required to accept publishes",
     kGauge, copies<&QueueSample::minimum>},
    {kMirrors, "ringtail_queue_messages_under_way",
     "Published messages not yet on all in-sync replicas", kGauge,
     figure<&queue::QueueStats::messages_under_way>},
    {kMirrors, "ringtail_queue_sync_messages",
     "Messages on the slowest mirror during a synchronisation", kGauge,
     figure<&queue::QueueStats::messages_synced>},
    {kMirrors, "ringtail_queue_epoch", "How many masters the queue has had", kGauge,
     [](const Queue& queue) { return static_cast<double>(queue->row.record->epoch()); }},
};

// Of queues that delay, which do not count among the others.
const std::vector<Column<Queue>> kDelayedColumns = {
    {"delayed_message_metrics", "ringtail_exchange_messages_delayed",
     "Messages of an x-delayed-message exchange that wait until they are due", kGauge, ready},
};

Labels labels_of_exchange(const Queue& queue) {
  return {{"vhost", queue->row.record->vhost},
          {"exchange", std::string(queue->row.record->delayed_exchange())}};
}

Labels labels_of_queue(const Queue& queue) {
  return {{"vhost", queue->row.record->vhost}, {"queue", queue->row.record->name}};
}

// How many mirrored queues are not as they should be: one number each, also for who does not look
// at single queues.
void write_mirror_totals(MetricsText& text, const std::vector<Queue>& mirrored) {
  if (!text.wants(kMirrors)) return;
  const auto write = [&](const char* name, const char* help, bool (*counts)(const QueueSample&)) {
    text.begin_detailed(name, help, kGauge);
    text.add(static_cast<double>(std::count_if(
        mirrored.begin(), mirrored.end(), [counts](const Queue& one) { return counts(*one); })));
  };
  write("ringtail_queues_mirrored", "Mirrored queues with their master on this node",
        [](const QueueSample&) { return true; });
  write("ringtail_queues_below_wanted", "Queues with fewer in-sync replicas than wanted",
        [](const QueueSample& one) { return one.in_sync < one.wanted; });
  write("ringtail_queues_below_minimum", "Queues that reject publishes for lack of replicas",
        [](const QueueSample& one) { return one.in_sync < one.minimum; });
  write("ringtail_queues_with_one_copy", "Queues whose only in-sync replica is on this node",
        [](const QueueSample& one) { return one.in_sync < 2; });
}

// --- channels -----------------------------------------------------------------------------------

struct ChannelSample {
  const ConnectionSample* connection;
  const ChannelFigures* figures;
};

template <auto ChannelFigures::*Figure>
double channel_figure(const ChannelSample& channel) {
  return static_cast<double>(channel.figures->*Figure);
}
template <MessageEvent Event>
double channel_count(const ChannelSample& channel) {
  return static_cast<double>(channel.figures->counts[Event]);
}
template <MessageEvent Event>
double count_of_all(const Traffic& traffic) {
  return static_cast<double>(traffic.messages()[Event]);
}
template <MessageEvent Event>
constexpr Column<ChannelSample> counted(const char* groups, const char* name, const char* help) {
  return {groups, name, help, kCounter, channel_count<Event>, count_of_all<Event>};
}

constexpr char kChannel[] = "channel_metrics";
constexpr char kChannelExchange[] = "channel_exchange_metrics";
constexpr char kChannelQueue[] = "channel_queue_metrics";

const std::vector<Column<ChannelSample>> kChannelColumns = {
    {kChannel, "rabbitmq_channel_consumers", "Consumers on a channel", kGauge,
     channel_figure<&ChannelFigures::consumer_count>},
    {kChannel, "rabbitmq_channel_messages_unacked", "Deliveries that its client has not settled",
     kGauge, channel_figure<&ChannelFigures::messages_unacknowledged>},
    {kChannel, "rabbitmq_channel_messages_unconfirmed", "Publishes that are not confirmed yet",
     kGauge, channel_figure<&ChannelFigures::messages_unconfirmed>},
    {kChannel, "rabbitmq_channel_messages_uncommitted", "Publishes of an open transaction", kGauge,
     channel_figure<&ChannelFigures::messages_uncommitted>},
    {kChannel, "rabbitmq_channel_acks_uncommitted", "Acknowledgements of an open transaction",
     kGauge, channel_figure<&ChannelFigures::acks_uncommitted>},
    {kChannel, "rabbitmq_consumer_prefetch", "Prefetch limit of new consumers", kGauge,
     channel_figure<&ChannelFigures::prefetch_count>},
    {kChannel, "rabbitmq_channel_prefetch", "Prefetch limit of the channel", kGauge,
     channel_figure<&ChannelFigures::global_prefetch_count>},
    {kChannel, "rabbitmq_channel_process_reductions_total",
     "Always 0: there are no Erlang processes", kCounter, [](const ChannelSample&) { return 0.0; }},
    counted<MessageEvent::kPublish>(kChannelExchange, "rabbitmq_channel_messages_published_total",
                                    "Messages published"),
    counted<MessageEvent::kConfirm>(kChannelExchange, "rabbitmq_channel_messages_confirmed_total",
                                    "Publishes confirmed"),
    counted<MessageEvent::kReturnUnroutable>(
        kChannelExchange, "rabbitmq_channel_messages_unroutable_returned_total",
        "Mandatory messages that no queue was bound for, returned"),
    counted<MessageEvent::kDropUnroutable>(kChannelExchange,
                                           "rabbitmq_channel_messages_unroutable_dropped_total",
                                           "Other messages that no queue was bound for"),
    counted<MessageEvent::kGet>(kChannelQueue, "rabbitmq_channel_get_ack_total",
                                "Messages fetched with manual ack"),
    counted<MessageEvent::kGetNoAck>(kChannelQueue, "rabbitmq_channel_get_total",
                                     "Messages fetched with auto-ack"),
    counted<MessageEvent::kDeliver>(kChannelQueue, "rabbitmq_channel_messages_delivered_ack_total",
                                    "Messages delivered, to be acknowledged"),
    counted<MessageEvent::kDeliverNoAck>(kChannelQueue, "rabbitmq_channel_messages_delivered_total",
                                         "Messages delivered, without acknowledgement"),
    counted<MessageEvent::kRedeliver>(kChannelQueue, "rabbitmq_channel_messages_redelivered_total",
                                      "Messages redelivered"),
    counted<MessageEvent::kAck>(kChannelQueue, "rabbitmq_channel_messages_acked_total",
                                "Messages acknowledged"),
    counted<MessageEvent::kGetEmpty>(kChannelQueue, "rabbitmq_channel_get_empty_total",
                                     "Gets that found no message"),
};

// --- connections --------------------------------------------------------------------------------

template <auto ConnectionFigures::*Figure>
double connection_figure(const ConnectionSample& connection) {
  return static_cast<double>(connection.figures.*Figure);
}
template <std::uint64_t Traffic::*Total>
double of_all(const Traffic& traffic) {
  return static_cast<double>(traffic.*Total);
}

constexpr char kOctets[] = "connection_coarse_metrics";
constexpr char kConnection[] = "connection_metrics";

const std::vector<Column<ConnectionSample>> kConnectionColumns = {
    {kOctets, "rabbitmq_connection_incoming_bytes_total", "Bytes received", kCounter,
     connection_figure<&ConnectionFigures::recv_octets>, of_all<&Traffic::octets_received>},
    {kOctets, "rabbitmq_connection_outgoing_bytes_total", "Bytes sent", kCounter,
     connection_figure<&ConnectionFigures::send_octets>, of_all<&Traffic::octets_sent>},
    {kOctets, "rabbitmq_connection_process_reductions_total",
     "Always 0: there are no Erlang processes", kCounter,
     [](const ConnectionSample&) { return 0.0; }},
    {kConnection, "rabbitmq_connection_incoming_packets_total", "Reads from sockets", kCounter,
     connection_figure<&ConnectionFigures::recv_count>, of_all<&Traffic::reads>},
    {kConnection, "rabbitmq_connection_outgoing_packets_total", "Writes to sockets", kCounter,
     connection_figure<&ConnectionFigures::send_count>, of_all<&Traffic::writes>},
    {kConnection, "rabbitmq_connection_pending_packets", "Bytes that wait to be sent", kGauge,
     connection_figure<&ConnectionFigures::send_pending>},
    {kConnection, "rabbitmq_connection_channels", "Channels on a connection", kGauge,
     connection_figure<&ConnectionFigures::channels>},
};

}  // namespace

void write_queues(MetricsText& text, const Traffic& traffic,
                  const std::vector<QueueSample>& queues) {
  std::vector<Queue> used;  // by clients
  std::vector<Queue> delaying;
  std::vector<Queue> mirrored;
  for (const QueueSample& queue : queues) {
    (queue.row.record->delays ? delaying : used).push_back(&queue);
    if (queue.copies > 0) mirrored.push_back(&queue);
  }
  write_columns<Queue>(text, traffic, used, kQueueColumns, labels_of_queue);
  std::vector<Queue> with_features;
  std::ranges::copy_if(used, std::back_inserter(with_features), uses_queue_features);
  write_columns<Queue>(text, traffic, with_features, kFeatureColumns, labels_of_queue);
  if (text.per_object()) {
    std::erase_if(used, [](const Queue& queue) { return queue->row.stats.head_timestamp == 0; });
    write_columns<Queue>(text, traffic, used, kStampedColumns, labels_of_queue);
  }
  write_columns<Queue>(text, traffic, delaying, kDelayedColumns, labels_of_exchange);
  write_columns<Queue>(text, traffic, mirrored, kMirrorColumns, labels_of_queue);
  write_mirror_totals(text, mirrored);
}

void write_connections(MetricsText& text, const Traffic& traffic,
                       const std::vector<ConnectionSample>& connections) {
  std::vector<ChannelSample> channels;
  for (const ConnectionSample& connection : connections) {
    for (const ChannelFigures& channel : connection.channels) {
      channels.push_back({&connection, &channel});
    }
  }
  write_columns<ChannelSample>(
      text, traffic, channels, kChannelColumns, [](const ChannelSample& channel) -> Labels {
        const std::string number = " (" + std::to_string(channel.figures->number) + ")";
        return {{"channel", channel.connection->name + number},
                {"vhost", channel.connection->vhost}};
      });
  write_columns<ConnectionSample>(text, traffic, connections, kConnectionColumns,
                                  [](const ConnectionSample& connection) -> Labels {
                                    return {{"connection", connection.name}};
                                  });
}

}  // namespace ringtail::broker::http
