#include "cluster/raft/membership_changer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace ringtail::cluster::raft {

using runtime::Code;
using runtime::NodeId;
using runtime::Status;

// Fault 14: a leader that alone has the entry that demotes it could neither vote nor be elected.
Status MembershipChanger::set_server(const Server& server, const Done& done) {
  if (server.id == self_ && server.role != Role::kVoter) {
    return {Code::kInvalid, "a leader does not demote itself; it hands over before"};
  }
  return begin({server, false}, done);
}

Status MembershipChanger::remove_server(NodeId id, const Done& done) {
  if (id == self_) {
    return {Code::kInvalid, "a leader does not remove itself; it hands over before"};
  }
  return begin({{id, {}, Role::kSpare}, true}, done);
}

Status MembershipChanger::begin(Change change, const Done& done) {
  if (busy()) return {Code::kBusy, "another change of the cluster is under way"};
  if (!change.remove && engine_.log().server(change.server.id) == nullptr) {
    Configuration extended = engine_.log().configuration();
    extended.push_back(change.server);
    RT_TRY(decode_configuration(encode_configuration(extended)).status());
  }
  change.term = engine_.term();
  change_ = std::move(change);
  done_ = done;
  return {};
}

Status MembershipChanger::transfer_leadership(NodeId to, const Done& done) {
  if (busy()) return {Code::kBusy, "a change of the cluster is under way"};
  if (to.value == 0) to = best_successor();
  if (to.value == 0) return {Code::kInvalid, "the cluster has no other voter"};
  if (to == self_ || !engine_.log().is_voter(to)) {
    return {Code::kInvalid, fmt::format("node {} is not another voter of the cluster", to.value)};
  }
  transfer_ = Transfer{to, clock_.boot_ms() + transfer_timeout_ms_};
  done_ = done;
  return {};
}

NodeId MembershipChanger::best_successor() const {
  const RaftLibrary& library = engine_.library();
  NodeId best;
  for (const Server& server : engine_.log().configuration()) {
    if (server.id == self_ || server.role != Role::kVoter) continue;
    if (best.value == 0 || library.match_index(server.id) > library.match_index(best)) {
      best = server.id;
    }
  }
  return best;
}

bool MembershipChanger::has_whole_log(NodeId id) const {
  return engine_.library().match_index(id) == engine_.log().last_index();
}

void MembershipChanger::step() {
  if (change_) {
    step_change(*change_);
  } else if (transfer_) {
    step_transfer(*transfer_);
  }
}

// A new server is a spare first, then a standby, and a voter only once it has caught up.
void MembershipChanger::step_change(Change& change) {
  if (!engine_.established() || engine_.term() != change.term) {
    return finish({Code::kUnavailable, "this node is no longer the cluster leader"});
  }
  if (!engine_.configuration_committed()) return;
  const Server& wanted = change.server;
  Configuration next = engine_.log().configuration();
  const auto present = std::find_if(next.begin(), next.end(),
                                    [&](const Server& server) { return server.id == wanted.id; });
  if (change.remove) {
    if (present == next.end()) return finish({});
    next.erase(present);
  } else if (present == next.end()) {
    next.push_back({wanted.id, wanted.address, Role::kSpare});
  } else if (present->role == wanted.role) {
    return finish({});
  } else if (wanted.role == Role::kVoter && present->role == Role::kSpare) {
    present->role = Role::kStandby;
  } else {
    if (wanted.role == Role::kVoter && !caught_up(change)) return;
    present->role = wanted.role;
  }
  engine_.submit({{engine_.term(), EntryKind::kChange, encode_configuration(next)}});
}

// May end the change.
bool MembershipChanger::caught_up(Change& change) {
  const NodeId id = change.server.id;
  if (!change.catching_up) {
    if (has_whole_log(id)) return true;
    change.catching_up = true;
    engine_.begin_catch_up(id);
  }
  const CatchUp status = engine_.library().catch_up(id);
  if (status == CatchUp::kAborted) {
    finish({Code::kTimeout, fmt::format("node {} does not catch up", id.value)});
  }
  return status == CatchUp::kFinished;
}

void MembershipChanger::step_transfer(Transfer& transfer) {
  const NodeId leader = engine_.followed_leader();
  if (leader == transfer.to) return finish({});
  if (leader.value != 0 || clock_.boot_ms() >= transfer.deadline_ms) {
    return finish({Code::kTimeout, "the leadership transfer timed out"});
  }
  // Fault 19: libraft would ask a successor that is still behind, once and in vain.
  if (!transfer.requested && engine_.established() && has_whole_log(transfer.to)) {
    transfer.requested = true;
    engine_.transfer(transfer.to);
  }
}

void MembershipChanger::finish(const Status& status) {
  change_.reset();
  transfer_.reset();
  if (const Done done = std::exchange(done_, nullptr)) done(status);
}

}  // namespace ringtail::cluster::raft
