// Sends the publishes of one session as its shard's work budget admits them. While more than a
// little waits here, the session's connection is not read, so the rest waits in the socket.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstdint>

#include "broker/queue_client/queue_link.h"
#include "broker/queue_client/work_budget.h"

namespace ringtail::broker {

class QueueClientOwner;
struct QueueClientServices;

// Part of a QueueClient, which outlives it with the arguments of the constructor.
class PublishFlow final : private WorkBudget::Flow {
 public:
  PublishFlow(const QueueClientServices& services, QueueClientOwner& owner,
              const runtime::Address& address)
      : services_(services), owner_(owner), address_(address) {}
  PublishFlow(const PublishFlow&) = delete;
  PublishFlow& operator=(const PublishFlow&) = delete;

  bool is_throttled() const { return throttled_; }

  // The link has unsent publishes. Call send_admitted() after the last link.
  void add(QueueLink& link);
  void send_admitted();
  // These three do not ask the budget, because something must follow the publishes.
  void send_now(QueueLink& link);
  void send_all_now();
  void send_unconfirmed_now();

  // The link's queue has settled its publishes up to this number.
  void settle(QueueLink& link, std::uint64_t up_to);
  void close();

 private:
  using Links = boost::intrusive::list<
      QueueLink, boost::intrusive::member_hook<QueueLink, QueueLink::Hook, &QueueLink::in_flow>,
      boost::intrusive::constant_time_size<false>>;

  void take_turn(WorkBudget::Grant grant) override;
  // Up to a little more than a quantum.
  std::uint64_t unsent_cost();
  void use(WorkBudget::Grant grant);
  std::uint64_t send(QueueLink& link, WorkBudget::Grant grant);
  void set_throttled(bool throttled);

  const QueueClientServices& services_;
  QueueClientOwner& owner_;
  const runtime::Address& address_;
  Links links_;  // in the order of their turns
  bool waiting_ = false;
  bool throttled_ = false;
};

}  // namespace ringtail::broker
