// Decides what happens to the wills of one vhost, on the shard of the master of their queue. It
// publishes a will when its connection asks for that, when the incarnation of the connection's node
// ends, or when another connection takes the client id.
//
// Only the connection that owns the current will can publish it. Every request may be repeated.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "broker/mqtt_cluster/letters.h"
#include "broker/mqtt_cluster/will_log.h"
#include "broker/mqtt_cluster/will_table.h"
#include "broker/topology/declarations.h"

namespace ringtail::broker {

class WillKeeper final : private WillLog::Reader {
 public:
  WillKeeper(const SessionServices& services, queue::QueueRegistry& queues,
             const cluster::metadata::QueueRecord& queue, const runtime::Address& address);

  WillLog& log() { return log_; }
  // A request may get no reply. Its sender then repeats it.
  void handle(const WillRequest& request);
  // An incarnation of a node has ended.
  void check_owners();

 private:
  struct Waiter {
    std::string client_id;
    std::uint64_t request = 0;
    WillReply::Outcome outcome = WillReply::Outcome::kDone;
    bool connects = false;  // its own publishes must follow the earlier will
  };

  void on_entry(WillRecord record, const queue::MessageRef& entry) override;
  void on_log_changed() override;

  WillReply::Outcome connect(const WillRequest& request);
  void write(const WillRecord& record, const queue::MessageRef& will);
  void remove(const std::string& client_id) { write({.client_id = client_id}, {}); }
  void end(const WillTable::Will& will, std::uint32_t delay_s);
  Refusal refuse(const WillTable::Will& will, bool delayed) const;
  bool is_up(runtime::NodeId node, std::uint64_t life) const;
  bool answer_if_done(const runtime::Address& to, const Waiter& waiter);
  void schedule();
  void act();
  std::uint64_t now_ms() const { return services_.shard.env().clock().monotonic_ms(); }

  const SessionServices& services_;
  const std::string vhost_;
  const runtime::Address address_;
  WillTable table_;
  WillLog log_;
  std::map<runtime::Address, Waiter> waiters_;
  std::unique_ptr<runtime::Timer> timer_;
  std::uint64_t acts_from_ms_ = 0;  // 0: the log is not loaded
};

}  // namespace ringtail::broker
