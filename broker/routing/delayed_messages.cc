#include "broker/routing/delayed_messages.h"

#include <string>

#include "broker/codec/amqp091/content_header.h"
#include "broker/message/container.h"
#include "broker/message/expiration.h"
#include "broker/routing/delay.h"
#include "broker/runtime/bytes.h"

namespace ringtail::broker {

using queue::Message;
using queue::MessageRef;

Message::Traits traits_of_waiting(Message::Traits traits, std::uint64_t delay_ms) {
  traits.persistent = true;
  traits.expiration_ms = delay_ms;
  return traits;
}

MessageRef to_wait(const Message& message, std::uint64_t delay_ms) {
  return MessageRef(Message::create_around(message, message.route(), message.properties(),
                                           traits_of_waiting(message.traits(), delay_ms),
                                           message.blind_keys()));
}

MessageRef after_waiting(const Message& waited) {
  const BasicView view(waited);
  auto properties =
      amqp::BasicProperties::decode(view.properties()).value_or(amqp::BasicProperties());
  turn_delay(properties);
  Message::Traits traits = waited.traits();
  traits.persistent = properties.delivery_mode == 2;
  traits.expiration_ms = queue::kNoExpiration;
  if (properties.expiration) read_expiration(*properties.expiration, traits.expiration_ms);
  return with_basic_properties(waited, waited.route(), runtime::as_bytes(properties.encode()),
                               traits, view.blind_keys());
}

}  // namespace ringtail::broker
