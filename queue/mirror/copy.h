// One node's copy of a mirrored queue, as its two roles see it (master.h, slave.h): which
// membership it has, what it is good for, and what every copy knows of the queue beside its
// messages.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "broker/runtime/shard.h"
#include "cluster/metadata/view.h"
#include "gm/letters.h"
#include "gm/member.h"
#include "queue/mirror/applied_entries.h"
#include "queue/mirror/contents.h"
#include "queue/mirror/former.h"
#include "queue/mirror/master_clock.h"
#include "queue/mirror/mirror_services.h"
#include "queue/mirror/outbox_table.h"
#include "queue/mirror/retained_replica.h"
#include "queue/replica/producers.h"

namespace ringtail::queue {

// So often a copy looks at what others may owe it, and so often it asks again.
inline constexpr std::uint64_t kMirrorTickMs = 250;
inline constexpr std::uint64_t kMirrorAskAgainMs = 2000;

// Owned by its MirroredQueue; outlives the roles, which borrow it.
struct Copy final : ContentsOwner, FormerOwner {
  using RecordPtr = std::shared_ptr<const cluster::metadata::QueueRecord>;

  enum class State : std::uint8_t {
    // What a restart has found lies in the process, which serves nobody, until a view says what it
    // is good for.
    kDormant,
    kMember,  // of the ring
    kStale,   // the same, and it lacks something: it is to join anew, unless it leads
    kBroken,  // of no use as it is: it takes nothing any more, and is to join anew
    kEnded,   // its membership has; what is here stays
  };

  // `task`: of the copy's turns.
  Copy(const MirrorServices& shared, RecordPtr of, const gm::MemberId& id, State begins_as,
       runtime::TurnTask& task);

  void transition(State to);
  // The node starts, and some of its queues are still being read.
  bool is_held() const { return services.stores != nullptr && services.stores->starting(); }
  bool takes_part() const {
    return (state == State::kMember || state == State::kStale) && !is_held();
  }
  const cluster::metadata::QueueView& view() const { return *record->view; }
  bool tracks_formers() const { return services.view.feature_level() >= runtime::kDiskFaultLevel; }
  // The membership is not in sync.
  bool joins() const;
  std::uint64_t now_ms() const { return services.shard.env().clock().monotonic_ms(); }
  // The wall clock at a time of now_ms(); 0 on a node without stores, which replicates no expiry.
  std::uint64_t wall_of(std::uint64_t monotonic_ms) const {
    return services.stores == nullptr ? 0 : services.stores->wall_of(monotonic_ms);
  }
  void ask_turn() { services.shard.flush_batches_at_turn_end(turn); }
  // To another member; it is lost if the view has none like that.
  void post(const gm::MemberId& to, std::unique_ptr<gm::RingLetter> letter) const;
  void propose(gm::ViewChange::Kind kind, const gm::MemberId& whom, std::uint64_t length = 0);
  // kBroken, or kStale. It asks again with every view in which it has not joined anew.
  void join_anew(State why);
  // A letter to the queue that is of no use here.
  void pass_over(const runtime::Letter& letter);

  // --- what it had when it began anew (MR8) ---
  void keep_former(std::unique_ptr<Contents> contents);
  // MR15. The same for a replica that was in sync, whose files stay as they are.
  void retain(std::uint64_t joined, std::unique_ptr<Contents> contents);
  // Whether the queue may lack confirmed messages of that replica of this node.
  bool is_superseded(std::uint64_t joined) const;
  // Erases the retained replica, or sets it aside if it is superseded.
  void release_retained();
  // MR9. Numbers that the master has never given.
  void set_rest_aside();
  // MR11. Of a copy that leads before it has compared what it had with what there was.
  void set_former_aside();
  // --- what is not of the queue's history (MR9): to files of their own ---
  void set_aside(std::vector<KeptMessage> strangers);
  void set_aside(const std::vector<const gm::Entry*>& entries);

  // --- ContentsOwner, FormerOwner ---
  const cluster::metadata::QueueRecord& queue() const override { return *record; }
  void contents_kept() noexcept override { ask_turn(); }
  void visit_outbox(const std::function<void(const OutboxRun&)>& visit) const override {
    for (const OutboxRun& run : outbox.runs()) visit(run);
  }
  void former_moved() noexcept override { ask_turn(); }

  const MirrorServices& services;
  RecordPtr record;
  gm::MemberId self;
  const runtime::Address address;
  runtime::TurnTask& turn;
  State state;
  std::unique_ptr<gm::Member> member;  // null: kDormant, or its membership has ended
  AppliedEntries applied;
  MasterClock master_clock;
  // --- what the ring keeps alike on all copies ---
  Producers producers;
  OutboxTable outbox;
  std::uint64_t mark = 0;      // messages up to there may have been delivered, as all know
  bool had_consumers = false;  // of an auto-delete queue

  // Of this node's former replica, in the last view that had one.
  cluster::metadata::ReplicaFault former_fault = cluster::metadata::ReplicaFault::kNone;
  std::unique_ptr<RetainedReplica> retained;  // null: none; `former` reads it
  std::unique_ptr<Former> former;             // null: it had nothing, or all of it is here
  bool has_lost = false;  // some of that may have been lost with others, and not have left
};

}  // namespace ringtail::queue
