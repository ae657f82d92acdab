// What moving a dead letter needs from its x-death header (death.h). Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/field_table.h"
#include "queue/common/message.h"

namespace ringtail::broker {

// Where a message died, and how it had been routed there.
struct DeathOrigin {
  std::string queue;
  std::string exchange;
  std::string routing_key;
};

// None: x-death names no queue. A route that it lacks is replaced by the message's own.
std::optional<DeathOrigin> last_death(const queue::Message& message);
queue::MessageRef with_original_route(const queue::Message& message, const DeathOrigin& origin);

// A dead letter is dropped on its way to a queue that it has already died in. Deaths from before an
// operator moved it must not count, or its next death would lose it.
//
// Whether the message has deaths outside `destination` that cycle detection would count.
bool may_look_like_cycle(const queue::Message& message, std::string_view destination);
// Adds the header x-deaths-before-move, with the number of deaths in each queue so far. The message
// must have headers.
queue::MessageRef with_deaths_excused(const queue::Message& message);
// Whether the message has not died in `queue` since it was moved.
bool deaths_are_excused(const amqp::FieldTable& headers, std::string_view queue);

}  // namespace ringtail::broker
