// A message on its way through the queue of an exchange that delays (cluster/metadata/records.h).
// While it waits it is persistent, whatever its publisher said, and its expiration is its delay;
// its bytes stay as they came. When it is due that queue lets it go as a dead letter
// (queue/classic/outbox.h).
#pragma once

#include <cstdint>

#include "queue/message.h"

namespace ringtail::broker {

queue::Message::Traits traits_of_waiting(queue::Message::Traits traits, std::uint64_t delay_ms);
queue::MessageRef to_wait(const queue::Message& message, std::uint64_t delay_ms);

// The message that has waited, as its publisher made it but for the header x-delay, which is
// turned.
queue::MessageRef after_waiting(const queue::Message& waited);

}  // namespace ringtail::broker
