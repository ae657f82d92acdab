// What one channel can claim from the next master of one queue: its settlements that may not be
// committed yet, and whether the positions of its deliveries still name the same messages.
// docs/decisions/0080-reclaiming-deliveries.md numbers the rules (RC1 ...).
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "broker/runtime/shard.h"
#include "cluster/metadata/view.h"
#include "queue/common/gauged_size.h"
#include "queue/common/letters.h"

namespace ringtail::broker {

// RC2. Whether the master of `now` has taken over every position that the master of `before` gave.
bool keeps_positions(const cluster::metadata::QueueRecord& before,
                     const cluster::metadata::QueueRecord& now);

// Lives in the channel's QueueLink, and in Departures after the channel has ended.
class DeliveryClaims {
 public:
  // The channel, and the master that it talks to.
  struct Route {
    runtime::Shard& shard;
    const cluster::metadata::View& view;
    runtime::Address channel;
    const cluster::metadata::QueueRecord& queue;
  };

  // --- validity (RC2) ---

  // The master is about to deliver to the channel, in the present incarnation of the channel's
  // node.
  void note_incarnation(const Route& route);
  // Must see every record of the queue.
  void observe(std::shared_ptr<const cluster::metadata::QueueRecord> queue);
  // Whether the deliveries of the route's master can be claimed from a later one.
  bool outlive(const Route& former) const;
  // The channel leaves the master of that epoch, and the claims are due.
  void leave(std::uint64_t epoch);

  // --- claiming ---

  bool are_due() const { return due_; }
  // Claims these deliveries and the settlements. False: they have become invalid meanwhile.
  bool send(const Route& route, std::vector<queue::Claim> held);
  // The master has granted or refused them.
  void answered() { held_epoch_ = 0; }

  // --- settlements (RC4) ---

  void settled(queue::Position position, std::uint16_t delivery_count, queue::Settlement how) {
    // Only requeues can go on without end while the master commits nothing.
    if (position == 0 ||
        (how >= queue::Settlement::kRequeue && settled_.size() >= queue::kClaimedRequeuesMax))
      return;
    settled_.push_back({position, 0, delivery_count, how, false});
  }
  bool has_settlements() const { return !settled_.empty(); }
  // Enough have accumulated to be worth a call of commit_in_batches().
  bool has_batch() const { return unasked() >= kBatchMin; }
  // Both ask the master to report when the settlements that it was sent are committed.
  void commit_in_batches(const Route& route);
  void commit(const Route& route);
  void committed(const queue::SettlementsCommitted& reply) { forget(reply.request); }
  void forget_settlements() { forget(total()); }

 private:
  static constexpr std::size_t kBatchMin = 64;

  std::uint64_t total() const { return forgotten_ + settled_.size(); }
  std::uint64_t unasked() const { return total() - asked_; }
  void forget(std::uint64_t up_to);

  std::vector<queue::Claim> settled_;
  // Running totals of settlements.
  std::uint64_t forgotten_ = 0;
  std::uint64_t asked_ = 0;
  std::uint64_t asked_ms_ = 0;
  queue::GaugedSize memory_;
  std::shared_ptr<const cluster::metadata::QueueRecord> latest_;
  cluster::metadata::Life life_ = 0;
  std::uint64_t held_epoch_ = 0;   // 0: the present master knows of the deliveries
  std::uint64_t stable_from_ = 0;  // positions of this epoch and later ones are still valid
  bool due_ = false;
};

}  // namespace ringtail::broker
