#include "broker/http/views/memory_parts.h"

#include <algorithm>

#include "broker/http/metrics/sample.h"
#include "broker/http/views/machine_facts.h"
#include "broker/http/views/queue_rows.h"

namespace ringtail::broker::http {

namespace {

// In bytes. The parts add up to `resident`.
struct MemoryUse {
  std::uint64_t resident = 0;
  std::uint64_t queues = 0;   // ready messages of the queues that this node serves
  std::uint64_t buffers = 0;  // whatever else counts towards the alarm
  std::uint64_t definitions = 0;
  std::uint64_t connections = 0;
  std::uint64_t other = 0;
};

MemoryUse memory_use(Call& call) {
  const NodeSample node = sample_node(call);
  std::uint64_t in_queues = 0;
  for_each_queue_row(call, [&](const QueueRow& row) { in_queues += bytes_in_memory(row.stats); });
  MemoryUse use;
  use.resident = use.other = machine_facts(call.config().data_dir).memory;
  // The parts are estimates, and together may exceed what is resident.
  const auto take = [&use](std::uint64_t bytes) {
    const std::uint64_t taken = std::min(bytes, use.other);
    use.other -= taken;
    return taken;
  };
  // A body that several queues share is counted by each, but allocated once.
  use.queues = take(std::min(in_queues, node.counted_bytes));
  use.buffers = take(node.counted_bytes - use.queues);
  use.definitions = take(node.definition_bytes);
  use.connections = take(node.connection_bytes);
  return use;
}

Json parts_json(const MemoryUse& memory) {
  Json parts = {{"connection_other", memory.connections},
                {"queue_procs", memory.queues},
                {"other_proc", memory.other},
                {"mnesia", memory.definitions},
                {"binary", memory.buffers}};
  for (const char* unused : {"connection_readers",
                             "connection_writers",
                             "connection_channels",
                             "queue_slave_procs",
                             "quorum_queue_procs",
                             "quorum_queue_dlx_procs",
                             "quorum_ets",
                             "stream_queue_procs",
                             "stream_queue_replica_reader_procs",
                             "stream_queue_coordinator_procs",
                             "plugins",
                             "metrics",
                             "mgmt_db",
                             "metadata_store",
                             "metadata_store_ets",
                             "other_ets",
                             "msg_index",
                             "code",
                             "atom",
                             "other_system",
                             "allocated_unused",
                             "reserved_unallocated"}) {
    parts[unused] = 0;
  }
  return parts;
}

}  // namespace

Json memory_in_bytes(Call& call) {
  const MemoryUse memory = memory_use(call);
  Json json = parts_json(memory);
  json["strategy"] = "rss";
  json["total"] = {
      {"rss", memory.resident}, {"allocated", memory.resident}, {"erlang", memory.resident}};
  return json;
}

Json memory_in_percent(Call& call) {
  const MemoryUse memory = memory_use(call);
  Json json = parts_json(memory);
  for (Json& part : json) {
    const auto bytes = part.get<std::uint64_t>();
    if (bytes == 0) continue;
    part = std::max<std::uint64_t>((bytes * 100 + memory.resident / 2) / memory.resident, 1);
  }
  json["total"] = 100;
  return json;
}

}  // namespace ringtail::broker::http
