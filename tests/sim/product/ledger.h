// What clients and operators saw, and the verdict on it. Every confirmed message must be consumed,
// or be removed for a reason that was true at the time. The same holds for queues. Features supply
// the reasons, as rules of a queue; the ledger knows none of them by name.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/product/fibers.h"

namespace ringtail::sim::product {

struct QueueHistory;

struct Message {
  std::size_t id = 0;
  QueueHistory* first_queue = nullptr;
  std::size_t size = 0;
  Ms sent = 0;
  Ms confirmed = kNever;
  Ms delay = 0;
  Ms expiration = 0;  // its own TTL; 0: none
  bool rolled_back = false;
  bool staged = false;  // in its publisher's session, so it may reach its queue after the confirm
  bool is_will = false;
  bool is_restored = false;  // from a backup
  bool persistent = true;
  std::uint8_t priority = 0;
  const Message* first_of_channel = nullptr;  // null: its channel is not tracked
  // One publish to several queues is a message for each, with consecutive ids. This is the first.
  const Message* original = nullptr;
  std::uint64_t queue_id = 0;  // as its publisher's node knew it; 0: unknown
  // A consumer has sent an acknowledgement, or a rejection without requeue.
  bool consumed = false;
  bool rejected = false;
  std::uint32_t deliveries = 0;

  std::string body() const;
  // Its confirm proves that it has been in this queue.
  bool goes_straight_to(const QueueHistory& queue) const {
    return first_queue == &queue && !staged && !is_will;
  }
  // Both have the same priority, and this one has certainly entered the queue first.
  bool precedes(const Message& other, const QueueHistory& queue) const;
  // A queue on its way there may have continued from a replica that had missed its departure.
  bool may_be_passed_again_to(const QueueHistory& queue) const;
};

struct Subscription {
  std::uint32_t node = 0;
  std::uint32_t prefetch = 0;
  Ms requested = 0;
  Ms confirmed = kNever;
  // The earliest time at which it may have ended for another reason than the queue's deletion.
  Ms ended = kNever;
  Ms closed = kNever;    // when the client gave it up
  Ms released = kNever;  // by when the queue has certainly taken its deliveries back
  bool cancels_on_failover = false;
};

// The disappearance of a queue from the first node's list.
struct Deletion {
  Ms time = 0;
  std::uint32_t master = 0;
  bool mirrored = false;  // by its policy or arguments
  Ms available = 0;       // since when the deleted queue was known to exist
  Ms last_use = 0;        // the latest time at which deliveries prove that it was in use
};

// Messages sent up to this time may be gone by request: a purge, a deletion or an accepted loss.
struct Waiver {
  Ms until = kNever;
  std::function<bool(const Message&)> concerns = {};  // empty: all of them
};

struct QueueHistory {
  std::string name;
  // Whether the queue may drop or dead-letter the message by now.
  std::vector<std::function<bool(const Message&)>> drop_rules;
  // Each is called with a delivery, and the time at which its client asked for deliveries.
  std::vector<std::function<void(const Message&, Ms requested)>> delivery_checks;
  // Whether the queue could be deleted.
  std::vector<std::function<bool(const Deletion&)>> deletion_rules;
  // A deletion takes only the messages that the queue had not confirmed by then.
  bool restored_after_deletion = false;
  bool receives_wills = false;
  std::string mqtt_publisher;  // the client whose session stages messages for it
  // Empty if the queue stores transient messages too.
  std::function<bool(const Message&)> may_forget_transient;
  // It may have continued from an outdated replica up to this time, which undoes removals.
  Ms rewound = 0;
  // When a policy removed its mirrors during a fault. It then forgets which publishes it has had.
  std::vector<Ms> mirrors_removed;
  // When former replicas stood for election. Such a replica passes messages on to other queues
  // again, and lacks what the last master has delivered but not confirmed.
  std::vector<Ms> former_replicas_returned;
  QueueHistory* dead_letter_target = nullptr;
  std::vector<QueueHistory*> forwards_to;  // by a delay, a shovel, a move or a restore

  std::vector<const Message*> messages;  // published with this as their first queue
  std::deque<Subscription> subscriptions;
  std::vector<Deletion> deletions;
  std::deque<Waiver> waivers;
  Ms available = kNever;  // since when it is declared and bound; kNever: it may be missing
  Ms last_use = 0;

  bool may_drop(const Message& message) const;
  bool is_waived(const Message& message) const;
  // By a purge, an accepted loss, a deletion or, if it is transient, a restart.
  bool may_have_lost(const Message& message) const;
  // Whether a message that was published to the queue may be elsewhere or gone by now.
  bool may_have_left(const Message& message) const;
};

class Ledger {
 public:
  Ledger(const Fibers& clock, std::uint32_t nodes) : clock_(clock), nodes_(nodes) {}

  QueueHistory& add_queue(const std::string& name);
  QueueHistory* find_queue(const std::string& name);
  std::deque<QueueHistory>& queues() { return queues_; }

  // --- observations ---
  Message& sent(QueueHistory& queue, std::size_t size);
  void confirmed(Message& message);
  // `requested`: when the client asked for deliveries. Null: the payload is not a known message.
  Message* delivered(QueueHistory& queue, std::string_view payload, Ms requested);
  void deleted(QueueHistory& queue, std::uint32_t master, bool mirrored);
  // A fault or procedure affects these nodes until the returned time is set.
  Ms& disturb(std::set<std::uint32_t> nodes);
  void clock_stepped(Ms by) { clock_steps_ += by; }
  // Counts an event, and prints it if RINGTAIL_SIM_TRACE is set.
  void note(const std::string& event, std::string_view detail = {});
  void fail(const std::string& violation);

  // --- for rules ---
  // The latest deadline that a node may take to have passed. Stored deadlines move with its clock.
  Ms latest_due() const { return clock_.now() + clock_steps_; }
  // A client was subscribed, and no fault can have detached it from the master.
  bool had_consumer(const QueueHistory& queue, const Deletion& deletion) const;
  // No fault or procedure has affected these nodes, or half of the cluster, since then.
  bool were_healthy(const std::set<std::uint32_t>& nodes, Ms since) const;
  // No fault or procedure has affected this node since then, or half of the cluster at one time.
  bool stayed_with_majority(std::uint32_t node, Ms since) const;
  bool has_confirmed_since(const std::string& queue, Ms time) const {
    return std::ranges::any_of(messages_, [&](const Message& one) {
      return one.confirmed != kNever && one.confirmed >= time && one.first_queue->name == queue;
    });
  }
  // How many faults and procedures have been under way since then.
  std::size_t disturbances_since(Ms time) const;
  std::size_t disturbances_of(std::uint32_t node, Ms from, Ms to) const;

  // --- the verdict ---
  bool all_accounted_for();
  void close();
  const std::vector<std::string>& violations() const { return violations_; }
  const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

 private:
  struct Disturbance {
    std::set<std::uint32_t> nodes;
    Ms from = 0;
    Ms until = kNever;
  };

  std::set<std::uint32_t> disturbed_between(Ms from, Ms to) const;

  const Fibers& clock_;
  const std::uint32_t nodes_;
  std::deque<QueueHistory> queues_;
  std::deque<Message> messages_;
  std::size_t accounted_ = 0;  // all messages before this one are
  Ms clock_steps_ = 0;
  std::deque<Disturbance> disturbances_;
  std::vector<std::string> violations_;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace ringtail::sim::product
