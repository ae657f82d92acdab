// Metrics of what vhosts and queues take of this node, of its holds, and of discarded messages.
#include <algorithm>
#include <array>

#include "broker/http/metrics/families.h"
#include "broker/http/views/usage_rows.h"

namespace ringtail::broker::http {

namespace {

constexpr prometheus::MetricType kUsageType = prometheus::MetricType::Gauge;

struct UsageGauge {
  const char* name;
  const char* help;
  double (*value)(const ResourceUse&);
};

template <auto ResourceUse::*Figure>
double usage_figure(const ResourceUse& use) {
  return static_cast<double>(use.*Figure);
}

constexpr std::array kVhostGauges = {
    UsageGauge{"ringtail_vhost_disk_bytes",
               "Disk space that the vhost's replicas take on this node",
               usage_figure<&ResourceUse::disk_bytes>},
    UsageGauge{"ringtail_vhost_memory_bytes",
               "Approximate memory of the vhost's queues on this node, without mirrors' messages",
               usage_figure<&ResourceUse::memory_bytes>},
    UsageGauge{"ringtail_vhost_publish_rate",
               "Messages a second that enter the vhost's queues with their master on this node",
               usage_figure<&ResourceUse::publish_rate>},
    UsageGauge{"ringtail_vhost_deliver_rate", "Messages a second that those queues deliver",
               usage_figure<&ResourceUse::deliver_rate>},
};

constexpr std::array kReplicaGauges = {
    UsageGauge{"ringtail_queue_disk_bytes", "Disk space of the queue's replica on this node",
               usage_figure<&ResourceUse::disk_bytes>},
    UsageGauge{"ringtail_queue_memory_bytes",
               "Approximate memory of that replica, without a mirror's messages",
               usage_figure<&ResourceUse::memory_bytes>},
};

using VhostFilter = std::function<bool(const std::string&)>;

void write_vhost_usage(MetricsText& text, const UsageSurvey& survey, const VhostFilter& wanted) {
  for (const UsageGauge& gauge : kVhostGauges) {
    text.begin_detailed(gauge.name, gauge.help, kUsageType);
    for (const auto& [name, vhost] : survey.vhosts()) {
      if (wanted(name)) text.add(gauge.value(vhost.use), {{"vhost", name}});
    }
  }
  text.begin_detailed("ringtail_vhost_disk_limit_bytes",
                      "The max-disk-bytes of each vhost that has one", kUsageType);
  for (const auto& [name, vhost] : survey.vhosts()) {
    if (vhost.disk_limit && wanted(name)) {
      text.add(static_cast<double>(*vhost.disk_limit), {{"vhost", name}});
    }
  }
}

void write_replica_usage(MetricsText& text, const UsageSurvey& survey, const VhostFilter& wanted) {
  for (const UsageGauge& gauge : kReplicaGauges) {
    text.begin_detailed(gauge.name, gauge.help, kUsageType);
    // A deleted queue may still be measured beside a new one of its name.
    std::map<std::pair<std::string_view, std::string_view>, double> by_name;
    double sum = 0;
    for (const auto& [qid, queue] : survey.queues()) {
      if (!wanted(queue.vhost)) continue;
      sum += gauge.value(queue.use);
      if (text.per_object()) by_name[{queue.vhost, queue.name}] += gauge.value(queue.use);
    }
    if (!text.per_object()) text.add(sum);
    for (const auto& [name, value] : by_name) {
      text.add(value, {{"vhost", std::string(name.first)}, {"queue", std::string(name.second)}});
    }
  }
}

void write_holds(MetricsText& text, Call& call, const VhostFilter& wanted) {
  const ClusterNodes nodes(call);
  std::map<Labels, Hold> own;
  for (const HoldFacts& one : read_holds(call, nodes)) {
    const Hold& hold = one.hold;
    if (hold.node != nodes.own().id || !wanted(hold.vhost)) continue;
    own.try_emplace({{"vhost", hold.vhost},
                     {"queue", hold.queue},
                     {"cause", std::string(broker::name_of(hold.cause))}},
                    hold);
  }
  text.begin_detailed("ringtail_holds", "Queues and whole vhosts whose publishers this node holds",
                      kUsageType);
  text.add(static_cast<double>(own.size()));
  text.begin_detailed(
      "ringtail_hold_usage_bytes",
      "For each hold: the vhost's disk usage, the node's free disk space or its "
      "unpageable memory, by cause. The label queue is empty if the whole vhost is held",
      kUsageType);
  for (const auto& [labels, hold] : own) text.add(static_cast<double>(hold.usage), labels);
  text.begin_detailed("ringtail_hold_limit_bytes", "The limit with which that figure is compared",
                      kUsageType);
  for (const auto& [labels, hold] : own) text.add(static_cast<double>(hold.limit), labels);
}

void write_discards(MetricsText& text, const std::vector<QueueSample>& queues) {
  text.begin_detailed("ringtail_queue_messages_discarded",
                      "Messages that were lost by rule, counted until a minute passes without "
                      "one. Only queues that have lost some get a sample of their own",
                      kUsageType);
  for (std::size_t reason = 0; reason < kDiscardReasons.size(); ++reason) {
    std::uint64_t sum = 0;
    for (const QueueSample& queue : queues) {
      sum += queue.discarded[reason];
      if (!text.per_object() || queue.discarded[reason] == 0) continue;
      text.add(static_cast<double>(queue.discarded[reason]), {{"vhost", queue.row.record->vhost},
                                                              {"queue", queue.row.record->name},
                                                              {"reason", kDiscardReasons[reason]}});
    }
    if (!text.per_object())
      text.add(static_cast<double>(sum), {{"reason", kDiscardReasons[reason]}});
  }
}

}  // namespace

void write_usage(MetricsText& text, Call& call, const std::vector<QueueSample>& queues,
                 const std::set<std::string, std::less<>>& vhosts) {
  if (!text.wants("usage_metrics")) return;
  const VhostFilter wanted = [&vhosts](const std::string& vhost) {
    return vhosts.empty() || vhosts.contains(vhost);
  };
  UsageSurvey survey(call);
  for (const QueueSample& queue : queues) survey.add_master(queue.row);
  write_vhost_usage(text, survey, wanted);
  write_replica_usage(text, survey, wanted);
  write_holds(text, call, wanted);
  write_discards(text, queues);
}

}  // namespace ringtail::broker::http
