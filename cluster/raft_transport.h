// Carries Raft's messages over the control links.
#pragma once

#include <string>
#include <utility>

#include "cluster/control_kinds.h"
#include "cluster/link/control_bus.h"
#include "cluster/raft/transport.h"

namespace ringtail::cluster {

// Owned by the ControlPlane, on the control shard.
class RaftTransport final : public raft::Transport {
 public:
  // Both outlive it. Nothing is sent while `withdrawn` is set.
  RaftTransport(ControlBus& links, const bool& withdrawn) : links_(links), withdrawn_(withdrawn) {}

  void send(runtime::NodeId to, std::string header, runtime::Bytes body) override {
    if (withdrawn_) return;
    runtime::OutChain out;
    if (!body.empty()) out.append(std::move(body));
    links_.send(to, kRaftMessage, header, out);
  }
  bool is_transferring(runtime::NodeId to) const override { return links_.is_transferring(to); }

 private:
  ControlBus& links_;
  const bool& withdrawn_;
};

}  // namespace ringtail::cluster
