// A message on its way through the queue of an exchange that delays (cluster/metadata/records.h).
// While it waits it is persistent, whatever its publisher said, and its expiration is its delay;
// its bytes stay as they came. When it is due that queue lets it go as a dead letter
// (queue/classic/outbox.h).
#pragma once

#include <cstdint>

#include "broker/routing/route_table.h"
#include "broker/runtime/clock.h"
#include "queue/common/message.h"

namespace ringtail::broker {

// How long a published message waits, by the first of x-delay, x-opt-delivery-time and
// x-opt-delivery-delay that it has. `clock` null: by x-delay alone.
Delay delay_of_published(const Routable& message, const runtime::Clock* clock);

queue::Message::Traits traits_of_waiting(queue::Message::Traits traits, std::uint64_t delay_ms);
queue::MessageRef to_wait(const queue::Message& message, std::uint64_t delay_ms);

// The message that has waited, as its publisher made it but for the headers x-delay and
// x-opt-delivery-delay, which are negated.
queue::MessageRef after_waiting(const queue::Message& waited);

}  // namespace ringtail::broker
