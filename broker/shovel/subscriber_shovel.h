// A shovel that carries broadcasts and replies between this cluster and another broker, for
// `migrate --follow`. Messages keep their exchange and routing key, and reach only subscribers:
// exclusive and auto-delete queues, and the queues that the definition names. The other queues get
// their copies through shovels of their own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/bridge/bridge.h"
#include "broker/shovel/reply_proxies.h"
#include "broker/shovel/shovel_definition.h"

namespace ringtail::broker {

class SubscriberShovel final : public Bridge {
 public:
  SubscriberShovel(const BridgeServices& services, const std::string& vhost,
                   const std::string& name, ShovelDefinition definition);

  void describe(Json& row) const override;
  void binding_changed(const cluster::metadata::BindingRecord& binding, bool added) override;

 private:
  // The round trip that asks the other broker whether it has routed what it does not confirm.
  enum class Probe : std::uint8_t { kNone, kSent, kAnswered };

  void watch_confirms();
  void on_connected() override;
  void on_destination_reconnected() override;
  void clean_up(const Done& done) override;
  bool skips(const MessageFault& fault, const queue::Message* message) override;
  queue::MessageRef transform(const queue::MessageRef& message, bool redelivered) override;
  void before_publish(const queue::Message& message) override;
  std::string reason_to_wait(const queue::Message& message) const override;
  bool retries_rejected(const queue::Message& message) override;

  queue::MessageRef for_this_cluster(const queue::MessageRef& message) const;
  queue::MessageRef for_other_broker(const queue::MessageRef& message);
  // In this cluster.
  std::vector<const cluster::metadata::QueueRecord*> queues_reached_by(
      const queue::Message& message) const;
  bool is_down(const cluster::metadata::QueueRecord& queue) const;
  bool reaches_migrated_queue(const queue::Message& message) const;
  std::uint64_t now_ms() const { return services().shard.env().clock().monotonic_ms(); }

  const ShovelDefinition definition_;
  const bool sends_;         // its source is in this cluster
  const std::string vhost_;  // of the end in this cluster
  std::optional<ReplyProxies> proxies_;
  // When the other broker last lacked each of these exchanges.
  std::map<std::string, std::uint64_t, std::less<>> missing_exchanges_;
  std::size_t unanswered_binding_bytes_ = 0;
  std::unique_ptr<runtime::Timer> confirm_timer_;
  Probe probe_ = Probe::kNone;
  std::uint64_t probe_ms_ = 0;  // when it was sent, or answered
  std::uint64_t unconfirmed_ = 0;
  std::uint64_t withheld_ = 0;
  std::uint64_t rejected_ = 0;  // and not retried
};

}  // namespace ringtail::broker
