#include "broker/protocol/stream/super_stream.h"

#include <algorithm>
#include <tuple>
#include <unordered_set>

#include "broker/codec/amqp091/field_table.h"
#include "broker/runtime/bytes.h"
#include "broker/runtime/text/parse_number.h"

namespace ringtail::broker {

namespace {

// Tools give it as a number or as text.
std::int64_t partition_index_of(const cluster::metadata::BindingRecord& binding) {
  std::int64_t index = INT64_MAX;
  const auto value =
      amqp::find_in_table(runtime::as_bytes(binding.arguments), kPartitionIndexArgument);
  if (!value) return index;
  if (const auto text = value->as_text()) runtime::parse_number(*text, index);
  return value->as_int().value_or(index);
}

}  // namespace

std::vector<std::string> partitions_of(const cluster::metadata::View& view, std::string_view vhost,
                                       std::string_view exchange) {
  struct Bound {
    std::int64_t index = 0;
    std::string key;
    const cluster::metadata::QueueRecord* stream = nullptr;
  };
  std::vector<Bound> bound;
  view.visit_bindings_from(vhost, exchange, 0, SIZE_MAX, [&](const auto& binding) {
    if (binding.kind != cluster::metadata::DestinationKind::kQueue) return;
    const auto queue = view.queue(vhost, binding.destination);
    if (queue != nullptr && queue->type().is_log)
      bound.push_back({partition_index_of(binding), binding.routing_key, queue.get()});
  });
  const auto is_before = [](const Bound& one, const Bound& other) {
    return std::tie(one.index, one.key, one.stream->name) <
           std::tie(other.index, other.key, other.stream->name);
  };
  // Bindings are visited by age, which is nearly always the order of their indexes.
  if (!std::ranges::is_sorted(bound, is_before)) std::ranges::sort(bound, is_before);
  std::vector<std::string> partitions;
  partitions.reserve(bound.size());
  std::unordered_set<const cluster::metadata::QueueRecord*> seen(bound.size());
  for (const Bound& one : bound) {
    if (seen.insert(one.stream).second) partitions.push_back(one.stream->name);
  }
  return partitions;
}

}  // namespace ringtail::broker
