#include "queue/mirror/mirrored_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/classic/queue_usage.h"
#include "queue/mirror/handover.h"

namespace ringtail::queue {

using cluster::metadata::QueueMember;
using cluster::metadata::QueueRecord;
using runtime::LetterPtr;

namespace {

// GM17. The membership goes on, so nothing else reports these changes.
void log_in_sync_change(const Membership& own, const QueueRecord& after) {
  const QueueRecord& before = *own.record;
  const runtime::NodeId node = own.self.node;
  const QueueMember* const was = before.view->member_on(node);
  const QueueMember* const now = after.view->member_on(node);
  if (was == nullptr || now == nullptr || was->in_sync == now->in_sync) return;
  if (!now->in_sync) {
    runtime::log(own.services.log.count(LoggedEvent::kLeftInSyncSet), "mirror",
                 "the mirror of queue '{}' in vhost '{}' lags and has left the in-sync set; "
                 "ringtailctl explain_queue shows the cause",
                 after.name, after.vhost);
  } else if (before.view->former_on(node) != nullptr) {
    runtime::log(own.services.log.count(LoggedEvent::kInSyncAgain), "mirror",
                 "the mirror of queue '{}' in vhost '{}' is in the in-sync set again", after.name,
                 after.vhost);
  }
}

}  // namespace

MirroredQueue::MirroredQueue(const MirrorServices& services, RecordPtr record,
                             const gm::MemberId& self, std::unique_ptr<QueueProcess> process,
                             Origin origin)
    : copy_(services, std::move(record), self,
            origin == Origin::kMember || origin == Origin::kEnded ? Copy::State::kMember
                                                                  : Copy::State::kDormant,
            *this),
      replica_(copy_, *this) {
  if (origin == Origin::kReturning) awaited_ = self;
  const bool leads = copy_.leads();
  if (process != nullptr) {
    if (leads) replica_.note_first_epoch();
    master_ = std::make_unique<Master>(copy_, std::move(process));
    if (UnbufferedPublishes::applies(copy_))
      unbuffered_ = std::make_unique<UnbufferedPublishes>(copy_);
  } else if (leads || copy_.state == Copy::State::kDormant) {
    const auto files = origin == Origin::kReturning ? Master::Files::kAny : Master::Files::kOwn;
    master_ = std::make_unique<Master>(copy_, files);
  } else {
    slave_ = std::make_unique<Slave>(copy_);
  }
  copy_.services.shard.add(copy_.address.actor, *this);
  if (copy_.state == Copy::State::kDormant) return;
  replica_.make_member();
  // MR20. The view gives it the files of a replica that this node does not have.
  if (copy_.resumes()) copy_.transition(Copy::State::kBroken);
  if (origin != Origin::kEnded) replica_.apply_view();
}

MirroredQueue::~MirroredQueue() {
  reclamation_.reset();
  master_.reset();
  copy_.services.shard.remove(copy_.address.actor);
}

// --- views --------------------------------------------------------------------------------------

void MirroredQueue::set_record(RecordPtr record) {
  replica_.apply_postponed();
  copy_.take_record(std::move(record));
  const auto* former = copy_.view().former_on(copy_.self.node);
  if (copy_.retained != nullptr) {
    const QueueMember* own = copy_.view().member_on(copy_.self.node);
    if (own != nullptr && own->in_sync && own->joined == copy_.retained->joined) {
      // MR16. The replacement may have confirmed messages only if the retained one was outdated.
      reinstate_retained(copy_.former_fault != cluster::metadata::ReplicaFault::kNone);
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

void MirroredQueue::reinstate_retained(bool superseded) {
  copy_.former.reset();
  copy_.member.reset();
  copy_.transition(Copy::State::kEnded);
  if (superseded) {
    slave_->contents().quarantine();
  } else {
    slave_->contents().erase();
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

void MirroredQueue::stop_resuming() {
  if (slave_ != nullptr) slave_->joining().stop_resuming();
}

// MR20. For a new membership with the files of the former replica. False: they cannot be used, and
// it has asked for new ones.
bool MirroredQueue::take_former_files(const gm::MemberId& self) {
  if (copy_.retained != nullptr && copy_.retained->joined == self.joined) reinstate_retained(false);
  const bool dormant = copy_.state == Copy::State::kDormant;
  const std::uint64_t has = dormant ? master_->process().found_copy() : copy_.self.joined;
  if (has == self.joined && copy_.state != Copy::State::kBroken) return true;
  replica_.end_membership();
  copy_.propose(gm::ViewChange::Kind::kEvict, self);
  copy_.ask_turn();
  return false;
}

// MR16, MR17. The view makes an elector of the former replica that this mirror is resuming. It
// stands with its files, not with what the unfinished join has made of them. An operator's
// promotion keeps the latter, which has newer messages.
bool MirroredQueue::is_reinstated_by(const cluster::metadata::QueueView& next) const {
  const QueueMember* const own = next.member_on(copy_.self.node);
  return copy_.member != nullptr && !copy_.member->complete() && copy_.resumes() && next.elects &&
         own != nullptr && own->in_sync && next.loss.epoch() != next.epoch;
}

void MirroredQueue::changed(RecordPtr record) {
  if (is_reinstated_by(*record->view)) return renew(std::move(record), gm::MemberId(copy_.self));
  log_in_sync_change(copy_, *record);
  set_record(std::move(record));
  if (copy_.state == Copy::State::kDormant) return;
  if (master_ != nullptr) master_->process().changed(copy_.record);
  replica_.apply_view();
  reports_.send(copy_);
}

void MirroredQueue::view_changed(bool new_epoch, bool alone) {
  if (master_ == nullptr) {
    if (new_epoch) slave_->joining().epoch_began();
    if (new_epoch && copy_.leads() && Reclamation::applies(copy_))
      reports_.named_master(copy_.view().epoch);
    return;
  }
  if (new_epoch) master_->set_serves(false);
  master_->look_at_view(alone);
}

void MirroredQueue::promote() {
  const std::uint64_t delivered_below = std::min(copy_.view().delivered_below, length());
  if (delivered_below > copy_.mark) copy_.mark = delivered_below - 1;
  master_ = std::make_unique<Master>(copy_, Master::Files::kOwn);
  if (Reclamation::applies(copy_)) reclamation_ = std::make_unique<Reclamation>(copy_, *master_);
  master_->take_over(slave_->contents());
  slave_.reset();
  Promotions& promotions = copy_.mirrors.promotions;
  ++promotions.all;
  if (copy_.view().loss.epoch() == copy_.view().epoch) {
    ++promotions.lossy;
    runtime::log(
        runtime::LogLevel::kWarning, "mirror",
        "queue '{}' in vhost '{}' continues from a replica that may lack confirmed messages",
        copy_.record->name, copy_.record->vhost);
  }
  runtime::log(copy_.services.log.count(LoggedEvent::kPromoted), "mirror",
               "this node has the master of queue '{}' in vhost '{}' now, in epoch {}",
               copy_.record->name, copy_.record->vhost, copy_.view().epoch);
}

void MirroredQueue::finish_reclamation() {
  if (reclamation_ == nullptr) return;
  reports_.deliveries_begin();
  std::exchange(reclamation_, nullptr)->finish();
}

void MirroredQueue::demote() {
  if (serves() && copy_.member != nullptr && Reclamation::applies(copy_)) {
    QueueParts& queue = master_->process().parts();
    queue.core.links.flush_all();
    if (reclamation_ == nullptr) reports_.deliveries_ended(copy_.member->view().epoch, queue);
  }
  if (const auto unfinished = std::move(reclamation_)) {
    for (const LetterPtr& letter : unfinished->take_deferred()) copy_.pass_over(*letter);
  }
  slave_ = std::make_unique<Slave>(copy_);
  const bool served = master_->serves();
  const bool whole = master_->give_up(slave_->contents());
  master_.reset();
  // MR5. The next master delivers up to this mark without announcing it again.
  if (served && whole) slave_->contents().disk().note_delivered(copy_.mark);
  questions_.clear();
  if (!whole) copy_.join_anew(Copy::State::kBroken);
}

void MirroredQueue::suspend(RecordPtr record) {
  set_record(std::move(record));
  awaited_.reset();
  stop_resuming();
  if (copy_.state != Copy::State::kDormant) {
    if (master_ != nullptr) demote();
    replica_.end_membership();
    reports_.send(copy_);
  }
  replica_.take_part_in_election();
}

// Takes what a restart has found out of the process.
void MirroredQueue::wake_as_slave() {
  master_->know_letters();
  slave_ = std::make_unique<Slave>(copy_);
  move_to_mirror(master_->process(), slave_->contents(), 0);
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
  stop_resuming();
  const bool resumes = copy_.continues_former(self) && !copy_.view().member_on(self.node)->in_sync;
  if (resumes && !take_former_files(self)) return;
  const std::uint64_t had = dormant ? master_->process().found_copy() : copy_.self.joined;
  const bool same = copy_.view().member_on(self.node)->in_sync &&
                    (self.joined == copy_.self.joined || !copy_.tracks_formers());
  const bool broken = copy_.state == Copy::State::kBroken;
  // Promotion from a slave marks what another master may have delivered.
  const std::uint64_t delivered_below = copy_.view().delivered_below;
  if (dormant && (!same || (delivered_below > 0 && master_->process().damage().ok() &&
                            master_->queue().has_older(delivered_below)))) {
    wake_as_slave();
    copy_.mark = length() - 1;
  }
  copy_.self = self;
  if (same && broken && copy_.tracks_formers()) return copy_.ask_turn();  // it is reported
  copy_.transition(Copy::State::kMember);
  if (copy_.resumes()) {
    slave_->joining().resume(slave_->contents());
  } else if (!same || broken) {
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
  replica_.make_member();
  replica_.apply_view();
}

void MirroredQueue::leave() {
  stop_resuming();
  for (const LetterPtr& letter : replica_.take_early()) copy_.pass_over(*letter);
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
  stop_resuming();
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
    RT_CHECK(master_ != nullptr, "a queue's home has no replica of it");
    for (LetterPtr& letter : replica_.take_early()) {
      master_->process().receive(std::move(letter));
    }
    return master_->release();
  }
  replica_.leave_metadata();
  do {
    RT_CHECK(master_ != nullptr || copy_.member->is_master(),
             "a queue's home has no replica of it");
    finish_reclamation();
    if (master_ != nullptr) master_->drop_minimum();
    turn_end();
  } while (master_ == nullptr || reclamation_ != nullptr || !master_->is_alone());
  return master_->release();
}

void MirroredQueue::removed() {
  std::vector<LetterPtr> waiting = replica_.take_early();
  if (reclamation_ != nullptr) {
    std::ranges::move(reclamation_->take_deferred(), std::back_inserter(waiting));
  }
  if (master_ != nullptr) {
    std::vector<LetterPtr> behind = master_->removed();
    std::move(behind.begin(), behind.end(), std::back_inserter(waiting));
  } else {
    erase_all();
  }
  for (LetterPtr& letter : waiting) {
    const runtime::Address from = letter->from;
    copy_.services.shard.post(from, copy_.address, std::move(letter));
  }
}

void MirroredQueue::serve() {
  copy_.awaits_serve = false;
  if (copy_.state == Copy::State::kDormant) {
    set_record(copy_.record);
    if (!awaited_) return replica_.take_part_in_election();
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
  replica_.apply_view();
}

bool MirroredQueue::begin_to_serve() {
  if (master_ != nullptr) {
    master_->mark_delivered();
    // RC5. An election voids the claims to deliveries, but the consumers keep their order.
    if (copy_.view().elected_epoch == copy_.view().epoch && reclamation_ == nullptr &&
        Reclamation::applies(copy_)) {
      reclamation_ = std::make_unique<Reclamation>(copy_, *master_);
    }
  } else if (slave_->joining().make_do(slave_->contents())) {
    promote();
  } else {
    return false;
  }
  master_->set_serves(true);
  return true;
}

void MirroredQueue::peer_down(runtime::NodeId peer) {
  replica_.peer_down(peer);
  if (reclamation_ != nullptr) reclamation_->peer_down(peer);
  if (master_ != nullptr) master_->peer_down(peer);
}

void MirroredQueue::nodes_changed() {
  if (copy_.view().former_on(copy_.self.node) != nullptr) {
    replica_.take_part_in_election();
    copy_.ask_turn();
  }
  if (master_ != nullptr) master_->nodes_changed();
}

// --- what the replica passes on to the role -----------------------------------------------------

void MirroredQueue::apply(gm::Number entry) {
  if (master_ != nullptr) return master_->apply(entry);
  const gm::Entry* const changes = copy_.member->log().find(entry);
  RT_CHECK(changes != nullptr, "an entry that is to be applied is not there");
  slave_->apply(*changes);
}

// A number that was taken out of its files cannot come back there.
bool MirroredQueue::restart_behind_gap() {
  if (copy_.resumes()) {
    slave_->joining().resume(slave_->contents());
    return true;
  }
  if (slave_->contents().store() != nullptr) return false;
  slave_->begin_behind_gap();
  copy_.outbox.clear();
  return true;
}

void MirroredQueue::handle_sync(LetterPtr letter) {
  if (letter->kind == kMissing) {
    std::unique_ptr<Missing> own(static_cast<Missing*>(letter.release()));
    if (own->receiver == copy_.self) questions_.push_back(std::move(own));
  } else if (letter->kind == kOlder) {
    std::unique_ptr<Older> own(static_cast<Older*>(letter.release()));
    if (own->receiver != copy_.self || slave_ == nullptr) return;
    slave_->joining().take_answer(std::move(own), slave_->contents());
  }
}

void MirroredQueue::begin_turn_end() {
  if (reclamation_ != nullptr && serves() && reclamation_->advance()) finish_reclamation();
  master_ != nullptr ? master_->begin_turn_end() : slave_->joining().go_on(slave_->contents());
}

void MirroredQueue::end_turn() {
  // A mirror can have rows without a store, which reports all other changes.
  if (master_ == nullptr && !slave_->contents().tables().empty() &&
      copy_.services.stores != nullptr) {
    copy_.services.stores->usage_changed(copy_.record->qid);
  }
  if (master_ == nullptr) return slave_->contents().end_turn();
  if (unbuffered_ != nullptr && unbuffered_->are_stored(store())) unbuffered_.reset();
  if (master_->serves() && unbuffered_ == nullptr) {
    for (auto& question : std::exchange(questions_, {})) master_->answer(std::move(question));
  }
  master_->end_turn();
}

std::uint64_t MirroredQueue::tick_ms() const {
  return master_ != nullptr ? master_->tick_ms() : slave_->joining().tick_ms();
}

void MirroredQueue::tick() { master_ != nullptr ? master_->tick() : slave_->joining().tick(); }

// A replica that is kept while its successor catches up is not counted.
ReplicaUsage MirroredQueue::usage() const {
  if (master_ != nullptr) return usage_of_parts(master_->process().parts());
  if (slave_ == nullptr) return {};
  Contents& contents = slave_->contents();
  const store::QueueStore* const files = contents.store();
  ReplicaUsage usage{files == nullptr ? 0 : files->disk_bytes(), contents.tables().bytes()};
  const FeatureSource* const source = copy_.mirrors.queues.outboxes.router().feature_source();
  if (source == nullptr || contents.tables().first_window_number() == 0) return usage;
  const auto keys = source->features_of(*copy_.record).deduplication;
  usage.pinned_is_bounded =
      keys && window_rows_are_full(contents.tables(), keys->size, keys->ttl_ms != 0);
  return usage;
}

void MirroredQueue::release_disk() {
  if (master_ != nullptr) return release_disk_of_parts(master_->process().parts());
  if (slave_ != nullptr && slave_->contents().store() != nullptr) {
    slave_->contents().store()->release_disk();
  }
}

store::ReplicaStore* MirroredQueue::store() {
  return master_ != nullptr ? master_->process().store() : slave_->contents().store();
}

std::uint64_t MirroredQueue::length() const {
  return master_ != nullptr ? master_->queue().next_number() : slave_->length();
}

ReplicaCondition MirroredQueue::condition(bool damaged) {
  if (copy_.retained != nullptr) {
    Contents& kept = *copy_.retained->contents;
    return {copy_.retained->joined, !kept.store()->damage().ok(), kept.next(), kept.store(),
            kept.tables().first_window_number() != 0};
  }
  ReplicaCondition own{copy_.self.joined, damaged, length(), store()};
  if (copy_.view().former.empty()) return own;
  const SideTables& tables =
      master_ != nullptr ? master_->queue().side_tables() : slave_->contents().tables();
  own.has_window_keys = tables.first_window_number() != 0;
  own.transient_tail = master_ != nullptr ? 0 : slave_->transient_tail();
  return own;
}

}  // namespace ringtail::queue
