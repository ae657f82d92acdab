// Judges the deliveries of one classic or quorum queue: order, duplicates, the `redelivered` flag
// and purges. The ledger judges loss.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/product/master_watch.h"

namespace ringtail::sim::product {

// What a queue's features change about its deliveries.
struct DeliveryTraits {
  bool reorders = false;              // by retries or groups
  bool has_unseen_consumers = false;  // they do not report to the checker
  bool receives_duplicates = false;   // from a shovel, a move or the like
  bool single_active = false;
  bool exclusive = false;  // all of its consumers are
};

// Lives as long as the scenario's fibers.
class DeliveryChecker {
 public:
  struct Delivery {
    const Message* message = nullptr;
    const Subscription* subscription = nullptr;
    std::optional<bool> redelivered;
    Ms time = 0;
    std::optional<Settlement> settlement = {};  // set by the consumer
  };

  DeliveryChecker(Scenario& scenario, QueueHistory& queue);

  Delivery& delivered(const Message& message, const Subscription& subscription,
                      std::optional<bool> redelivered);
  // The broker has just confirmed the subscription.
  void subscribed(const Subscription& subscription);
  // Whether it must still have the deliveries and the role that it has been given since then.
  bool is_attached(const Subscription& subscription, Ms since = 0);
  // A purge has just been answered.
  void purged(Ms requested);
  // Sets `time` once nothing that a closed connection of this node has sent can still be under way.
  void set_when_quiet(std::uint32_t node, Ms& time);

  DeliveryTraits traits;
  MasterWatch master;

 private:
  struct Purge {
    Ms requested = 0;
    Ms answered = 0;
    std::set<std::size_t> survivors = {};
  };

  void check_repeat(const Delivery& earlier, const Delivery& delivery);
  void check_order(const Delivery& delivery);
  void check_skipped(const Delivery& delivery);
  void check_needless_flag(const Delivery& delivery);
  void check_purge(Purge& purge, const Delivery& delivery);
  void check_single_active(const Delivery& delivery);
  bool may_be_enqueued_twice(const Message& message) const;
  bool had_only_handovers(const Delivery& delivery);
  // How many messages the other consumers may have held at some moment between these times.
  std::size_t held_by_others(const Delivery& delivery, Ms from, Ms to) const;
  void fail(const Delivery& delivery, const std::string& how);

  Scenario& s_;
  QueueHistory& queue_;
  std::deque<Delivery> deliveries_;
  std::map<std::size_t, std::vector<const Delivery*>> by_message_;
  std::vector<Purge> purges_;
};

}  // namespace ringtail::sim::product
