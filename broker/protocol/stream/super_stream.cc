#include "broker/protocol/stream/super_stream.h"

#include <algorithm>
#include <set>
#include <tuple>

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
  std::set<std::tuple<std::int64_t, std::string, std::string>> bound;
  view.visit_bindings_from(vhost, exchange, 0, SIZE_MAX, [&](const auto& binding) {
    if (binding.kind != cluster::metadata::DestinationKind::kQueue) return;
    const auto queue = view.queue(vhost, binding.destination);
    if (queue != nullptr && queue->type().is_log)
      bound.emplace(partition_index_of(binding), binding.routing_key, binding.destination);
  });
  std::vector<std::string> partitions;
  std::set<std::string_view> seen;
  for (const auto& [index, key, name] : bound) {
    if (seen.insert(name).second) partitions.push_back(name);
  }
  return partitions;
}

}  // namespace ringtail::broker
