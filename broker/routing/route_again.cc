#include "broker/routing/route_again.h"

#include <string_view>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/field_table.h"

namespace ringtail::broker {

void route_again(const RouteTable& routes, const Exchange& exchange, const queue::Message& message,
                 std::vector<const cluster::metadata::QueueRecord*>& queues) {
  const BasicView view(message);
  std::vector<std::string_view> keys;
  amqp::PropertyTraits traits;
  if (amqp::decode_traits(view.properties(), traits) && traits.has_headers) {
    const auto copies = amqp::find_in_table(traits.headers, "CC");
    if (const auto items = copies ? copies->as_array() : std::nullopt) {
      amqp::ArrayWalk walk(*items);
      for (amqp::ValueView item; walk.next(item);) {
        if (const auto key = item.as_text()) keys.push_back(*key);
      }
    }
  }
  routes.route(exchange, {message.routing_key(), {}, keys, 0, &view}, queues);
}

}  // namespace ringtail::broker
