// Tells consumers of replies from consumers of work, for a node that is being drained.
#pragma once

#include "cluster/metadata/records.h"

namespace ringtail::broker {

// Such a consumer keeps receiving during a drain: its client may need a reply to finish its work,
// and the queue's messages would not outlive the connection.
inline bool is_reply_consumer(const cluster::metadata::QueueRecord& queue, bool no_ack) {
  return queue.exclusive() || (no_ack && queue.auto_delete);
}

}  // namespace ringtail::broker
