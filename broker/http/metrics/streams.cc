// Metrics of the streams whose masters are on this node.
#include <algorithm>
#include <array>

#include "broker/http/metrics/families.h"

namespace ringtail::broker::http {

namespace {

struct StreamGauge {
  const char* groups;
  const char* name;
  const char* help;
  std::uint64_t (*value)(const QueueSample&);
  bool is_maximum = false;  // over all streams, instead of their sum
};

template <std::uint64_t queue::StreamStatus::*Figure>
std::uint64_t stream_figure(const QueueSample& sample) {
  return (*sample.row.stream).*Figure;
}

constexpr std::array kStreamGauges = {
    StreamGauge{"queue_metrics", "rabbitmq_stream_segments", "Segment files of streams",
                stream_figure<&queue::StreamStatus::segments>},
    StreamGauge{"stream_consumer_metrics", "rabbitmq_stream_consumer_max_offset_lag",
                "Messages that the slowest consumer of any protocol has yet to receive",
                stream_figure<&queue::StreamStatus::max_consumer_lag>, true},
    StreamGauge{"queue_coarse_metrics", "ringtail_stream_messages",
                "Messages in streams; rabbitmq_queue_messages_ready includes them, so subtract "
                "them in an alert on backlogs",
                [](const QueueSample& sample) { return sample.row.stats.messages_ready; }},
    StreamGauge{"queue_metrics", "ringtail_stream_disk_bytes", "Bytes of streams on each replica",
                stream_figure<&queue::StreamStatus::bytes>},
    StreamGauge{"queue_metrics", "ringtail_stream_evicted_names",
                "Publisher names and stored offsets that the current master has dropped for room; "
                "such a publisher loses its deduplication, and such a consumer its place",
                stream_figure<&queue::StreamStatus::evicted_names>},
};

}  // namespace

void write_streams(MetricsText& text, const std::vector<QueueSample>& queues) {
  for (const StreamGauge& gauge : kStreamGauges) {
    if (!text.wants(gauge.groups)) continue;
    text.begin_detailed(gauge.name, gauge.help, prometheus::MetricType::Gauge);
    std::uint64_t total = 0;
    for (const QueueSample& sample : queues) {
      if (!sample.row.stream) continue;
      const std::uint64_t value = gauge.value(sample);
      total = gauge.is_maximum ? std::max(total, value) : total + value;
      if (!text.per_object()) continue;
      const cluster::metadata::QueueRecord& record = *sample.row.record;
      text.add(static_cast<double>(value), {{"vhost", record.vhost}, {"queue", record.name}});
    }
    if (!text.per_object()) text.add(static_cast<double>(total));
  }
}

}  // namespace ringtail::broker::http
