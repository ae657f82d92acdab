#include "broker/session/foreign_replies.h"

#include "broker/runtime/migration_names.h"
#include "broker/session/direct_reply.h"

namespace ringtail::broker {

namespace {

// Any user might declare a queue of this name, but only a policymaker can define the shovel.
bool carries_replies(const cluster::metadata::View& view, std::string_view vhost) {
  bool found = false;
  view.for_each_parameter([&](const auto& parameter) {
    found = found || (parameter->name == runtime::kReplyShovel && parameter->vhost == vhost &&
                      parameter->component == "shovel" && !parameter->paused());
  });
  return found;
}

}  // namespace

const cluster::metadata::QueueRecord* queue_for_foreign_reply(
    const cluster::metadata::View& view, const Peers& peers,
    const cluster::metadata::ExchangeRecord& exchange, std::string_view routing_key,
    bool mandatory) {
  if (exchange.name.empty()) {
    const auto place = place_of_reply_name(routing_key);
    if (place && peers.knows(place->node)) return nullptr;
  } else if (mandatory || exchange.type != "direct") {
    return nullptr;
  }
  const auto queue = view.queue(exchange.vhost, runtime::kReplyQueue);
  return queue != nullptr && carries_replies(view, exchange.vhost) ? queue.get() : nullptr;
}

}  // namespace ringtail::broker
