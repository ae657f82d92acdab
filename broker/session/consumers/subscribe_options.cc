#include "broker/session/consumers/subscribe_options.h"

#include "broker/codec/amqp091/field_table.h"
#include "queue/common/stream_batch.h"

namespace ringtail::broker {

bool cancels_on_failover(const SubscribeOptions& consumer,
                         const cluster::metadata::QueueRecord& queue) {
  const bool declared_with_mirrors =
      queue.options.mirrors &&
      amqp::find_in_table(runtime::as_bytes(queue.arguments), "x-ha-policy");
  return consumer.accepts_cancel && consumer.cancel_on_failover.value_or(declared_with_mirrors);
}

std::size_t memory_of(const queue::StreamReading& reading) {
  std::size_t size =
      sizeof(reading) + reading.filter.size() + reading.offset_name.size() + reading.group.size();
  for (const std::string& value : reading.filter_values) size += sizeof(std::string) + value.size();
  return size;
}

std::uint64_t advance(queue::StreamReading& reading, std::span<const queue::Delivery> run) {
  using StartKind = queue::StreamStart::Kind;
  // With a name, what it has not settled comes again.
  if (reading.offset_name.empty()) reading.start = {StartKind::kOffset, run.back().number};
  if (!reading.chunks) return run.size();
  std::uint64_t messages = 0;
  for (const queue::Delivery& one : run) messages += queue::chunk_records(*one.message);
  return messages;
}

}  // namespace ringtail::broker
