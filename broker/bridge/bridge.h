// A bridge is one running shovel or federation link. This base class connects its two endpoints,
// relays messages between them, reconnects after a failure and stops gracefully. A derived class
// declares what the bridge needs and rewrites the messages.
//
// Owned by its shard's BridgeRunner.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/bridge/endpoint.h"
#include "broker/bridge/relay.h"
#include "broker/message/json_table.h"

namespace ringtail::broker {

struct BridgeOptions {
  std::string name;  // for the log and as the connection name
  std::vector<AmqpUri> sources;
  std::vector<AmqpUri> destinations;
  RelayOptions relay;
  std::uint64_t reconnect_delay_ms = 0;  // 0: it does not reconnect
};

struct BridgeStatus {
  enum class State : std::uint8_t { kStarting, kRunning, kTerminated };

  State state = State::kStarting;
  std::string reason;    // why it terminated, or why it is blocked
  bool blocked = false;  // it runs, but the destination refuses messages
  std::uint64_t since_ms = 0;
  std::uint64_t instance = 0;  // the counts start at 0 with each instance
  RelayCounts counts;
  std::uint64_t pending = 0;
  std::string source_uri;
  std::string destination_uri;
};

class Bridge : private RelayOwner {
 public:
  using Done = std::function<void()>;

  virtual ~Bridge();
  Bridge(const Bridge&) = delete;
  Bridge& operator=(const Bridge&) = delete;

  void start(std::uint64_t delay_ms);
  // Finishes the messages in flight first, for a bounded time. With `removed`, the bridge will not
  // run anywhere again. `done` never runs inside the call, and may destroy the bridge. Only the
  // first call counts.
  void stop(bool removed, Done done);
  // Closes the connections at once, and reconnects after the delay.
  void fail(const std::string& reason);
  BridgeStatus status() const;
  // Adds what only this kind of bridge knows to a status row.
  virtual void describe(Json& /*row*/) const {}
  // For a federated exchange: one of its bindings was added or removed.
  virtual void binding_changed(const cluster::metadata::BindingRecord& /*binding*/,
                               bool /*added*/) {}

  // The longest time that stop() takes.
  static constexpr std::uint64_t kStopMs = 3000;

 protected:
  Bridge(const BridgeServices& services, BridgeOptions options);

  // Both endpoints are open. Declare what is needed, then call run().
  virtual void on_connected() = 0;
  // After each round of work while it runs.
  virtual void on_progress() {}
  // Whether an unroutable message means that the destination must be declared again.
  virtual bool needs_destination_queue() const { return false; }
  // Deletes what the bridge created at the source. It is called when the bridge is removed.
  virtual void clean_up(const Done& done) { done(); }

  // Starts the relay. The consumer follows set_consuming().
  void run(ConsumeRequest request, const Done& done);
  void set_consuming(bool wanted);
  bool is_running() const { return state_ == State::kRunning; }

  const SessionServices& services() const { return services_.sessions; }
  // These are valid from on_connected() until the connections close.
  Endpoint& source() { return *source_; }
  Endpoint& destination() { return *destination_; }
  Relay& relay() { return *relay_; }
  const AmqpUri& source_uri() const { return options_.sources[source_index_]; }
  const AmqpUri& destination_uri() const { return options_.destinations[destination_index_]; }
  std::uint64_t forwarded() const { return counts_.forwarded; }

 private:
  enum class State : std::uint8_t {
    kWaiting,     // for its start, or to reconnect
    kConnecting,  // and declaring
    kRunning,
    kDraining,  // it stops, and finishes the messages in flight
    kCleaning,
    kClosing,
    kClosed,  // its endpoints are about to be destroyed
  };

  void on_timer();
  void connect();
  std::unique_ptr<Endpoint> make_endpoint(const AmqpUri& uri, bool is_source);
  void update_consumer();
  void close();
  void close_endpoints();
  void closed();
  void report(BridgeStatus::State state, const std::string& reason);

  void on_relay_progress() final;
  void on_refused(const std::string& reason, bool unroutable) final;

  const BridgeServices& services_;
  const BridgeOptions options_;
  const std::uint64_t instance_;
  State state_ = State::kWaiting;
  std::unique_ptr<runtime::Timer> timer_;
  std::size_t source_index_ = 0;
  std::size_t destination_index_ = 0;
  RelayCounts counts_;
  // The endpoints report to the relay, so they are destroyed first.
  std::optional<Relay> relay_;
  std::unique_ptr<Endpoint> source_;
  std::unique_ptr<Endpoint> destination_;
  int closes_awaited_ = 0;  // -1: the endpoints have yet to be told

  ConsumeRequest request_;
  bool consumer_wanted_ = false;
  bool consuming_ = false;
  bool consumer_changing_ = false;

  Done on_stopped_;  // null: it is not stopping
  bool removed_ = false;
  BridgeStatus::State shown_state_ = BridgeStatus::State::kStarting;
  std::uint64_t since_ms_;
  std::string reason_;
  std::string logged_failure_;
  std::string refusal_;
  std::uint64_t refusal_logged_ms_ = 0;
};

}  // namespace ringtail::broker
