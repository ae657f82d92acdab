#include "broker/http/metrics/text.h"

#include <prometheus/text_serializer.h>

#include <algorithm>
#include <limits>

namespace ringtail::broker::http {

using prometheus::ClientMetric;
using prometheus::MetricType;

bool MetricsText::wants(std::string_view groups) const {
  if (groups.empty() || !detailed()) return true;
  while (!groups.empty()) {
    const std::size_t end = std::min(groups.find('|'), groups.size());
    if (groups_.contains(groups.substr(0, end))) return true;
    groups.remove_prefix(std::min(end + 1, groups.size()));
  }
  return false;
}

void MetricsText::begin_detailed(std::string_view name, std::string_view help, MetricType type) {
  std::string full(name);
  if (detailed()) full.insert(full.find('_') + 1, "detailed_");
  begin(full, help, type);
}

void MetricsText::begin(std::string_view name, std::string_view help, MetricType type) {
  flush();
  prometheus::MetricFamily& family = family_.emplace_back();
  family.name = name;
  family.help = help;
  family.type = type;
}

void MetricsText::add(double value, Labels labels) {
  prometheus::MetricFamily& family = family_.back();
  ClientMetric& metric = family.metric.emplace_back();
  metric.label = std::move(labels);
  if (family.type == MetricType::Counter) {
    metric.counter.value = value;
  } else if (family.type == MetricType::Gauge) {
    metric.gauge.value = value;
  } else {
    metric.untyped.value = value;
  }
}

void MetricsText::add_histogram(std::span<const std::uint64_t> bounds,
                                std::span<const std::uint64_t> counts, std::uint64_t sum,
                                double unit, Labels labels) {
  ClientMetric& metric = family_.back().metric.emplace_back();
  metric.label = std::move(labels);
  std::uint64_t total = 0;
  for (std::size_t i = 0; i < counts.size(); ++i) {
    total += counts[i];
    const bool last = i == bounds.size();
    metric.histogram.bucket.push_back({total, last ? std::numeric_limits<double>::infinity()
                                                   : static_cast<double>(bounds[i]) / unit});
  }
  metric.histogram.sample_count = total;
  metric.histogram.sample_sum = static_cast<double>(sum) / unit;
}

std::string MetricsText::text() {
  flush();
  return std::move(out_).str();
}

void MetricsText::flush() {
  prometheus::TextSerializer().Serialize(out_, family_);
  family_.clear();
}

}  // namespace ringtail::broker::http
