#include "broker/protocol/amqp10/terminus.h"

#include <fmt/format.h>

#include "broker/message/amqp10_values.h"
#include "broker/protocol/stomp/destination.h"

namespace ringtail::broker {

// Version 1 has the syntax of STOMP's destinations.
Amqp10Refusal Amqp10Terminus::parse(std::string_view address, bool permit_v1) {
  using Kind = StompDestination::Kind;
  if (std::optional<NodeAddress> node = parse_address(address)) {
    is_queue = node->is_queue;
    key = std::move(is_queue ? node->name : node->key);
    if (!is_queue && node->name != "amq.default") exchange = std::move(node->name);
    return std::nullopt;
  }
  is_v1 = true;
  key_in_subject = address == "/queue";
  StompDestination destination;
  if (!permit_v1 || (!key_in_subject && (destination.parse(address, "amq.topic") ||
                                         destination.kind == Kind::kTemporaryQueue))) {
    return Amqp10Error{
        "amqp:invalid-field",
        fmt::format("address '{}' is not /queues/NAME, /exchanges/NAME or /exchanges/NAME/KEY{}",
                    address,
                    permit_v1 ? ", nor an address of version 1"
                              : "; addresses of version 1 are turned off")};
  }
  if (key_in_subject) return std::nullopt;
  is_queue = !destination.has_own_queue();
  declares = destination.kind == Kind::kQueue;
  key_in_subject = !is_queue && destination.key.empty();
  exchange = std::move(destination.exchange);
  key = std::move(destination.key);
  return std::nullopt;
}

bool has_address(const amqp10::Value& terminus, std::string_view address) {
  amqp10::Value first;
  return amqp10::Items(terminus).next(first) && first.is_text() && first.data == address;
}

}  // namespace ringtail::broker
