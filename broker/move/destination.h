// Sends the messages of a move to one queue, in order, and reports which of them that queue has
// confirmed. It sends only what fits under the queue's length limits, because an overflow would
// drop other messages. After the first message that cannot be sent, it sends no more.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/move/status.h"
#include "broker/queue_client/queue_calls.h"
#include "broker/session/holds/hold_table.h"
#include "broker/topology/services.h"
#include "cluster/metadata/records.h"
#include "queue/common/letters.h"

namespace ringtail::broker {

// Owned by its move, on the move's shard. It must not be destroyed while it awaits_reply(), unless
// the shard is.
class MoveDestination {
 public:
  using RecordPtr = std::shared_ptr<const cluster::metadata::QueueRecord>;

  // These may run inside send().
  class Owner {
   public:
    virtual void on_moved(std::vector<queue::DeliveryToken> tokens) = 0;
    virtual void on_kept(KeepReason reason, const std::string& destination, std::size_t count) = 0;

   protected:
    ~Owner() = default;
  };

  MoveDestination(const TopologyServices& services, QueueCalls& calls, Owner& owner,
                  RecordPtr queue)
      : services_(services), calls_(calls), owner_(owner), first_record_(std::move(queue)) {}

  bool dead_letters() const;
  // It has messages to send, but its queue is held.
  bool is_held(const HoldTable& holds) const;
  void add(queue::Delivery delivery) { pending_.push_back(std::move(delivery)); }
  // Starts or retries sending. Call it periodically while messages are unreported.
  void send();
  // Forgets the messages that have not been sent.
  void stop();
  bool awaits_reply() const { return awaits_reply_; }
  bool idle() const { return pending_.empty() && !awaits_reply_; }

 private:
  using Handler = void (MoveDestination::*)(const QueueAnswer&);

  // Null: the queue has been deleted.
  RecordPtr record() const;
  cluster::metadata::QueueOptions options() const;
  void ask(const QueueQuestion& question, Handler handler);
  void publish_what_fits(const QueueAnswer& inspected);
  void publish(std::size_t count);
  void published(const QueueAnswer& answer);
  void report_confirmed(const QueueAnswer& inspected);
  void not_answered(const QueueAnswer& answer);
  void retry_for(std::uint64_t patience_ms, KeepReason reason);
  void refuse(KeepReason reason);

  const TopologyServices& services_;
  QueueCalls& calls_;
  Owner& owner_;
  const RecordPtr first_record_;
  std::deque<queue::Delivery> pending_;  // not reported yet
  std::size_t sent_ = 0;                 // of the first of them
  std::vector<std::size_t> rejected_;    // of those
  bool awaits_reply_ = false;
  std::optional<std::uint64_t> retrying_since_ms_;
  std::optional<KeepReason> refusal_;
};

}  // namespace ringtail::broker
