// The path of a publish into a classic queue. Every message goes through one function, which
// delivers it at once or adds it to the ready ones. A plain queue, one without options that concern
// publishes, has a shortcut for the messages that do not expire.
#pragma once

#include <span>
#include <vector>

#include "queue/classic/queue_parts.h"

namespace ringtail::queue {

// A request that is not replicated: asks Admission, enqueues the messages and settles them.
void publish(QueueParts& queue, Publish& letter);

// Messages that a master has admitted and the ring has committed. The master settles them. `terms`
// is empty if none of them expires. `keys`: their rows from Deduplicator::take_rows().
void publish_committed(QueueParts& queue, std::vector<MessageRef>& messages,
                       std::span<const Terms> terms, std::vector<SideRow> keys);

// When the message expires, or is due, if it is published now.
Terms terms_of_new(QueueCore& core, const Message& message);

// A standby's messages, whose numbers ascend and are above all that the queue has had.
// add_copies() sends them through the ring first, if the queue has one.
void add_copies(QueueParts& queue, std::vector<CopiedMessage>& messages);
void enqueue_copies(QueueParts& queue, std::vector<CopiedMessage>& messages);

}  // namespace ringtail::queue
