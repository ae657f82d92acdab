// Limits how many replicated queues are told at a time that an idle channel has ended. Each of them
// commits an entry for that, so a channel that has published to thousands of queues would otherwise
// hold up all other clients of their shards and links.
//
// Owned by Departures, on its shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>

#include "broker/runtime/shard.h"
#include "cluster/metadata/records.h"

namespace ringtail::broker {

class DeparturePacer final : private runtime::TurnTask {
 public:
  // So many queues may have yet to answer.
  static constexpr std::size_t kAwaitedMax = 256;
  // While departures wait, those without an answer give up their places this often.
  static constexpr std::uint64_t kPeriodMs = 100;

  struct Departure {
    std::shared_ptr<const cluster::metadata::QueueRecord> queue;
    runtime::ActorId channel;
  };
  // Of a departure that has begun, for finish(). 0: none.
  using Ticket = std::uint64_t;
  using Begin = std::function<void(const Departure&, Ticket)>;

  // `begin` is called for deferred departures, oldest first, at the end of a turn.
  DeparturePacer(runtime::Shard& shard, Begin begin);

  // 0: the departure has been deferred.
  Ticket admit(Departure departure);
  void finish(Ticket ticket);
  std::size_t deferred() const { return deferred_.size(); }

 private:
  void next_period();
  void turn_end() noexcept override;

  runtime::Shard& shard_;
  const Begin begin_;
  const std::unique_ptr<runtime::Timer> timer_;  // runs while departures are deferred
  std::deque<Departure> deferred_;
  Ticket period_ = 1;
  std::size_t awaited_ = 0;  // of this period
};

}  // namespace ringtail::broker
