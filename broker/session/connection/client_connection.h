// The part of a client connection that no protocol changes: admission, its sessions, flow control,
// exclusive queues and listings. Each protocol derives its connection from this.
//
// Owned by its shard's ConnectionSet. Lifecycle: request_admission(), mark_open(), begin_close(),
// close the sessions and delete_exclusive_queues(), remove().
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/session/connection/client_socket.h"
#include "broker/session/connection/connection_info.h"
#include "broker/session/connection/input_clock.h"
#include "broker/session/holds/connection_hold.h"
#include "broker/session/services.h"
#include "broker/topology/topology_client.h"

namespace ringtail::broker {

class ExternalAccess;
class Session;
class Subscriptions;
struct Admitted;

class ClientConnection : public runtime::Actor {
 public:
  ~ClientConnection() override;
  ClientConnection(const ClientConnection&) = delete;
  ClientConnection& operator=(const ClientConnection&) = delete;

  const SessionServices& services() const { return services_; }
  const ClientIdentity& identity() const { return identity_; }
  std::uint64_t id() const { return identity_.connection; }
  const std::string& user() const { return identity_.user; }
  const std::string& vhost() const { return identity_.vhost; }
  bool is_open() const { return open_; }
  // Whether the user may publish with another user's user_id.
  bool may_impersonate() const;
  bool has_socket() const { return socket_ != nullptr && socket_->has_stream(); }
  // The present incarnation of its node, as far as this shard knows. 0: it is declared down.
  std::uint64_t node_incarnation() const;

  // --- for its shard ---
  // Closes it on behalf of the node or an operator.
  virtual void close_forced(const std::string& reason) = 0;
  virtual void shut_down();
  // An alarm, or `hold`, may have begun or ended.
  virtual void alarm_changed() {}
  void peer_changed(runtime::NodeId node, bool up);
  void peer_reached(runtime::NodeId node, bool reached);
  void peer_congested(runtime::NodeId node, bool congested);
  // The node has lost the majority: closes the connection if it uses a replicated queue.
  virtual void node_cut_off();
  // node_incarnation() may have changed.
  virtual void own_node_changed() {}
  // Takes an exclusive queue. False: the connection is closing, so the caller must delete it.
  bool own_queue(QueueRecordPtr queue);
  void disown_queue(runtime::Qid qid);
  // The number of sessions, for the connection registry. The next change is reported again.
  std::uint32_t take_session_count();
  // The shard stops: ends all sessions without closing anything else.
  void abort_sessions();
  void receive(runtime::LetterPtr letter) noexcept final;

  // --- for listings ---
  // "peer:port -> host:port".
  std::string name() const;
  ConnectionInfo info() const;
  ConnectionFigures figures() const;
  // In the order of their numbers.
  std::vector<ChannelInfo> channel_infos() const;
  std::vector<ChannelFigures> channel_figures() const;
  // Adds its traffic since the last call to its vhost's totals, and returns its current rates.
  VhostTraffic::PerSecond report_traffic();

  // --- for its sessions ---
  // Call this before making a session that the client has asked for.
  Refusal refuse_session() const {
    return services_.connection_budget.refuse_channel(sessions_.size());
  }
  void add_session(Session& session);
  // Asks the user's back end, then calls Session::permission_known() of the session of that number.
  void ask_permission(std::uint16_t session, const AccessQuestion& question);
  // An event about this connection. `headers` are added to those that identify it.
  void publish_event(std::string_view key, amqp::FieldTable headers) const;
  std::uint32_t session_count() const { return static_cast<std::uint32_t>(sessions_.size()); }
  // The time of the last input or delivery, which is exact enough for rates.
  std::uint64_t now_ms() const { return now_ms_; }
  void read_clock() { now_ms_ = services_.shard.env().clock().monotonic_ms(); }
  InputClock& input_clock() { return input_clock_; }
  bool output_has_room() const { return socket_ == nullptr || socket_->has_room(); }
  bool output_overflows() const { return socket_ != nullptr && socket_->overflows(); }
  // The bytes that one consumer may be sent ahead of what is written.
  std::uint64_t window_per_consumer(bool remote) const;
  void count_consumers(int change);
  // The total of what its consumers hold.
  std::size_t& consumer_bytes() { return consumer_bytes_; }
  void count_full_links(int change);
  // Subscriptions::output_written() is called when the output has room.
  void await_output(Subscriptions& subscriptions) { awaiting_output_.push_back(&subscriptions); }

  // Whether its sessions wait for a held queue.
  ConnectionHold hold;

