// A channel's line to one queue: where it is, what is gathered for it in this turn, and how much of
// what was published to it is not yet settled. Lives in its QueueClient; made on first use. When
// the queue's node goes the line is lost: nothing travels on it any more, and it stays only as long
// as the client has deliveries that came on it. What follows has a new line.
//
// The line to a mirrored queue goes to its present master. Another master (a new epoch) is another
// line, which takes over what was published and not settled; the former one is lost. Between the
// end of a master's node and the news of the next one the line waits: what is published to it is
// kept, and nothing is sent.
//
// A link to a mirrored queue is *stalled* while the master cannot be reached or the queue has none.
// It keeps its consumers, and holds publishes without confirms until its window is full. Whatever a
// client waits for fails at once: confirms, commits and requests.
#pragma once

#include <algorithm>
#include <boost/intrusive/list.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "broker/queue_client/delivery_claims.h"
#include "broker/queue_client/resend_buffer.h"
#include "broker/queue_client/unsent_publishes.h"
#include "broker/queue_client/work_budget.h"
#include "broker/runtime/credit.h"
#include "broker/runtime/fifo.h"
#include "broker/runtime/ids.h"
#include "broker/runtime/limits.h"
#include "cluster/metadata/records.h"
#include "queue/common/letters.h"
#include "queue/common/waiter.h"

namespace ringtail::broker {

// Whether the queue rejects publishes because of ha-min-in-sync. A stream delays them instead.
inline bool is_below_minimum(const cluster::metadata::QueueRecord& queue) {
  if (queue.view == nullptr || queue.vacant() || queue.type().is_log) return false;
  return std::cmp_less(queue.in_sync_count(), wanted_in_sync(queue.options, queue.policy.get()));
}

struct QueueLink {
  explicit QueueLink(std::shared_ptr<const cluster::metadata::QueueRecord> queue_record)
      : record(std::move(queue_record)), address(record->address()), epoch(record->epoch()) {
    claims.observe(record);
  }

  // What it waits for.
  enum class Wait : std::uint8_t {
    kNothing,
    kNode,   // that letters reach the master's node
    kEpoch,  // its node is gone: for the next master
  };

  // The record that `address` and `epoch` are of, or a later one of the same epoch.
  std::shared_ptr<const cluster::metadata::QueueRecord> record;
  const runtime::Address address;
  std::uint64_t epoch;  // 0: the queue is not mirrored
  Wait waits = Wait::kNothing;

  // --- publishing: numbers from 1 without a gap ---
  std::uint64_t next_number = 1;
  UnsentPublishes publishes;
  using Hook = boost::intrusive::list_member_hook<
      boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;
  Hook in_flow;  // see PublishFlow
  runtime::Window messages{runtime::kPublishWindowMessages};
  runtime::Window bytes{runtime::kPublishWindowBytes};
  // Up to which number each posted batch reaches, and the byte position there.
  struct Mark {
    std::uint64_t number;
    std::uint64_t bytes;
    WorkCharge charge = {};
  };
  runtime::BusyFifo<Mark> marks;
  // Confirm sequence of each unsettled publish from number `confirm_from` on; 0 for one that
  // needs no confirm.
  runtime::BusyFifo<std::uint64_t> confirm_sequences;
  std::uint64_t confirm_from = 0;
  // The number of the latest publish that has neither a confirm nor a transaction.
  std::uint64_t last_unreported = 0;
  ResendBuffer kept;  // to a mirrored queue
  bool full = false;  // counted as full at the connection
  // Nobody is reached who could answer for the queue: what is published to it is refused.
  bool down = false;
  bool stalled = false;
  bool below_minimum = false;  // see is_below_minimum()
  // An unsettled publish was routed while this node had no lease.
  bool may_be_outdated = false;

  // --- deliveries given back, this turn's ---
  std::unique_ptr<queue::Ack> acks;
  std::unique_ptr<queue::Ack> rejects;
  std::unique_ptr<queue::Requeue> requeues;
  std::unique_ptr<queue::Requeue> bounces;

  // --- changes of master ---
  DeliveryClaims claims;
  // RC6. Set while a superseded master's last deliveries are still to come.
  std::unique_ptr<queue::Waiter> on_step_down;
  bool stepped_down = false;
  // Of a lost link, until it is retired: the successor that can reclaim its deliveries, or null.
  QueueLink* heir = nullptr;

  std::uint32_t consumers = 0;  // of this channel on this queue
  // Those of a lower id were of a former line: what is delivered to them is of no interest.
  queue::ConsumerId first_consumer = 0;
  std::uint64_t received = 0;    // deliveries to be acknowledged that came, those sent back too
  std::uint64_t unacked = 0;     // entries of Unacked that name this link
  std::uint32_t prefetched = 0;  // those of them that went to consumers
  std::uint64_t last_tag = 0;    // of the latest of these
  // How long one of them may stay; 0: for ever.
  std::uint64_t ack_timeout_ms = 0;
  // Over the global prefetch: deliveries go back until the queue has answered Resumed to the
  // consumer that was paused. 0: not paused.
  queue::ConsumerId paused_consumer = 0;
  bool resuming = false;  // the end of the pause was asked for
  bool dirty = false;     // has something gathered
  bool lost = false;
  bool congested = false;  // the way to its node is: no more than must be

  // Where the shard counts what happens with queues of this type.
  queue::QueueCounts* counts = nullptr;

  bool mirrored() const { return epoch != 0; }
  bool waiting() const { return waits != Wait::kNothing; }
  bool open() const { return messages.open() && bytes.open() && !congested; }
  std::uint64_t last_settled() const { return next_number - 1 - messages.outstanding(); }
  // Whether an unsettled publish has no confirm or commit that could report its loss.
  bool holds_unreported() const { return last_unreported > last_settled(); }
  bool idle() const {
    return consumers == 0 && unacked == 0 && messages.outstanding() == 0 && !dirty;
  }

  // See UnsentPublishes::take(). The batch stays in the windows until it is settled.
  std::unique_ptr<queue::Publish> take_batch(std::uint64_t cost_max = UINT64_MAX) {
    std::unique_ptr<queue::Publish> batch = publishes.take(cost_max);
    marks.push_back(
        {batch->first_number + batch->messages.size() - 1, bytes.position() - publishes.bytes()});
    return batch;
  }
  void drop_unsent() {
    if (!publishes.empty()) take_batch();
  }
  // All up to this number is settled; the confirms are somebody else's.
  void settle(std::uint64_t up_to) {
    while (!marks.empty() && marks.front().number <= up_to) {
      bytes.settled(marks.front().bytes);
      marks.pop_front();
    }
    messages.settled(up_to);
    kept.release(up_to);
  }
  // What was published on `former` and is not settled is this line's. Numbers go on.
  void take_publishes(QueueLink& former) {
    next_number = former.next_number;
    messages = former.messages;
    bytes = former.bytes;
    marks = std::move(former.marks);
    confirm_sequences = std::move(former.confirm_sequences);
    confirm_from = former.confirm_from;
    last_unreported = former.last_unreported;
    kept = std::move(former.kept);
    may_be_outdated = former.may_be_outdated;
    full = std::exchange(former.full, false);
  }
};

}  // namespace ringtail::broker
