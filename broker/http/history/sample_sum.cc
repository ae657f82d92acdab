#include "broker/http/history/sample_sum.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

namespace ringtail::broker::http {

namespace {

struct SampleSum {
  std::int64_t value = 0;
  std::int64_t nodes_sampled = 0;
  std::int64_t nodes_running = 0;
};
using SampleSums = std::map<std::int64_t, SampleSum, std::greater<>>;  // by time, newest first

std::int64_t integer_member(const Json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_number_integer() ? found->get<std::int64_t>() : 0;
}

SampleSums complete_sums(const std::string& name, std::span<const Json> parts) {
  SampleSums sums;
  for (const Json& part : parts) {
    if (!part.contains(name) || !part[name].contains("samples")) continue;
    for (const Json& sample : part[name]["samples"]) {
      SampleSum& sum = sums[integer_member(sample, "timestamp")];
      sum.value += integer_member(sample, "sample");
      ++sum.nodes_sampled;
      sum.nodes_running = std::max(sum.nodes_running, integer_member(sample, "nodes"));
    }
  }
  std::erase_if(sums, [](const auto& entry) {
    return entry.second.nodes_sampled < entry.second.nodes_running;
  });
  return sums;
}

void put_sample_sums(Json& details, const SampleSums& sums) {
  for (const char* const name : {"samples", "avg", "avg_rate"}) details.erase(name);
  if (sums.empty()) return;
  Json samples = Json::array();
  double total = 0;
  for (const auto& [at_ms, sum] : sums) {
    samples.push_back({{"sample", sum.value}, {"timestamp", at_ms}});
    total += static_cast<double>(sum.value);
  }
  const auto& [newest_ms, newest] = *sums.begin();
  const auto& [oldest_ms, oldest] = *sums.rbegin();
  const auto span_ms = static_cast<double>(std::max<std::int64_t>(newest_ms - oldest_ms, 1));
  details["samples"] = std::move(samples);
  details["avg"] = total / static_cast<double>(sums.size());
  details["avg_rate"] = static_cast<double>(newest.value - oldest.value) * 1000 / span_ms;
}

}  // namespace

void put_summed_samples(Json& section, std::span<const Json> parts, const Json& saved) {
  for (const auto& member : section.items()) {
    if (!member.value().is_object()) continue;
    SampleSums sums = complete_sums(member.key(), parts);
    sums.merge(complete_sums(member.key(), std::span(&saved, 1)));
    put_sample_sums(member.value(), sums);
  }
}

}  // namespace ringtail::broker::http