 protected:
  // `socket` is a member of the derived class, or null for a client inside the node.
  ClientConnection(const SessionServices& services, ClientSocket* socket);

  // The answer to request_admission(), perhaps inside that call. Empty: it is admitted.
  virtual void on_admission(Refusal refusal) = 0;
  // is_throttled() may have changed.
  virtual void on_throttle_changed() {}
  // The queues have requeued the deliveries of the session that close_session() waited for.
  virtual void on_session_closed(std::uint16_t /*number*/) {}
  // is_released() has become true.
  virtual void on_released() = 0;
  virtual void on_token_expired() {}
  // Any letter that this class does not know.
  virtual void on_letter(runtime::Letter& /*letter*/) {}
  // "address:port" of both ends.
  virtual std::string peer_name() const { return socket_->stream().peer_name(); }
  virtual std::string local_name() const { return socket_->stream().local_name(); }
  // Adds the state and what only the protocol knows.
  virtual void describe(ConnectionInfo& info) const = 0;
  virtual void describe_channels(std::vector<ChannelInfo>& /*channels*/) const {}

  void set_user(std::string user, bool may_all = false) {
    identity_.user = std::move(user);
    identity_.may_all = may_all;
  }
  const runtime::Address& address() const { return address_; }
  void set_principal(Principal principal);
  // Replaces the user's token. Other credentials do not expire, so any secret is accepted.
  void update_secret(std::string secret, const Authenticator::VerdictDone& done);
  // Checks the vhost, then the connection limits, then the user's access, as RabbitMQ does.
  // The link of a standby needs only the vhost; its connection checks the user.
  void request_admission(std::string vhost, bool is_standby_link = false);
  void mark_open();
  // Frees its place under the connection limits, and refuses new exclusive queues.
  void begin_close();
  // Nothing reaches it afterwards, and it is destroyed at the end of the turn.
  void remove();
  bool removed() const { return removed_; }

  // Ends a session, which must stay alive until the end of the turn. With `wait`, returns a ticket
  // if on_session_closed() will follow; otherwise 0.
  std::uint64_t close_session(Session& session, bool wait);
  void stop_waiting(std::uint64_t ticket) { closing_.erase(ticket); }
  void stop_waiting() { closing_.clear(); }
  void delete_exclusive_queues();
  bool is_deleting_queues() const { return deletes_awaited_ > 0; }
  // No closed session and no exclusive queue is waited for.
  bool is_released() const { return deletes_awaited_ == 0 && closing_.empty(); }

  // A queue that it publishes to is behind, so its input should not be read.
  bool is_throttled() const { return full_links_ > 0; }
  // Call this after each write: consumers get credit for what has been written.
  void grant_credit();

 private:
  friend class DrainingConnection;

  struct ClosingSession {
    std::uint16_t number = 0;
    QueueClient::Notices notices;
  };

  void admitted(const Admitted& reply);
  Refusal refusal_of(const Admitted& reply) const;
  void publish_connection_event(std::string_view key) const;
  void publish_session_event(std::string_view key, const Session& session) const;
  void session_count_changed();
  void for_each_session(const std::function<void(Session&)>& visit);
  void notice_received(std::uint64_t ticket, runtime::NodeId from);
  void stop_waiting_for(runtime::NodeId node);

  const SessionServices& services_;
  ClientSocket* const socket_;
  const runtime::Address address_;
  ConnectionBudget::Share memory_{services_.connection_budget, ConnectionBudget::kConnectionBytes};
  ClientIdentity identity_;
  std::unique_ptr<ExternalAccess> external_;  // null: its permissions are in the metadata
  bool tagged_impersonator_ = false;          // by a back end that only authenticates
  const std::uint64_t connected_at_ms_;
  std::uint64_t now_ms_ = 0;
  InputClock input_clock_{services_.shard.env().clock()};
  bool registered_ = false;  // the connection registry has been asked to admit it
  bool open_ = false;
  bool leaving_ = false;
  bool removed_ = false;
  bool count_changed_ = false;
  int consumers_ = 0;
  int full_links_ = 0;
  std::size_t consumer_bytes_ = 0;
  std::optional<runtime::MemoryAccount> output_;  // from its first consumer on
  std::map<std::uint16_t, Session*> sessions_;
  std::vector<Subscriptions*> awaiting_output_;
  std::map<std::uint64_t, ClosingSession> closing_;  // by ticket
  std::uint64_t last_ticket_ = 0;
  std::vector<QueueRecordPtr> exclusive_queues_;
  std::size_t deletes_awaited_ = 0;
};

}  // namespace ringtail::broker
