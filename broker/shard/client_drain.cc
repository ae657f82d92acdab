#include "broker/shard/client_drain.h"

#include <algorithm>
#include <utility>

#include "broker/queue_client/departures.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/log/log.h"
#include "broker/session/connection/client_connection.h"
#include "broker/session/connection/connection_set.h"
#include "broker/session/connection/draining_connection.h"
#include "broker/shard/bridge_runner.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/shard_letters.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kDrainTickMs = 10;
constexpr std::size_t kDrainChecksPerTick = 500;
constexpr const char* kMaintenanceReason = "Node was put into maintenance mode";

}  // namespace

ClientDrain::ClientDrain(BrokerShard& shard)
    : shard_(shard),
      timer_(shard.shard().env().timers().make([this] { tick(); })),
      limits_{shard.config().drain_grace_period_s * 1000} {}

void ClientDrain::set_limits(const DrainLimits& limits) {
  if (running_) {
    deadline_ms_ = std::min(deadline_ms_, now_ms() + limits.grace_ms);
    limits_.step_ms = std::min(limits_.step_ms, limits.step_ms);
  } else {
    limits_ = limits;
  }
}

void ClientDrain::start() {
  shard_.connections().set_drained(true);
  shard_.connections().for_each([this](ClientConnection& connection) {
    if (!connection.is_open()) return connection.close_forced(kMaintenanceReason);
    DrainingConnection(connection).stop_deliveries();
    working_.push_back(connection.id());
  });
  running_ = true;
  interrupted_ = 0;
  initial_count_ = working_.size();
  last_tick_ms_ = last_close_ms_ = now_ms();
  deadline_ms_ = now_ms() + limits_.grace_ms;
  timer_->start(kDrainTickMs, kDrainTickMs);
}

void ClientDrain::cancel() {
  shard_.connections().set_drained(false);
  for (const Closing& closing : std::exchange(closing_, {})) {
    if (ClientConnection* connection = shard_.connections().find(closing.id)) {
      DrainingConnection(*connection).hold_input(false);
    }
  }
  shard_.connections().for_each(
      [](ClientConnection& connection) { DrainingConnection(connection).resume_deliveries(); });
  working_.clear();
  idle_.clear();
  due_.clear();
  if (std::exchange(announced_, false)) {
    post_to_shards<runtime::Letter>(shard_.shard(), shard_.shards(), kConsumersResumed);
  }
  finish();
  wake_waiters();
}

void ClientDrain::handle(const runtime::Letter& letter) {
  if (letter.kind == kConsumersFinished) {
    finished_shards_.insert(letter.from.shard.value);
  } else {
    finished_shards_.erase(letter.from.shard.value);
  }
}

void ClientDrain::after_next_tick(std::function<void()> done) {
  if (!running_) return done();
  waiters_.push_back(std::move(done));
}

void ClientDrain::tick() {
  for (Closing& closing : std::exchange(closing_, {})) {
    if (!advance(closing)) closing_.push_back(closing);
  }
  check_working();
  release_idle();
  begin_closes();
  last_tick_ms_ = now_ms();
  const bool queues_know =
      shard_.departures().lines() == 0 || now_ms() >= last_close_ms_ + limits_.step_ms;
  if (announced_ && connections_left() == 0 && queues_know) finish();
  wake_waiters();
}

void ClientDrain::check_working() {
  const bool overdue = is_overdue();
  for (std::size_t left = std::min(working_.size(), kDrainChecksPerTick); left > 0; --left) {
    const std::uint64_t id = working_.front();
    working_.pop_front();
    ClientConnection* const connection = open_connection(id);
    if (connection == nullptr) continue;
    const DrainingConnection client(*connection);
    if (!overdue && client.holds_deliveries()) {
      working_.push_back(id);
    } else if (connection->has_socket() && client.consumes_lasting_queue()) {
      due_.push_back(id);
    } else {
      idle_.push_back(id);
    }
  }
}

// Shovels and federation links that move to another node finish their messages by themselves.
void ClientDrain::release_idle() {
  if (!announced_ && connections_left() == idle_.size() &&
      (is_overdue() || !shard_.bridges().is_changing())) {
    announced_ = true;
    post_to_shards<runtime::Letter>(shard_.shard(), shard_.shards(), kConsumersFinished);
  }
  if (finished_shards_.size() < shard_.shards() && !is_overdue()) return;
  due_.insert(due_.end(), idle_.begin(), idle_.end());
  idle_.clear();
}

// One connection per tick, or as many as it takes to reach all of them within a step.
void ClientDrain::begin_closes() {
  std::uint64_t quota =
      1 + initial_count_ * (now_ms() - last_tick_ms_) / std::max(limits_.step_ms, kDrainTickMs);
  for (; quota > 0 && !due_.empty(); due_.pop_front()) {
    ClientConnection* const connection = open_connection(due_.front());
    if (connection == nullptr) continue;
    DrainingConnection(*connection).hold_input(true);
    closing_.push_back({due_.front(), now_ms()});
    --quota;
  }
}

bool ClientDrain::advance(Closing& closing) {
  ClientConnection* const connection = shard_.connections().find(closing.id);
  if (connection == nullptr) return true;
  DrainingConnection client(*connection);
  // A delivery may have been on its way when deliveries were stopped.
  if (!connection->is_open() || (client.holds_deliveries() && !is_overdue())) {
    client.hold_input(false);
    working_.push_back(closing.id);
    return true;
  }
  if (connection->has_socket()) client.hold_input(true);
  if (client.is_quiet() && !std::exchange(closing.flushed, true)) client.flush_queues();
  const bool quiet = client.is_quiet();
  if (!quiet && now_ms() < std::max(deadline_ms_, closing.since_ms + limits_.step_ms)) return false;
  if (!quiet || client.holds_deliveries()) ++interrupted_;
  client.close(kMaintenanceReason);
  last_close_ms_ = now_ms();
  return true;
}

void ClientDrain::finish() {
  timer_->stop();
  if (!std::exchange(running_, false) || interrupted_ == 0) return;
  runtime::log(runtime::LogLevel::kWarning, "node",
               "the drain closed {} connections with acknowledgements or confirms outstanding: "
               "its grace period or its timeout was too short",
               interrupted_);
}

void ClientDrain::wake_waiters() {
  for (const auto& done : std::exchange(waiters_, {})) done();
}

ClientConnection* ClientDrain::open_connection(std::uint64_t id) {
  ClientConnection* const connection = shard_.connections().find(id);
  return connection != nullptr && connection->is_open() ? connection : nullptr;
}

std::uint64_t ClientDrain::now_ms() const { return shard_.shard().env().clock().monotonic_ms(); }

}  // namespace ringtail::broker
