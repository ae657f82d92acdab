// Limits of memory and disk that an operator changes while the node runs; until it stops. Routes of
// our own: RabbitMQ has them for its command-line tool only.
#include <fmt/format.h>

#include <algorithm>

#include "broker/http/body.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/os/machine.h"
#include "broker/session/alarms.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/disk_monitor.h"
#include "broker/shard/memory_monitor.h"

namespace ringtail::broker::http {

namespace {

// More is no limit that anybody means, and the product must stay within 64 bits.
constexpr double kTimesMax = 1e6;

// `size` is a number of bytes or a text with a unit, `times` a multiple of the memory, up to
// `times_max`. One of them has to be there.
runtime::Result<std::uint64_t> wanted_bytes(const Json* size, const Json* times, double times_max) {
  using runtime::Code;
  using runtime::Status;
  if ((size == nullptr) == (times == nullptr)) {
    return Status(Code::kInvalid, "one of a size and a part of the memory is needed");
  }
  if (size != nullptr) {
    if (size->is_number_unsigned()) return size->get<std::uint64_t>();
    return runtime::parse_byte_size(size->is_string() ? size->get<std::string>() : size->dump());
  }
  const double factor = times->is_number() ? times->get<double>() : -1;
  if (!(factor >= 0) || factor > times_max) {
    return Status(Code::kInvalid,
                  times->dump() + fmt::format(" is not a part of the memory (0 to {})", times_max));
  }
  return static_cast<std::uint64_t>(factor *
                                    static_cast<double>(runtime::read_machine().memory_bytes));
}

Response put_limit(Call& call, const char* size_key, const char* times_key, double times_max,
                   void (*apply)(BrokerShard&, std::uint64_t bytes, double times)) {
  if (call.part(0) != call.config().node_name) return not_found();
  Body body(call.request());
  if (!body.ok()) return body.fault();
  const Json* const times = body.find(times_key);
  const auto bytes = wanted_bytes(body.find(size_key), times, times_max);
  if (!bytes.ok()) return bad_request(bytes.status().text());
  call.change_setting([&](BrokerShard& shard) {
    apply(shard, bytes.value(), times == nullptr ? 0 : times->get<double>());
  });
  return no_content();
}

Response put_disk_free_limit(Call& call) {
  Body body(call.request());
  if (const Json* const times = body.ok() ? body.find("mem_relative") : nullptr;
      times != nullptr && *times == 0) {
    return bad_request("mem_relative must be above 0");
  }
  return put_limit(call, "absolute", "mem_relative", kTimesMax,
                   [](BrokerShard& shard, std::uint64_t bytes, double) {
                     if (shard.disk_monitor() != nullptr) shard.disk_monitor()->set_limit(bytes);
                   });
}

Response put_memory_high_watermark(Call& call) {
  return put_limit(call, "absolute", "relative", 1,
                   [](BrokerShard& shard, std::uint64_t bytes, double times) {
                     if (shard.memory_monitor() != nullptr) {
                       shard.memory_monitor()->set_limit(std::max<std::uint64_t>(bytes, 1), times);
                     }
                   });
}

Response get_memory_high_watermark(Call& call) {
  if (call.part(0) != call.config().node_name) return not_found();
  Json setting;
  call.on_shard(runtime::ShardId{0}, [&setting](BrokerShard& shard) {
    const MemoryMonitor* const monitor = shard.memory_monitor();
    if (monitor != nullptr && monitor->fraction() > 0) {
      setting["relative"] = monitor->fraction();
    } else if (shard.alarms().memory_limit() <= 1) {  // the lowest limit stands for 0
      setting["relative"] = 0;
    } else {
      setting["absolute"] = shard.alarms().memory_limit();
    }
  });
  return json_response(setting);
}

}  // namespace

void add_node_limit_routes(Router& router) {
  constexpr Access kAdmin = Access::kAdministrator;
  router.add({"PUT", "/api/nodes/{node}/disk-free-limit", kAdmin, put_disk_free_limit,
              own_route("Sets the disk alarm's limit until the node stops",
                        "Body: `absolute`, such as `2GB`, or `mem_relative`, such as 1.5.")});
  router.add({"PUT", "/api/nodes/{node}/vm-memory-high-watermark", kAdmin,
              put_memory_high_watermark,
              own_route("Sets the memory alarm's limit until the node stops",
                        "Body: `absolute`, such as `2GB`, or `relative`, such as 0.6.")});
  router.add({"GET", "/api/nodes/{node}/vm-memory-high-watermark", Access::kMonitoring,
              get_memory_high_watermark, own_route("Shows the memory alarm's limit")});
}

}  // namespace ringtail::broker::http
