// Some queue types store every message. They set Message::Traits::persistent when a message enters
// a replica, so the store, the ring and the offline tools need no rule of their own. The properties
// that consumers see do not change (docs/decisions/0069-quorum-queues-store-everything.md).
#pragma once

#include <span>

#include "cluster/metadata/records.h"
#include "queue/common/message.h"

namespace ringtail::queue {

// Replaces a transient message by a persistent one, because other queues may share the original.
inline void make_persistent(MessageRef& message) {
  if (message->traits().persistent) return;
  Message::Traits traits = message->traits();
  traits.persistent = true;
  message = MessageRef(Message::create_around(*message, message->route(), message->properties(),
                                              traits, message->blind_keys()));
}

// Prepares the messages of a publish for `queue`.
inline void apply_persistence(const cluster::metadata::QueueRecord& queue,
                              std::span<MessageRef> messages) {
  if (!queue.type().persists_all) return;
  for (MessageRef& message : messages) make_persistent(message);
}

}  // namespace ringtail::queue
