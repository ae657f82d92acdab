// Closes the client connections of a node in maintenance mode without repeating their work
// (docs/decisions/0081-gentle-drain.md).
//
// Deliveries stop at once. A consumer's connection is closed when it has acknowledged what it
// holds. Other connections stay until that is true on every shard, because a worker may publish its
// result or await a reply on a second connection. The grace period bounds both waits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "broker/runtime/letter.h"
#include "broker/runtime/timer.h"
#include "broker/shard/drain_limits.h"

namespace ringtail::broker {

class BrokerShard;
class ClientConnection;

// One for each BrokerShard, on its thread.
class ClientDrain {
 public:
  explicit ClientDrain(BrokerShard& shard);

  // For the next start(). A drain that is running can only be shortened.
  void set_limits(const DrainLimits& limits);
  void start();
  // Connections that are still open return to normal service.
  void cancel();
  // kConsumersFinished or kConsumersResumed.
  void handle(const runtime::Letter& letter);

  bool running() const { return running_; }
  std::size_t interrupted() const { return interrupted_; }  // by the latest drain
  std::size_t connections_left() const {
    return working_.size() + idle_.size() + due_.size() + closing_.size();
  }
  // `done` runs when the drain may have advanced, or inside this call if none is running.
  void after_next_tick(std::function<void()> done);

 private:
  using ConnectionIds = std::deque<std::uint64_t>;
  // A connection that waits for its last confirms and for its queues.
  struct Closing {
    std::uint64_t id = 0;
    std::uint64_t since_ms = 0;
    bool flushed = false;
  };

  void tick();
  void check_working();
  void release_idle();
  void begin_closes();
  // Returns whether the connection has left `closing_`.
  bool advance(Closing& closing);
  void finish();
  void wake_waiters();
  // Null if it has ended or is ending.
  ClientConnection* open_connection(std::uint64_t id);
  std::uint64_t now_ms() const;
  bool is_overdue() const { return now_ms() >= deadline_ms_; }

  BrokerShard& shard_;
  const std::unique_ptr<runtime::Timer> timer_;
  DrainLimits limits_;
  bool running_ = false;
  bool announced_ = false;  // kConsumersFinished has been sent
  std::uint64_t deadline_ms_ = 0;
  std::uint64_t last_tick_ms_ = 0;
  std::uint64_t last_close_ms_ = 0;
  std::size_t initial_count_ = 0;
  std::size_t interrupted_ = 0;  // connections that were closed with something outstanding

  ConnectionIds working_;  // they may hold deliveries
  ConnectionIds idle_;     // they wait for the consumers of all shards
  ConnectionIds due_;      // they wait for their turn to close
  std::vector<Closing> closing_;
  std::set<std::uint16_t> finished_shards_;
  std::vector<std::function<void()>> waiters_;
};

}  // namespace ringtail::broker
