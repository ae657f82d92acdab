// Runs one node's replica of a queue, of whatever type: follows the queue's views, connects the
// ring (gm/) with the other nodes and with the ReplicatedState, takes part in elections, and holds
// requests back until the state may serve them. queue/mirror/README.md numbers the rules.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/metadata/views/queue_view.h"
#include "gm/member.h"
#include "queue/replica/candidacy.h"
#include "queue/replica/kept_entries.h"
#include "queue/replica/membership.h"
#include "queue/replica/replica_reporter.h"
#include "queue/replica/replicated_state.h"

namespace ringtail::queue {

// False for the reports that replicas send after a change of view, whether the queue is used or
// not.
bool expects_action(const runtime::Letter& letter);

// Owned by the queue's actor, which passes its messages and its turns on.
class Replica final : private gm::MemberOwner,
                      private gm::Directory,
                      private ReplicaTimers::Client {
 public:
  Replica(Membership& own, ReplicatedState& state) : own_(own), state_(state) {}
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // --- memberships and views ---
  // Enters the ring as Membership::self, with an empty log.
  void make_member();
  // The queue gains its mirrors in the current epoch, with this replica as its master (MR6).
  void note_first_epoch() { first_epoch_ = own_.view().epoch; }
  // GM14. Must precede every change of Membership::record.
  void apply_postponed();
  // Acts on the view in Membership::record.
  void apply_view();
  // The view no longer has this membership.
  void end_membership();
  // The queue is no longer mirrored, so the metadata answers no more proposals.
  void leave_metadata() { in_metadata_ = false; }
  // If there is an election.
  void take_part_in_election();

  // --- events ---
  void receive(runtime::LetterPtr letter);
  void turn_end();
  void peer_down(runtime::NodeId peer);
  void peer_up(runtime::NodeId peer);
  // See ReplicatedQueue::is_at_rest().
  bool is_at_rest() const;
  // The requests that wait for it to become the master.
  std::vector<runtime::LetterPtr> take_early() { return std::exchange(early_, {}); }

 private:
  void receive_request(runtime::LetterPtr letter);
  void begin_to_serve();
  bool may_postpone(gm::Number up_to);
  bool has_postponed() const;
  void apply_up_to(gm::Number entry);
  bool start_is_recorded(bool started);
  bool may_lower_slack_at_start() const;
  bool is_unled() const;
  void propose_lead();
  bool is_congested();
  void update_hold();
  bool is_damaged();
  void check_replica();
  void note_stored();
  void await_return();
  void look_again_in(std::uint64_t ms);
  void look_at_timer();
  void timer_fired() override;

  // --- gm::MemberOwner ---
  void received(const gm::Entry& /*entry*/) override {}
  void committed(gm::Number up_to) override;
  void kept(gm::Number /*up_to*/) override { own_.ask_turn(); }
  void cut(gm::Number above, std::vector<gm::Entry> entries) override;
  void restarted(const gm::Position& base) override;
  void diverged(const gm::Position& at) override;
  void send(const gm::MemberId& to, gm::HandOn frame) override;
  void send(const gm::MemberId& to, const gm::Report& frame) override;
  std::uint64_t link_busy_ms(const gm::MemberId& other) const override {
    return own_.link_progress(other.node).busy_ms;
  }
  gm::NodeJudge& judge() override { return own_.services.judge; }
  bool uses_disk() const override { return state_.store() != nullptr; }
  bool is_leaving(const gm::MemberId& member) const override {
    const auto node = own_.services.view.node(member.node);
    return node != nullptr && node->use != cluster::metadata::NodeUse::kOpen;
  }
  // --- gm::Directory ---
  void propose(const gm::ViewChange& change) override {
    own_.services.propose(*own_.record, change);
  }

  Membership& own_;
  ReplicatedState& state_;
  Candidacy candidacy_{own_};
  ReplicaReporter reporter_{own_};
  std::uint64_t first_epoch_ = 0;  // 0: this replica has not seen the queue gain its mirrors
  KeptEntries kept_entries_{own_};
  bool in_metadata_ = true;
  // When it last proposed the start of an epoch, and of which.
  gm::Epoch start_proposed_epoch_ = 0;
  std::uint64_t start_proposed_ms_ = 0;
  // Until then the record of a committed start waits for the disks. 0: it does not.
  std::uint64_t start_due_ms_ = 0;
  std::vector<runtime::LetterPtr> early_;
  std::uint64_t timer_ms_ = 0;  // how long it runs; 0: it does not
  bool needs_timer_ = false;    // false: what it was started for is done
  std::uint64_t lead_proposed_revision_ = 0;
  // A master has written to it for a view that it does not have yet, and waits until about then.
  std::uint64_t expected_until_ms_ = 0;
};

}  // namespace ringtail::queue
