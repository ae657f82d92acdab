// What the outboxes of a shard share (outbox.h): the news about their targets.
#include "queue/classic/outbox.h"

namespace ringtail::queue {

using cluster::metadata::QueueRecord;
using runtime::Qid;

void Outboxes::queue_changed(const QueueRecord& queue) {
  for (auto at = lines_.lower_bound({queue.qid, {}}); at != lines_.end(); ++at) {
    if (at->first.first != queue.qid) return;
    Outbox& outbox = *at->second;
    outbox.follow(outbox.lines_.at(queue.qid), queue);
    shard_.flush_batches_at_turn_end(outbox);
  }
}

void Outboxes::queue_removed(Qid queue) {
  for (auto at = lines_.lower_bound({queue, {}}); at != lines_.end(); ++at) {
    if (at->first.first != queue) return;
    OutboxLine& line = at->second->lines_.at(queue);
    line.reopen();
    line.gone = true;
    shard_.flush_batches_at_turn_end(*at->second);
  }
}

void Outboxes::peer_changed(runtime::NodeId peer, bool up) {
  if (up) {
    down_.erase(peer);
  } else {
    down_.insert(peer);
  }
  for (auto& [queue, outbox] : all_) {
    for (auto& [target, line] : outbox->lines_) {
      if (line.address.node != peer) continue;
      line.reopen();
      shard_.flush_batches_at_turn_end(*outbox);
    }
  }
}

}  // namespace ringtail::queue
