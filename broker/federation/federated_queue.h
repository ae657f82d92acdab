// The link that feeds one queue from an upstream queue. It consumes there, at a lower priority than
// the upstream's own consumers, only while the local queue is empty and a local consumer waits.
// It runs on the shard of the queue's master.
#pragma once

#include <functional>
#include <memory>

#include "broker/bridge/bridge.h"
#include "broker/federation/federation_plan.h"

namespace ringtail::broker {

class FederatedQueue final : public Bridge {
 public:
  // `is_starved` tells whether the local queue wants messages now.
  FederatedQueue(const BridgeServices& services, FederationLink link,
                 std::function<bool()> is_starved);

 private:
  void on_connected() override;
  void on_progress() override { set_consuming(is_starved_()); }
  bool needs_destination_queue() const override { return true; }
  queue::MessageRef transform(const queue::MessageRef& message, bool redelivered) override;

  const FederationLink link_;
  const std::function<bool()> is_starved_;
  std::unique_ptr<runtime::Timer> demand_timer_;
};

}  // namespace ringtail::broker
