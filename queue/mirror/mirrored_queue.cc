#include "queue/mirror/mirrored_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"

namespace ringtail::queue {

using cluster::metadata::QueueMember;
using cluster::metadata::QueueRecord;
using cluster::metadata::QueueView;
using runtime::letter_cast;
using runtime::LetterPtr;

namespace {

gm::RingView ring_of(const QueueView& view) {
  gm::RingView ring;
  ring.epoch = view.epoch;
  ring.revision = view.revision;
  ring.led = view.led();
  for (const QueueMember& member : view.members) {
    if (member.ended) continue;
    ring.members.push_back({{member.node, member.life, member.joined},
                            member.in_sync ? gm::Standing::kInSync : gm::Standing::kJoining});
  }
  return ring;
}

}  // namespace

MirroredQueue::MirroredQueue(const MirrorServices& services, RecordPtr record,
                             const gm::MemberId& self, std::unique_ptr<QueueProcess> process,
                             Origin origin)
    : copy_(services, std::move(record), self,
            origin == Origin::kMember || origin == Origin::kEnded ? Copy::State::kMember
                                                                  : Copy::State::kDormant,
            *this),
      candidacy_(copy_) {
  if (origin == Origin::kReturning) awaited_ = self;
  const bool leads = ring_of(copy_.view()).is_master(self);
  if (process != nullptr && leads) first_epoch_ = copy_.view().epoch;
  if (process != nullptr || leads || copy_.state == Copy::State::kDormant) {
    const auto files = origin == Origin::kReturning ? Master::Files::kAny : Master::Files::kOwn;
    master_ = std::make_unique<Master>(copy_, std::move(process), files);
  } else {
    slave_ = std::make_unique<Slave>(copy_);
  }
  services.shard.add(copy_.address.actor, *this);
  if (copy_.state == Copy::State::kDormant) return;
  make_member();
  if (origin != Origin::kEnded) apply_view();
}

MirroredQueue::~MirroredQueue() {
  master_.reset();
  copy_.services.shard.remove(copy_.address.actor);
}

void MirroredQueue::make_member() {
  gm::MemberOptions options = copy_.services.ring;
  options.ring = copy_.record->qid.value;
  options.self = copy_.self;
  gm::MemberOwner& owner = *this;
  gm::Directory& directory = *this;
  copy_.member =
      std::make_unique<gm::Member>(options, owner, directory, gm::Log(), 0, !copy_.joins());
  copy_.applied.begin_behind(0);
}

// --- views --------------------------------------------------------------------------------------

void MirroredQueue::set_record(RecordPtr record) {
  if (record->view->lossy_epoch > copy_.view().lossy_epoch) {
    runtime::log(runtime::LogLevel::kWarning, "mirror",
                 "queue '{}' in vhost '{}' may lack confirmed messages since epoch {}",
                 record->name, record->vhost, record->view->lossy_epoch);
  }
  copy_.record = std::move(record);
  const auto* former = copy_.view().former_on(copy_.self.node);
  if (copy_.retained != nullptr) {
    const QueueMember* own = copy_.view().member_on(copy_.self.node);
    if (own != nullptr && own->in_sync && own->joined == copy_.retained->joined) {
      reinstate_retained();
    } else if (former == nullptr || former->joined != copy_.retained->joined) {
      copy_.release_retained();
    }
  }
  if (former != nullptr) {
    copy_.former_fault = former->fault;
    copy_.ask_turn();
  } else if (!copy_.joins()) {
    copy_.former_fault = {};
  }
}

// MR16. The replacement may have confirmed messages only if the retained replica was outdated.
void MirroredQueue::reinstate_retained() {
  copy_.former.reset();
  copy_.member.reset();
  copy_.transition(Copy::State::kEnded);
  if (copy_.former_fault == cluster::metadata::ReplicaFault::kNone) {
    slave_->contents().erase();
  } else {
    slave_->contents().quarantine();
  }
  const std::unique_ptr<RetainedReplica> retained = std::move(copy_.retained);
  copy_.self.joined = retained->joined;
  copy_.producers = retained->producers;
  copy_.outbox = retained->outbox;
  copy_.mark = 0;
  slave_ = std::make_unique<Slave>(copy_);
  slave_->set_contents(std::move(retained->contents));
  slave_->contents().reinstate(copy_);
}

void MirroredQueue::changed(RecordPtr record) {
  set_record(std::move(record));
  if (copy_.state == Copy::State::kDormant) return;
  if (master_ != nullptr) master_->process().changed(copy_.record);
  apply_view();
}

void MirroredQueue::apply_view() {
  if (copy_.is_held()) return;
  // The view that it asked of is not this.
  if (copy_.state == Copy::State::kBroken) return copy_.join_anew(Copy::State::kBroken);
  if (!copy_.takes_part()) return;
  if (copy_.view().vacant()) return await_return();
  const gm::RingView ring = ring_of(copy_.view());
  const bool leads = ring.is_master(copy_.self);
  if (leads) copy_.transition(Copy::State::kMember);
  if (copy_.state == Copy::State::kStale) copy_.join_anew(Copy::State::kStale);
  gm::Member& member = *copy_.member;
  const bool new_epoch = ring.epoch != member.view().epoch;
  if (!leads && master_ != nullptr) demote();
  if (copy_.state == Copy::State::kBroken) return;
  const bool alone = ring.members.size() == 1 || member.view().members.size() == 1;
  member.set_view(ring, copy_.now_ms());
  if (new_epoch) {
    epoch_begins_ = member.log().last().number;
    if (master_ != nullptr) master_->set_serves(false);
    if (slave_ != nullptr) slave_->joining().epoch_began();
  }
  if (master_ != nullptr) master_->look_at_view(alone);
  take_part_in_election();
  look_at_timer();
  copy_.ask_turn();
}

void MirroredQueue::promote() {
  const std::uint64_t delivered_below = std::min(copy_.view().delivered_below, length());
  if (delivered_below > copy_.mark) copy_.mark = delivered_below - 1;
  master_ = std::make_unique<Master>(copy_, nullptr);
  master_->take_over(slave_->contents());
  slave_.reset();
  Promotions& promotions = copy_.services.promotions;
  ++promotions.all;
  if (copy_.view().lossy_epoch == copy_.view().epoch) {
    ++promotions.lossy;
    runtime::log(
        runtime::LogLevel::kWarning, "mirror",
        "queue '{}' in vhost '{}' continues from a replica that may lack confirmed messages",
        copy_.record->name, copy_.record->vhost);
  }
  runtime::log(runtime::LogLevel::kInfo, "mirror",
               "this node has the master of queue '{}' in vhost '{}' now, in epoch {}",
               copy_.record->name, copy_.record->vhost, copy_.view().epoch);
}

void MirroredQueue::demote() {
  slave_ = std::make_unique<Slave>(copy_);
  const bool whole = master_->give_up(slave_->contents());
  master_.reset();
  questions_.clear();
  if (!whole) copy_.join_anew(Copy::State::kBroken);
}

void MirroredQueue::suspend(RecordPtr record) {
  set_record(std::move(record));
  awaited_.reset();
  if (copy_.state != Copy::State::kDormant) {
    if (master_ != nullptr) demote();
    end_membership();
  }
  take_part_in_election();
}

// MR9. With its life: nobody will tell it any more whether the end of its log was committed.
void MirroredQueue::end_membership() {
  if (copy_.member == nullptr) return;
  const std::unique_ptr<gm::Member> member = std::move(copy_.member);
  if (copy_.state != Copy::State::kBroken) copy_.transition(Copy::State::kEnded);
  const auto life = copy_.services.view.node(copy_.self.node);
  if (life != nullptr && life->up && life->life == copy_.self.life) return;
  std::vector<const gm::Entry*> tail;
  for (gm::Number at = member->committed() + 1; at <= member->log().last().number; ++at) {
    if (const gm::Entry* entry = member->log().find(at)) tail.push_back(entry);
  }
  copy_.set_aside(tail);
}

// Takes what a restart has found out of the process.
void MirroredQueue::wake_as_slave() {
  master_->know_letters();
  slave_ = std::make_unique<Slave>(copy_);
  master_->process().give_up(slave_->contents());
  master_.reset();
}

// MR8. What is here may be the queue's still, or not.
void MirroredQueue::begin_anew(std::uint64_t had) {
  const auto* former = copy_.view().former_on(copy_.self.node);
  const bool recorded = former != nullptr && former->joined == had;
  const bool on_disk = copy_.record->durable && copy_.services.stores != nullptr;
  if (on_disk && copy_.retained == nullptr && (recorded || copy_.is_superseded(had))) {
    copy_.retain(had, slave_->take_contents());  // MR15
    if (!recorded) copy_.release_retained();
  } else {
    copy_.keep_former(slave_->take_contents());
  }
  copy_.producers.clear();
  copy_.outbox.clear();
  copy_.mark = 0;
  slave_ = std::make_unique<Slave>(copy_);
}

void MirroredQueue::renew(RecordPtr record, const gm::MemberId& self) {
  set_record(std::move(record));
  const bool dormant = copy_.state == Copy::State::kDormant;
  if (dormant && copy_.is_held()) {
    awaited_ = self;
    return;
  }
  if (master_ != nullptr && !dormant) demote();
  const std::uint64_t had = dormant ? master_->process().found_copy() : copy_.self.joined;
  const bool same = copy_.view().member_on(self.node)->in_sync &&
                    (self.joined == copy_.self.joined || !copy_.tracks_formers());
  const bool broken = copy_.state == Copy::State::kBroken;
  // Promotion from a slave marks what another master may have delivered.
  const std::uint64_t delivered_below = copy_.view().delivered_below;
  if (dormant && (!same || (delivered_below > 0 && master_->process().damage().ok() &&
                            master_->process().has_older(delivered_below)))) {
    wake_as_slave();
    copy_.mark = length() - 1;
  }
  copy_.self = self;
  if (same && broken && copy_.tracks_formers()) return copy_.ask_turn();  // it is reported
  copy_.transition(Copy::State::kMember);
  if (!same || broken) {
    copy_.has_lost = (copy_.has_lost && copy_.former != nullptr) || copy_.view().has_lost(had);
    begin_anew(had);
  } else {
    copy_.producers.forget_taken();  // with the log of the former life
    // As the master, with what the restart has found.
    if (master_ != nullptr) {
      master_->process().changed(copy_.record);
      master_->know_letters();
      master_->process().serve();
    }
  }
  make_member();
  apply_view();
}

void MirroredQueue::leave() {
  for (const LetterPtr& letter : std::exchange(early_, {})) copy_.pass_over(*letter);
  if (copy_.state == Copy::State::kDormant) {
    if (copy_.is_held()) return master_->process().removed();
    wake_as_slave();
  }
  if (master_ != nullptr) demote();
  if (copy_.retained == nullptr && copy_.is_superseded(copy_.self.joined)) {
    return slave_->contents().quarantine();
  }
  erase_all();
}

void MirroredQueue::erase_all() {
  slave_->contents().erase();
  if (copy_.former != nullptr) copy_.former->erase();
  copy_.release_retained();
}

// Alone it commits and settles in its turns all that it has. It may have become the master in this
// very one.
std::unique_ptr<QueueProcess> MirroredQueue::release(const QueueRecord& without_mirrors) {
  if (without_mirrors.address() != copy_.address) {
    leave();
    return nullptr;
  }
  if (!copy_.takes_part()) {
    // What a restart has found is the queue, though no view has said so yet.
    RT_CHECK(master_ != nullptr, "a queue's home has no copy of it");
    for (LetterPtr& letter : std::exchange(early_, {})) {
      master_->process().receive(std::move(letter));
    }
    return master_->release();
  }
  do {
    RT_CHECK(master_ != nullptr || copy_.member->is_master(), "a queue's home has no copy of it");
    if (master_ != nullptr) master_->drop_minimum();
    turn_end();
  } while (master_ == nullptr || !master_->is_alone());
  return master_->release();
}

void MirroredQueue::removed() {
  if (master_ != nullptr) {
    std::vector<LetterPtr> behind = master_->removed();
    std::move(behind.begin(), behind.end(), std::back_inserter(early_));
  } else {
    erase_all();
  }
  for (LetterPtr& letter : std::exchange(early_, {})) {
    const runtime::Address from = letter->from;
    copy_.services.shard.post(from, copy_.address, std::move(letter));
  }
}

void MirroredQueue::serve() {
  if (copy_.state == Copy::State::kDormant) {
    set_record(copy_.record);
    if (!awaited_) return take_part_in_election();
    return renew(copy_.record, *std::exchange(awaited_, std::nullopt));
  }
  if (master_ != nullptr) {
    master_->know_letters();
    master_->process().serve();
  } else {
    // What a former copy left on the disk is of no use for one that joins, and nothing but that
    // can be there of one that is in sync: the queue is new.
    slave_->begin_empty();
  }
  apply_view();
}

// MR4. Until then it is a slave that leads the ring: what it does may have to be cut yet.
void MirroredQueue::begin_to_serve() {
  if ((master_ != nullptr && master_->serves()) || !copy_.member->is_master()) return;
  if (!copy_.view().led() || copy_.member->committed() < epoch_begins_) return;
  if (master_ != nullptr) {
    master_->mark_delivered();
  } else if (slave_->joining().make_do(slave_->contents())) {
    promote();
  } else {
    return copy_.ask_turn();
  }
  master_->set_serves(true);
  for (LetterPtr& letter : std::exchange(early_, {})) receive_queue_letter(std::move(letter));
}

void MirroredQueue::peer_down(runtime::NodeId peer) {
  std::erase_if(early_, [peer](const LetterPtr& letter) { return letter->from.node == peer; });
  if (master_ != nullptr) master_->peer_down(peer);
}

void MirroredQueue::peer_up(runtime::NodeId peer) {
  const QueueMember* other = copy_.view().member_on(peer);
  if (other == nullptr || !copy_.takes_part()) return;
  copy_.member->connected({other->node, other->life, other->joined});
  copy_.ask_turn();
}

void MirroredQueue::nodes_changed() {
  if (copy_.view().former_on(copy_.self.node) != nullptr) {
    take_part_in_election();
    copy_.ask_turn();
  }
  if (master_ != nullptr) master_->nodes_changed();
}

// --- letters ------------------------------------------------------------------------------------

void MirroredQueue::receive(LetterPtr letter) noexcept {
  if (letter->kind < runtime::kRingLetters) return receive_queue_letter(std::move(letter));
  if (!copy_.takes_part()) return;
  const gm::MemberId& self = copy_.self;
  switch (letter->kind) {
    case gm::kHandOn: {
      auto& own = letter_cast<gm::HandOnLetter>(*letter);
      for (gm::Entry& entry : own.frame.entries) entry.arrived_ms = copy_.now_ms();
      if (own.receiver == self) copy_.member->receive(own.sender, std::move(own.frame));
      break;
    }
    case gm::kReport: {
      const auto& own = letter_cast<gm::ReportLetter>(*letter);
      if (own.receiver == self) copy_.member->receive(own.sender, own.frame, copy_.now_ms());
      break;
    }
    case kMissing: {
      std::unique_ptr<Missing> own(static_cast<Missing*>(letter.release()));
      if (own->receiver == self) questions_.push_back(std::move(own));
      break;
    }
    case kOlder: {
      std::unique_ptr<Older> own(static_cast<Older*>(letter.release()));
      if (own->receiver != self || slave_ == nullptr) break;
      slave_->joining().take_answer(std::move(own), slave_->contents());
      break;
    }
    default:
      return;
  }
  copy_.ask_turn();
}

// MR6. In the first epoch, an earlier letter was meant for this same process, and its sender will
// not repeat it. Later, a channel that asked the unmirrored queue for deliveries has given up on
// them.
void MirroredQueue::receive_queue_letter(LetterPtr letter) {
  const std::uint64_t epoch = static_cast<const QueueLetter&>(*letter).epoch;
  const std::uint64_t now = copy_.view().epoch;
  const bool outdated = epoch == 0 ? letter->kind == kConsume || letter->kind == kGet : epoch < now;
  if (outdated && now != first_epoch_) return copy_.pass_over(*letter);
  const bool serves = master_ != nullptr && master_->serves();
  if (serves && epoch <= now) return master_->handle(std::move(letter));
  early_.push_back(std::move(letter));
}

// --- turns --------------------------------------------------------------------------------------

store::QueueStore* MirroredQueue::store() {
  return master_ != nullptr ? master_->process().store() : slave_->contents().store();
}

std::uint64_t MirroredQueue::length() {
  return master_ != nullptr ? master_->process().next_number() : slave_->contents().next();
}

// A failed journal is a fault of the node, not of one replica. The only in-sync replica keeps
// delivering when it cannot write, and the only replica answers its clients itself.
bool MirroredQueue::is_damaged() {
  if (copy_.state == Copy::State::kBroken) return true;
  const store::QueueStore* files = store();
  if (files == nullptr || (files->damage().ok() && files->failure().ok())) return false;
  const QueueView& view = copy_.view();
  if (!files->damage().ok()) return view.has_replica_beside(copy_.self.node) || view.vacant();
  store::StoreShard& stores = *copy_.services.stores;
  const bool replaceable = copy_.joins() || (view.members.size() > 1 && view.members[1].in_sync);
  return replaceable && view.led() && !stores.closing() && stores.journal().failure().ok();
}

// MR14
void MirroredQueue::check_replica() {
  if (copy_.is_held() || !copy_.tracks_formers()) return;
  const bool damaged = is_damaged();
  if (damaged && copy_.takes_part()) {
    if (master_ != nullptr) demote();
    copy_.join_anew(Copy::State::kBroken);
  }
  if (copy_.retained == nullptr) {
    return reporter_.update({copy_.self.joined, damaged, length(), store()});
  }
  Contents& kept = *copy_.retained->contents;
  reporter_.update(
      {copy_.retained->joined, !kept.store()->damage().ok(), kept.next(), kept.store()});
}

void MirroredQueue::turn_end() noexcept {
  check_replica();
  if (!copy_.takes_part()) return;
  if (master_ != nullptr) {
    master_->begin_turn_end();
  } else {
    slave_->joining().go_on(slave_->contents());
  }
  note_stored();
  copy_.member->turn_end(copy_.now_ms());
  begin_to_serve();
  if (master_ != nullptr) {
    if (master_->serves()) {
      for (auto& question : std::exchange(questions_, {})) master_->answer(std::move(question));
    }
    master_->end_turn();
  } else {
    slave_->contents().end_turn();
  }
  look_at_timer();
}

// The disk tells once: that it has more may not have been all that is waited for.
void MirroredQueue::note_stored() {
  if (slave_ != nullptr && !slave_->contents().failure().ok()) return;
  const store::JournalPosition kept =
      master_ != nullptr ? master_->process().disk_position() : slave_->contents().kept();
  const gm::Number stored = copy_.applied.stored(kept);
  if (copy_.applied.awaits()) {
    master_ != nullptr ? master_->process().await_disk() : slave_->contents().await_disk();
  }
  gm::Member& member = *copy_.member;
  if (stored > member.stored()) member.stored(std::min(stored, member.committed()));
}

// --- time ---------------------------------------------------------------------------------------

void MirroredQueue::look_again_in(std::uint64_t ms) {
  if (timer_ == nullptr) timer_ = copy_.services.shard.env().timers().make([this] { tick(); });
  timer_->start(timer_ms_ = ms);
}

// Nobody who has everything is there. This copy hears of it, too, when one is.
void MirroredQueue::await_return() {
  if (candidacy_.may_lead_unsynced()) look_again_in(Candidacy::kReturnMs);
}

void MirroredQueue::take_part_in_election() {
  const bool damaged = is_damaged();
  if (damaged && copy_.tracks_formers()) return copy_.ask_turn();
  if (!candidacy_.take_part_in_election(damaged ? 0 : length())) return;
  if (timer_ms_ == 0) look_again_in(Candidacy::kElectionMs);
}

void MirroredQueue::look_at_timer() {
  if (copy_.view().vacant() || copy_.view().elects) return;
  std::uint64_t wanted = slave_ != nullptr ? slave_->joining().tick_ms() : master_->tick_ms();
  if (slave_ != nullptr && copy_.member->is_master()) wanted = kMirrorTickMs;
  if (wanted != 0 && (timer_ms_ == 0 || timer_ms_ > wanted)) look_again_in(wanted);
}

void MirroredQueue::tick() {
  timer_.reset();
  timer_ms_ = 0;
  if (copy_.view().elects) return take_part_in_election();
  if (!copy_.takes_part()) return;
  if (copy_.view().vacant()) {
    candidacy_.stand_for_master();
    return await_return();
  }
  copy_.member->tick(copy_.now_ms());
  if (master_ != nullptr) {
    master_->tick();
  } else {
    slave_->joining().tick();
  }
  copy_.ask_turn();
  look_at_timer();
}

// --- what the ring says -------------------------------------------------------------------------

void MirroredQueue::committed(gm::Number up_to) {
  while (copy_.applied.last() < up_to && copy_.state != Copy::State::kBroken) {
    const gm::Number next = copy_.applied.next();
    if (master_ != nullptr) {
      master_->apply(next);
      continue;
    }
    const gm::Entry* entry = copy_.member->log().find(next);
    RT_CHECK(entry != nullptr, "an entry that is to be applied is not there");
    slave_->apply(*entry);
  }
  copy_.ask_turn();
}

// MR9
void MirroredQueue::cut(gm::Number above, std::vector<gm::Entry> entries) {
  runtime::log(runtime::LogLevel::kInfo, "mirror",
               "queue '{}' in vhost '{}': {} entries above {} were never committed and are not of "
               "the new master's log: whoever made them sends them again",
               copy_.record->name, copy_.record->vhost, entries.size(), above);
  std::vector<const gm::Entry*> all;
  for (const gm::Entry& one : entries) all.push_back(&one);
  copy_.set_aside(all);
}

void MirroredQueue::restarted(const gm::Position& base) {
  // A number that was taken out of its files cannot come back there.
  if (slave_->contents().store() != nullptr) return copy_.join_anew(Copy::State::kBroken);
  slave_->begin_behind_gap();
  copy_.producers.clear();
  copy_.outbox.clear();
  copy_.applied.begin_behind(base.number);
  copy_.ask_turn();
}

void MirroredQueue::diverged(const gm::Position& at) {
  runtime::log(runtime::LogLevel::kError, "mirror",
               "queue '{}' in vhost '{}': this mirror has something else than the master at "
               "{}:{}; it joins anew",
               copy_.record->name, copy_.record->vhost, at.epoch, at.number);
  copy_.join_anew(Copy::State::kBroken);
}

void MirroredQueue::send(const gm::MemberId& to, gm::HandOn frame) {
  auto letter = std::make_unique<gm::HandOnLetter>(copy_.record->qid.value);
  letter->frame = std::move(frame);
  copy_.post(to, std::move(letter));
}

void MirroredQueue::send(const gm::MemberId& to, const gm::Report& frame) {
  auto letter = std::make_unique<gm::ReportLetter>(copy_.record->qid.value);
  letter->frame = frame;
  copy_.post(to, std::move(letter));
}

}  // namespace ringtail::queue
