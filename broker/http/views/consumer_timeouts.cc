#include "broker/http/views/consumer_timeouts.h"

#include <algorithm>

#include "broker/http/transport/pace.h"
#include "cluster/metadata/queue_options.h"

namespace ringtail::broker::http {

std::uint64_t consumer_timeout_ms(const Call& call, const cluster::metadata::QueueRecord* queue) {
  const std::uint64_t own = queue == nullptr
                                ? 0
                                : cluster::metadata::merged(queue->options, queue->policy.get())
                                      .consumer_timeout_ms.value_or(0);
  return own != 0 ? own : call.config().consumer_timeout_ms;
}

void put_consumer_timeouts(Call& call, Json& consumers) {
  Pace pace(kFiguresCost);
  for (std::size_t at = 0; at < consumers.size() && !call.failed();) {
    const std::size_t end = std::min(at + pace.portion(), consumers.size());
    call.read([&](const cluster::metadata::View& view) {
      for (; at < end; ++at) {
        const Json& name = consumers[at]["queue"];
        const auto queue = view.queue(name.value("vhost", ""), name.value("name", ""));
        consumers[at]["consumer_timeout"] = consumer_timeout_ms(call, queue.get());
      }
    });
  }
}

}  // namespace ringtail::broker::http
