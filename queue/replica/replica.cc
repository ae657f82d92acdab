#include "queue/replica/replica.h"

#include <algorithm>

#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/common/letters.h"

namespace ringtail::queue {

namespace {

// With slack nothing else bounds what waits for a slow disk.
constexpr std::uint64_t kJournalBacklogMax = std::uint64_t{64} * 1024 * 1024;
constexpr std::uint64_t kCongestedTickMs = 10;
constexpr std::uint64_t kPostponeMs = 1;
// Unless the node has many queues, its LeadQueues takes less.
constexpr std::uint64_t kOwnLeadMs = 10;

// 0 stands for never.
std::uint64_t sooner(std::uint64_t one_ms, std::uint64_t other_ms) {
  return one_ms == 0 || other_ms == 0 ? one_ms + other_ms : std::min(one_ms, other_ms);
}

}  // namespace

bool expects_action(const runtime::Letter& letter) {
  return letter.kind != gm::kReport && letter.kind != kDeliveredBefore;
}

// --- memberships and views ----------------------------------------------------------------------

void Replica::make_member() {
  gm::MemberOptions options = own_.services.ring;
  options.ring = own_.record->qid.value;
  options.self = own_.self;
  gm::MemberOwner& owner = *this;
  gm::Directory& directory = *this;
  own_.member =
      std::make_unique<gm::Member>(options, owner, directory, gm::Log(), 0, !own_.joins());
  own_.applied.begin_behind(0);
}

void Replica::apply_view() {
  using State = Membership::State;
  if (own_.is_held()) return;
  // Its request to rejoin was about an earlier view.
  if (own_.state == State::kBroken) return own_.join_anew(State::kBroken);
  if (!own_.takes_part()) return;
  if (own_.view().vacant()) return await_return();
  const gm::RingView ring = own_.ring_view();
  const bool leads = ring.is_master(own_.self);
  if (leads) own_.transition(State::kMember);
  if (own_.state == State::kStale) own_.join_anew(State::kStale);
  gm::Member& member = *own_.member;
  const bool new_epoch = ring.epoch != member.view().epoch;
  // GM15. Only a mirror can apply the entries that a takeover fetches.
  if (state_.is_master() && (!leads || (new_epoch && ring.needs_takeover()))) state_.demote();
  if (own_.state == State::kBroken) return;
  const bool alone = ring.members.size() == 1 || member.view().members.size() == 1;
  member.set_view(ring, own_.now_ms());
  if (new_epoch) {
    own_.note_sync_progress();
    start_due_ms_ = 0;
  }
  state_.view_changed(new_epoch, alone);
  update_hold();
  take_part_in_election();
  look_at_timer();
  own_.ask_turn();
}

// MR9. If its node's incarnation has ended, nobody will tell it whether the end of its log was
// committed.
void Replica::end_membership() {
  if (own_.member == nullptr) return;
  const std::unique_ptr<gm::Member> member = std::move(own_.member);
  kept_entries_.update();
  if (own_.state != Membership::State::kBroken) own_.transition(Membership::State::kEnded);
  const auto node = own_.services.view.node(own_.self.node);
  if (node != nullptr && node->up && node->life == own_.self.life) return;
  std::vector<const gm::Entry*> tail;
  for (gm::Number at = member->applied() + 1; at <= member->log().last().number; ++at) {
    if (const gm::Entry* entry = member->log().find(at)) tail.push_back(entry);
  }
  state_.set_aside(tail);
}

// MR4. Until then it is a mirror that leads the ring, because its entries may still be cut.
void Replica::begin_to_serve() {
  const gm::Number start = own_.member->epoch_start();
  if (state_.serves() || start == 0) return;
  const bool started = own_.view().led() && own_.member->committed() >= start;
  if (!start_is_recorded(started) || !started) return;
  if (!state_.begin_to_serve()) return own_.ask_turn();
  for (runtime::LetterPtr& letter : take_early()) receive_request(std::move(letter));
}

// MR20. Former replicas may have other messages under the numbers that this master is to assign.
// A stream's first start is recorded once its replicas have their files, which are missed from then
// on if they are not there.
bool Replica::start_is_recorded(bool started) {
  const cluster::metadata::QueueView& view = own_.view();
  const bool needed =
      own_.record->type().is_log ? started && view.started_epoch == 0 : !view.former.empty();
  if (!in_metadata_ || !view.rule.direct || !own_.record->durable || !needed ||
      view.started_epoch == view.epoch) {
    return true;
  }
  const bool asked =
      start_proposed_epoch_ == view.epoch && own_.now_ms() < start_proposed_ms_ + kMirrorAskAgainMs;
  if (asked || view.elects) return false;
  auto kind = gm::ViewChange::Kind::kStart;
  if (may_lower_slack_at_start()) {
    if (!started) return false;
    if (start_due_ms_ == 0) start_due_ms_ = own_.now_ms() + kMirrorTickMs;
    if (own_.member->lower_slack()) {
      kind = gm::ViewChange::Kind::kStartAndLowerSlack;
    } else if (own_.now_ms() < start_due_ms_) {
      return false;  // consumers do not wait longer for a slow disk
    }
  }
  start_proposed_epoch_ = view.epoch;
  start_proposed_ms_ = own_.now_ms();
  own_.propose(kind, own_.self, std::max<std::uint64_t>(1, state_.length()));
  return false;
}

// GM16. Whether the ConfirmGate would lower the slack as soon as the epoch's first entry is kept.
// One command then does both.
bool Replica::may_lower_slack_at_start() const {
  const cluster::metadata::QueueView& view = own_.view();
  const std::size_t in_sync = view.in_sync_count();
  const auto is_pending = [](const auto& former) { return former.comparison.pending(); };
  return own_.services.view.feature_level() >= runtime::kDeliverySafetyLevel &&
         in_sync >= std::max<std::size_t>(2, view.quorum) &&
         view.rule.usable_slack(in_sync) < view.rule.slack &&
         std::ranges::none_of(view.former, is_pending);
}

// Whether clients of this master wait for its node's LeadQueues, and it could ask for itself.
// Elections end one by one, so LeadQueues keeps up with those.
bool Replica::is_unled() const {
  const cluster::metadata::QueueView& view = own_.view();
  const gm::Member& member = *own_.member;
  if (view.led() || view.elects || view.elected_epoch == view.epoch || !member.is_master()) {
    return false;
  }
  const bool has_clients =
      state_.serves() ? member.committed() < member.log().last().number : !early_.empty();
  return has_clients && in_metadata_ && lead_proposed_revision_ != view.revision &&
         own_.services.view.feature_level() >= runtime::kDeliverySafetyLevel;
}

// GM11. If this is lost, the node's LeadQueues still follows.
void Replica::propose_lead() {
  lead_proposed_revision_ = own_.view().revision;
  own_.propose(gm::ViewChange::Kind::kLead, own_.self);
}

// MR22
bool Replica::is_at_rest() const {
  const auto waits = [](const runtime::LetterPtr& letter) { return expects_action(*letter); };
  if (std::ranges::any_of(early_, waits)) return false;
  if (own_.is_held()) return true;
  const cluster::metadata::QueueView& view = own_.view();
  if (view.elects || reporter_.is_waiting() || own_.now_ms() < expected_until_ms_) return false;
  if (view.vacant()) return true;
  // The loser of an election rejoins as soon as the winner has confirmed its lead.
  if (!own_.takes_part()) return view.led();
  const bool leads = own_.member->is_master();
  const auto joins = [&](const cluster::metadata::QueueMember& one) {
    return !one.in_sync && !one.waits && (leads || one.node == own_.self.node);
  };
  if (std::ranges::any_of(view.members, joins)) return false;
  if (!leads) return true;
  const std::uint64_t tick_ms = state_.tick_ms();
  return state_.serves() && (tick_ms == 0 || tick_ms > kMirrorTickMs);
}

void Replica::peer_down(runtime::NodeId peer) {
  std::erase_if(early_, [peer](const auto& letter) { return letter->from.node == peer; });
}

void Replica::peer_up(runtime::NodeId peer) {
  const cluster::metadata::QueueMember* other = own_.view().member_on(peer);
  if (other == nullptr || !own_.takes_part()) return;
  own_.member->connected({other->node, other->life, other->joined});
  own_.ask_turn();
}

// --- messages -----------------------------------------------------------------------------------

void Replica::receive(runtime::LetterPtr letter) {
  if (letter->kind < runtime::kRingLetters) return receive_request(std::move(letter));
  apply_postponed();
  if (letter->kind == gm::kHandOn && !own_.is_held()) {
    const auto& hand_on = runtime::letter_cast<gm::HandOnLetter>(*letter);
    const bool is_early = !own_.takes_part() || hand_on.receiver != own_.self ||
                          hand_on.frame.epoch > own_.view().epoch;
    expected_until_ms_ = is_early ? own_.now_ms() + kMirrorAskAgainMs : 0;
  }
  if (!own_.takes_part()) return;
  if (letter->kind == gm::kHandOn) {
    auto& hand_on = runtime::letter_cast<gm::HandOnLetter>(*letter);
    for (gm::Entry& entry : hand_on.frame.entries) entry.arrived_ms = own_.now_ms();
    if (hand_on.receiver == own_.self) {
      own_.member->receive(hand_on.sender, std::move(hand_on.frame));
    }
  } else if (letter->kind == gm::kReport) {
    const auto& report = runtime::letter_cast<gm::ReportLetter>(*letter);
    if (report.receiver == own_.self) {
      own_.member->receive(report.sender, report.frame, own_.now_ms());
    }
  } else {
    state_.handle_sync(std::move(letter));
  }
  own_.ask_turn();
}

// MR6. In the first epoch, an earlier request was meant for this same process, and its sender will
// not repeat it. Later, a channel that asked the unmirrored queue for deliveries has given up on
// them.
void Replica::receive_request(runtime::LetterPtr letter) {
  const std::uint64_t epoch = runtime::letter_cast<QueueLetter>(*letter).epoch;
  const std::uint64_t now = own_.view().epoch;
  const bool outdated = epoch == 0 ? letter->kind == kConsume || letter->kind == kGet : epoch < now;
  if (outdated && now != first_epoch_) return own_.pass_over(*letter);
  if (state_.serves() && epoch <= now) return state_.handle(std::move(letter));
  early_.push_back(std::move(letter));
  if (own_.takes_part() && is_unled()) own_.ask_turn();
}

// --- turns --------------------------------------------------------------------------------------

void Replica::turn_end() {
  check_replica();
  // The ring is about to release committed entries.
  if (has_postponed() && own_.applied.last() < own_.member->committed()) apply_postponed();
  if (!own_.takes_part()) return;
  state_.begin_turn_end();
  note_stored();
  update_hold();
  kept_entries_.limit();
  own_.member->turn_end(own_.now_ms());
  kept_entries_.update();
  begin_to_serve();
  state_.end_turn();
  look_at_timer();
}

bool Replica::is_congested() {
  const store::ReplicaStore* const files = state_.store();
  return own_.view().rule.direct && files != nullptr && files->failure().ok() &&
         files->appended() - files->kept() > kJournalBacklogMax;
}

void Replica::update_hold() { own_.member->hold(state_.holds_entries() || is_congested()); }

// A failed journal is a fault of the node, not of one replica. The only in-sync replica keeps
// delivering when it cannot write, and the only replica answers its clients itself.
bool Replica::is_damaged() {
  if (own_.state == Membership::State::kBroken) return true;
  const store::ReplicaStore* files = state_.store();
  if (files == nullptr || (files->damage().ok() && files->failure().ok())) return false;
  const cluster::metadata::QueueView& view = own_.view();
  if (!files->damage().ok()) return view.has_replica_beside(own_.self.node) || view.vacant();
  store::StoreShard& stores = *own_.services.stores;
  const bool replaceable = own_.joins() || (view.members.size() > 1 && view.members[1].in_sync);
  return replaceable && view.led() && !stores.closing() && stores.journal().failure().ok();
}

// MR14
void Replica::check_replica() {
  if (own_.is_held() || !own_.tracks_formers()) return;
  const bool damaged = is_damaged();
  if (damaged && own_.takes_part()) {
    if (state_.is_master()) state_.demote();
    own_.join_anew(Membership::State::kBroken);
  }
  reporter_.update(state_.condition(damaged));
}

// The journal notifies once, so it is asked again while applied entries are not on the disk.
void Replica::note_stored() {
  store::ReplicaStore* const files = state_.store();
  if (files != nullptr && !files->failure().ok() && !state_.is_master()) return;
  const gm::Number stored = own_.applied.stored(files == nullptr ? 0 : files->kept());
  if (files != nullptr && own_.applied.awaits()) files->await();
  gm::Member& member = *own_.member;
  if (stored > member.stored()) member.stored(std::min(stored, member.applied()));
}

// --- time ---------------------------------------------------------------------------------------

void Replica::look_again_in(std::uint64_t ms) {
  timer_ms_ = ms;
  needs_timer_ = true;
  own_.services.timers.start(*this, ms);
}

// No in-sync replica is available. A new view tells this replica if one returns.
void Replica::await_return() {
  if (candidacy_.may_lead_unsynced()) look_again_in(Candidacy::kReturnMs);
}

void Replica::take_part_in_election() {
  const bool damaged = is_damaged();
  if (damaged && own_.tracks_formers()) return own_.ask_turn();
  if (!candidacy_.take_part_in_election(damaged ? 0 : state_.length())) return;
  needs_timer_ = true;
  if (timer_ms_ == 0) look_again_in(Candidacy::kElectionMs);
}

void Replica::look_at_timer() {
  if (own_.view().vacant() || own_.view().elects) return;
  const bool awaits_promotion = !state_.serves() && own_.member->is_master();
  std::uint64_t wanted = sooner(state_.tick_ms(), own_.member->tick_ms());
  if (awaits_promotion) wanted = sooner(wanted, kMirrorTickMs);
  if (is_unled()) wanted = sooner(wanted, kOwnLeadMs);
  if (is_congested()) wanted = kCongestedTickMs;
  if (has_postponed()) wanted = kPostponeMs;
  needs_timer_ = wanted != 0;
  if (wanted != 0 && (timer_ms_ == 0 || timer_ms_ > wanted)) look_again_in(wanted);
}

void Replica::timer_fired() {
  timer_ms_ = 0;
  if (!needs_timer_) return;
  apply_postponed();
  if (own_.view().elects) return take_part_in_election();
  if (!own_.takes_part()) return;
  if (own_.view().vacant()) {
    candidacy_.stand_for_master();
    return await_return();
  }
  if (is_unled()) propose_lead();
  own_.member->tick(own_.now_ms());
  state_.tick();
  own_.ask_turn();
  look_at_timer();
}

// --- what the ring says -------------------------------------------------------------------------

void Replica::committed(gm::Number up_to) {
  apply_up_to(may_postpone(up_to) ? own_.member->committed() : up_to);
}

// GM14. A mirror that has nothing on disk most likely gets transient messages, whose confirms wait
// only for its report. It reports a large entry first, and applies it when the next frame arrives.
bool Replica::may_postpone(gm::Number up_to) {
  const gm::Member& member = *own_.member;
  return up_to > member.committed() && !member.is_master() && state_.store() == nullptr &&
         member.log().find(up_to)->size() >= own_.services.ring.relay_bytes;
}

bool Replica::has_postponed() const {
  return own_.takes_part() && own_.applied.last() < own_.member->applied();
}

void Replica::apply_postponed() {
  if (has_postponed()) apply_up_to(own_.member->applied());
}

void Replica::apply_up_to(gm::Number entry) {
  while (own_.applied.last() < entry && own_.state != Membership::State::kBroken) {
    state_.apply(own_.applied.next());
  }
  own_.ask_turn();
}

// MR9
void Replica::cut(gm::Number above, std::vector<gm::Entry> entries) {
  runtime::log(own_.services.log.count(LoggedEvent::kTruncated), "mirror",
               "queue '{}' in vhost '{}': {} uncommitted entries above {} are not in the new "
               "master's log; their publishers send them again",
               own_.record->name, own_.record->vhost, entries.size(), above);
  std::vector<const gm::Entry*> all;
  all.reserve(entries.size());
  for (const gm::Entry& one : entries) all.push_back(&one);
  state_.set_aside(all);
}

void Replica::restarted(const gm::Position& base) {
  if (!state_.restart_behind_gap()) return own_.join_anew(Membership::State::kBroken);
  own_.producers.clear();
  own_.applied.begin_behind(base.number);
  own_.note_sync_progress();
  update_hold();
  own_.ask_turn();
}

void Replica::diverged(const gm::Position& at) {
  runtime::log(
      runtime::LogLevel::kError, "mirror",
      "the mirror of queue '{}' in vhost '{}' has diverged from the master at entry {}:{}; "
      "resynchronising",
      own_.record->name, own_.record->vhost, at.epoch, at.number);
  own_.join_anew(Membership::State::kBroken);
}

void Replica::send(const gm::MemberId& to, gm::HandOn frame) {
  auto letter = std::make_unique<gm::HandOnLetter>(own_.record->qid.value);
  letter->frame = std::move(frame);
  own_.post(to, std::move(letter));
}

void Replica::send(const gm::MemberId& to, const gm::Report& frame) {
  auto letter = std::make_unique<gm::ReportLetter>(own_.record->qid.value);
  letter->frame = frame;
  own_.post(to, std::move(letter));
}

}  // namespace ringtail::queue
