#include "cluster/control/graceful_leave.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/limits.h"
#include "cluster/membership.h"

namespace ringtail::cluster {

using metadata::NodeDown;
using runtime::NodeId;
using runtime::Status;

void GracefulLeave::start(std::function<void()> done) {
  done_ = std::move(done);
  deadline_ms_ = self_.now_ms() + runtime::kLeaveTimeoutMs;
  tick();
}

void GracefulLeave::tick() {
  if (done_ == nullptr || transferring_) return;
  const raft::Configuration servers = self_.raft.members();
  const auto votes = [&](NodeId id) {
    return std::any_of(servers.begin(), servers.end(), [id](const raft::Server& server) {
      return server.id == id && server.role == raft::Role::kVoter;
    });
  };
  NodeId heir;  // must be up, because a stopped node may still be a voter
  self_.store().for_each_node([&](const auto& node) {
    if (!node->up || node->id == self_.id() || !votes(node->id)) return;
    if (heir.value == 0 || self_.bus().is_connected(node->id)) heir = node->id;
  });
  const bool others = heir.value != 0;
  if (others && self_.raft.leads() && self_.now_ms() < deadline_ms_) {
    transferring_ = true;
    self_.raft.transfer_leadership(heir, [this](const Status&) { transferring_ = false; });
    return;
  }
  if (!leases_.renounced()) {
    leases_.renounce();
    self_.owner.propose(
        NodeDown{self_.id(), self_.life, true}, [](const auto&) {}, true);
  }
  const bool over = self_.life == 0 &&
                    (!others || !votes(self_.id()) || stopped_keep_votes(servers, self_.store()));
  // CL14: the last witness has no majority to record its stop, and no queue depends on the record.
  const bool last_witness = self_.options.formation.witness && !others && self_.voters().size() > 1;
  if (over || last_witness || self_.now_ms() >= deadline_ms_) finish();
}

void GracefulLeave::finish() {
  if (done_) std::exchange(done_, nullptr)();
}

}  // namespace ringtail::cluster
