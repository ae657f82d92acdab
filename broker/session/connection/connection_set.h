// Owns the client connections of one shard, whatever their protocol. Used on that shard's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/queue_client/letter_kinds.h"
#include "broker/runtime/shard.h"

namespace ringtail::broker {

class ClientConnection;

// To the listener: one of the sockets that it accepted has been closed.
struct ConnectionEnded : runtime::Letter {
  ConnectionEnded() : Letter(kConnectionEnded) {}
};

class ConnectionSet final : private runtime::TurnTask {
 public:
  using Visit = std::function<void(ClientConnection&)>;

  // `on_destroyed` runs at the end of each turn in which connections were destroyed.
  ConnectionSet(runtime::Shard& shard, std::function<void()> on_destroyed);
  ~ConnectionSet();
  ConnectionSet(const ConnectionSet&) = delete;
  ConnectionSet& operator=(const ConnectionSet&) = delete;

  // Unique while the node runs, and never 0.
  std::uint64_t new_id();
  bool is_local_id(std::uint64_t id) const { return id >> kShardShift == shard_.id().value; }

  // Only if accepts_clients().
  template <typename Connection>
  Connection& add(std::unique_ptr<Connection> connection) {
    Connection& added = *connection;
    connections_.emplace(added.id(), std::move(connection));
    return added;
  }
  // The connection is destroyed at the end of the turn.
  void remove(ClientConnection& connection);
  void report_socket_closed();

  std::size_t size() const { return connections_.size(); }
  ClientConnection* find(std::uint64_t id);
  // `visit` may end connections.
  void for_each(const Visit& visit);
  // Visits up to `limit` connections with ids above `after`, oldest first, and must not end any.
  // Returns the last id, or 0 if none is left.
  std::uint64_t visit_some(std::uint64_t after, std::size_t limit, const Visit& visit);
  void close_if(const std::function<bool(const ClientConnection&)>& which,
                const std::string& reason);

  bool accepts_clients() const { return !shutting_down_ && !drained_; }
  bool shutting_down() const { return shutting_down_; }
  bool drained() const { return drained_; }
  void set_drained(bool drained) { drained_ = drained; }
  // Closes all connections.
  void shut_down();

  // The connection registry hears the new number at the end of the turn.
  void session_count_changed(std::uint64_t id);

  // Reserves a place for a failed login that waits for its answer. False: too many wait already.
  bool hold_refusal();
  void release_refusal() { --refusals_held_; }
  // The total of all LoginInput objects.
  std::size_t& login_input_bytes() { return login_input_bytes_; }
  // The total of all ConnectionHold objects.
  std::size_t& kept_bytes() { return kept_bytes_; }

 private:
  // An id has its shard's number above this bit.
  static constexpr int kShardShift = 48;

  void turn_end() noexcept override;
  void report_session_counts();

  runtime::Shard& shard_;
  const std::function<void()> on_destroyed_;
  std::uint64_t next_id_ = 1;
  std::size_t login_input_bytes_ = 0;
  std::size_t kept_bytes_ = 0;
  std::map<std::uint64_t, std::unique_ptr<ClientConnection>> connections_;
  std::vector<std::unique_ptr<ClientConnection>> removed_;  // may still be on the stack
  std::vector<std::uint64_t> recounted_;
  std::size_t refusals_held_ = 0;
  bool shutting_down_ = false;
  bool drained_ = false;
};

}  // namespace ringtail::broker
