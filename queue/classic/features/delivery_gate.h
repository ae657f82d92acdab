// Decides whether the next message of a queue may be delivered, for a queue that is paused, delays
// retries, has message groups or has sent a message to the back. A message that has to wait is
// parked, so that others can pass.
//
// Nothing here is replicated. A due time is part of the message's delivery count row, and turns
// follow from the order of the messages, so a new master parks the same messages as it meets them.
// It delivers a message that was at the back once more from its original place.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "broker/runtime/timer.h"
#include "queue/classic/head_dropper.h"
#include "queue/classic/queue_core.h"
#include "queue/common/return_counts.h"
#include "queue/delivery/unacked.h"

namespace ringtail::queue {

// A message keeps its place for this many returns.
inline constexpr std::uint16_t kReturnsInPlace = 20;
// Whether the queue then sends it behind the ready messages.
bool defers_repeated_returns(const QueueCore& core);

// Owned by the queue's Dispatcher from the first use of such a feature on.
class DeliveryGate {
 public:
  enum class Next : std::uint8_t {
    kReady,  // the first ready message may be delivered
    kLater,  // it is not known yet; QueueEvents::resume() follows
    kNone,
  };

  DeliveryGate(QueueCore& core, HeadDropper& dropper);

  // Applies new settings, also to the messages that wait or are unacknowledged.
  void configure(const QueueFeatures& features, const Unacked& unacked);

  // Returns retries that are due to the queue, and parks messages until the first one may be
  // delivered. Unless one is `wanted`, it looks no further than the first that is not a retry.
  Next advance(bool wanted) { return last_answer_ = find_next(wanted); }
  // Whether the last advance() returned kReady.
  bool has_next() const { return last_answer_ == Next::kReady; }
  // The message for which advance() has just returned kReady was taken.
  void taken(Position position) { begin_turn(next_group_, position); }
  // Whether a new message may go straight to a consumer. If so, it has its group's turn.
  bool lets_pass(const Message& message, Position position);

  // Gives its group's turn to a message that was delivered without passing this gate.
  void adopt(const Entry& entry);
  // Parks a requeued message. It keeps its group's turn.
  void delay(Entry entry, Terms terms, std::uint64_t wait_ms);
  // Parks a requeued message until those that are ready now have been delivered.
  void defer(Entry entry, Terms terms);

  // A move takes all messages in their order, so nothing is parked or delivered until it ends.
  void begin_move(const runtime::Address& channel);
  void end_moves(const std::function<bool(const runtime::Address&)>& is_gone);

  void describe(FeatureStats& stats) const;

 private:
  enum class Limit : std::uint8_t { kNone, kLookAhead, kRetries };

  Next find_next(bool wanted);
  // The limit that keeps the first ready message from being parked or, unless it is `blocked` by
  // its group, from being delivered.
  Limit limit_on_first(Position position, bool blocked) const;
  // Whether more messages may be parked beside this many of their kind.
  bool has_room_beside(std::size_t waiting) const;
  Next stop_at(Limit limit);
  void park_blocked();
  GroupKey group_of(const Message& message);
  void begin_turn(GroupKey group, Position position);
  // False: the first message is not a retry that has to wait.
  bool park_if_not_due();
  // Also those that have expired, which the queue then drops. Returns whether there were any.
  bool return_due();
  // Returns whether the turn of any had come.
  bool return_deferred();
  void return_all();
  void wake_at(std::uint64_t time_ms);

  QueueCore& core_;
  HeadDropper& dropper_;
  ParkedMessages& parked_;
  QueueFeatures settings_;
  const std::uint64_t seed_;
  Next last_answer_ = Next::kNone;
  GroupKey next_group_ = 0;       // of the first ready message
  Limit reached_ = Limit::kNone;  // which leaves a consumer idle
  std::set<runtime::Address> movers_;
  std::string header_buffer_;
  std::unique_ptr<runtime::Timer> timer_;
  std::uint64_t timer_due_ms_ = Rules::kNone;
};

}  // namespace ringtail::queue
