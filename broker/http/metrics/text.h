// Metrics as Prometheus reads them (text format 0.0.4): gathered a family at a time, so that many
// objects cost the memory of one family.
#pragma once

#include <prometheus/metric_family.h>

#include <cstdint>
#include <set>
#include <span>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ringtail::broker::http {

using Labels = std::vector<prometheus::ClientMetric::Label>;

// One scrape's answer; on one of the server's threads.
class MetricsText {
 public:
  enum class Detail : unsigned char {
    kAggregated,  // of objects the sum
    kPerObject,
    kDetailed,  // the same, of the asked groups alone, and under other names
  };
  explicit MetricsText(Detail detail, std::set<std::string, std::less<>> groups = {})
      : detail_(detail), groups_(std::move(groups)) {}

  bool per_object() const { return detail_ != Detail::kAggregated; }
  bool detailed() const { return detail_ == Detail::kDetailed; }
  // Whether families of this group are wanted; "a|b": of one of these groups. Those of no group
  // ("") always are.
  bool wants(std::string_view groups) const;

  // Begins a family; `name` as it is in other than detailed answers: "rabbitmq_queues" is
  // "rabbitmq_detailed_queues" there.
  void begin_detailed(std::string_view name, std::string_view help, prometheus::MetricType type);
  // The same under this name everywhere. What follows belongs to the family.
  void begin(std::string_view name, std::string_view help, prometheus::MetricType type);
  void add(double value, Labels labels = {});
  // Counts by `bounds`, and behind the last. `unit`: how many of what was counted are one of what
  // is shown, such as microseconds in a second.
  void add_histogram(std::span<const std::uint64_t> bounds, std::span<const std::uint64_t> counts,
                     std::uint64_t sum, double unit, Labels labels = {});
  // All of it.
  std::string text();

 private:
  void flush();

  const Detail detail_;
  const std::set<std::string, std::less<>> groups_;
  std::vector<prometheus::MetricFamily> family_;  // one, or none yet
  std::ostringstream out_;
};

}  // namespace ringtail::broker::http
