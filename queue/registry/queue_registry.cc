#include "queue/registry/queue_registry.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "cluster/metadata/views/queue_view.h"
#include "queue/classic/queue_usage.h"
#include "queue/common/requests.h"
#include "queue/mirror/mirrored_queue.h"
#include "queue/registry/missed_deletions.h"
#include "queue/registry/replica_pacer.h"
#include "queue/stream/stream_queue.h"

namespace ringtail::queue {

using cluster::metadata::DeletionCause;
using cluster::metadata::QueueRecord;
using runtime::letter_cast;

namespace {

// They share the threads for the disk with more pressing work.
constexpr int kDirectoriesAtOnce = 4;
// MR22. A shard with more queues defers the start of its replicas, and the news about nodes.
constexpr std::size_t kFewQueues = 64;
constexpr std::size_t kDeferredRecordsMax = 8;  // for one replica

// Whether the node's copy, which has no membership now, may have one in the node's next life.
bool comes_back(const QueueRecord& record, const cluster::metadata::View& view,
                runtime::NodeId node) {
  const auto self = view.node(node);
  return self == nullptr || !self->up || record.view->former_on(node) != nullptr ||
         std::any_of(record.view->members.begin(), record.view->members.end(),
                     [node](const auto& one) { return one.node == node && one.ended; });
}

// Whether the view keeps a replica of the queue on that shard, as a member or as a former one.
bool has_place(const QueueRecord& record, const runtime::Shard& shard) {
  const auto* const member = record.view->member_on(shard.node());
  const auto* const former = record.view->former_on(shard.node());
  return member != nullptr ? member->shard == shard.id()
                           : former != nullptr && former->shard == shard.id();
}

// What a queue that is gone answers; null where nothing is owed.
runtime::LetterPtr answer_of_missing(runtime::Letter& letter) {
  if (letter.kind == kPublish) {
    const auto& publish = letter_cast<Publish>(letter);
    auto settled = std::make_unique<Settled>(publish.qid);
    settled->missing = true;
    if (publish.waits) {
      settled->held_from = publish.first_number;
    } else {
      settled->up_to = publish.first_number + publish.messages.size() - 1;
    }
    return settled;
  }
  runtime::LetterPtr answer;
  with_request_kind(letter.kind, [&](auto kind) {
    using Kind = decltype(kind);
    if constexpr (!std::is_void_v<typename Kind::Reply>) {
      auto reply = reply_to<typename Kind::Reply>(letter_cast<typename Kind::Request>(letter));
      if constexpr (requires { reply->answer; }) reply->answer = Answer::kNotFound;
      answer = std::move(reply);
    }
  });
  return answer;
}

}  // namespace

QueueRegistry::QueueRegistry(runtime::Shard& shard, cluster::metadata::View& view,
                             RemoveQueue proposer, DeadLetterRouter& dead_letters,
                             store::StoreShard* stores, ProposeView propose_view,
                             std::function<bool()> holds_lease, const gm::MemberOptions& ring)
    : shard_(shard),
      view_(view),
      removals_(shard, std::move(proposer)),
      discard_(shard),
      outboxes_(shard, view, dead_letters, holds_lease),
      stores_(stores),
      cut_tails_(stores == nullptr ? nullptr : std::make_unique<CutTails>(*stores)),
      replica_services_{
          shard,  view,    stores, std::move(propose_view), std::move(holds_lease), ring,
          judge_, timers_, log_},
      streams_(stores == nullptr
                   ? nullptr
                   : std::make_unique<stream::StreamShard>(replica_services_, removals_)),
      pacer_(std::make_unique<ReplicaPacer>(
          shard.env(),
          ReplicaPacer::Owner{[this](Qid qid) { return find_mirrored(qid); },
                              std::bind_front(&QueueRegistry::apply_deferred, this)})) {
  if (!replica_services_.propose) replica_services_.propose = [](const auto&, const auto&) {};
  QueueRegistry::feature_level_changed(view.feature_level());
  view.add_observer(*this);
  shard_.set_fallback(this);
}

QueueRegistry::~QueueRegistry() { shard_.set_fallback(nullptr); }

void QueueRegistry::set_stream_codec(const StreamCodec& codec) { streams_->set_codec(codec); }

void QueueRegistry::remove_unused_streams() { streams_->remove_unused(); }

ServedQueue* QueueRegistry::find(Qid qid) {
  pacer_->wake(qid);
  const auto at = queues_.find(qid);
  return at == queues_.end() ? nullptr : at->second->served();
}

QueueProcess* QueueRegistry::find_process(Qid qid) {
  return dynamic_cast<QueueProcess*>(find(qid));
}

ReplicatedQueue* QueueRegistry::find_mirrored(Qid qid) {
  const auto at = queues_.find(qid);
  return at == queues_.end() ? nullptr : dynamic_cast<ReplicatedQueue*>(at->second.get());
}

void QueueRegistry::add_replica(const RecordPtr& record, const gm::MemberId& self,
                                std::unique_ptr<QueueProcess> process, ReplicaOrigin origin) {
  if (record->type().is_log) {
    queues_.emplace(record->qid,
                    std::make_unique<stream::StreamQueue>(*streams_, record, self, origin));
  } else {
    queues_.emplace(record->qid, std::make_unique<MirroredQueue>(mirror_services_, record, self,
                                                                 std::move(process), origin));
  }
}

std::unique_ptr<QueueProcess> QueueRegistry::take_process(const RecordPtr& record) {
  auto taken = queues_.extract(record->qid);
  if (taken.empty()) return nullptr;
  std::unique_ptr<QueueProcess> process(&dynamic_cast<QueueProcess&>(*taken.mapped().release()));
  process->changed(record);
  return process;
}

Qid QueueRegistry::visit_some(Qid after, std::size_t limit,
                              const std::function<void(ServedQueue&)>& visit) {
  auto at = queues_.upper_bound(after);
  Qid last{0};
  for (; limit > 0 && at != queues_.end(); --limit, ++at) {
    if (ServedQueue* const queue = at->second->served()) visit(*queue);
    last = at->first;
  }
  return at == queues_.end() ? Qid{0} : last;
}

ReplicaUsage QueueRegistry::usage_of(Qid qid) const {
  const auto at = queues_.find(qid);
  if (at == queues_.end()) return {};
  auto* const unmirrored = dynamic_cast<QueueProcess*>(at->second.get());
  return unmirrored != nullptr ? usage_of_parts(unmirrored->parts()) : at->second->usage();
}

const QueueRecord* QueueRegistry::record_of(Qid qid) {
  if (const ReplicatedQueue* const replica = find_mirrored(qid)) return &replica->latest_record();
  const ServedQueue* const served = find(qid);
  return served == nullptr ? nullptr : &served->record();
}

void QueueRegistry::release_disk(Qid qid) {
  if (QueueProcess* const process = find_process(qid))
    return release_disk_of_parts(process->parts());
  if (const auto at = queues_.find(qid); at != queues_.end()) at->second->release_disk();
}

std::uint64_t QueueRegistry::octets_kept_aside() const {
  return cut_tails_ == nullptr ? 0 : cut_tails_->octets();
}

void QueueRegistry::serve() {
  const bool defers = queues_.size() > kFewQueues || ReplicaPacer::is_exercised();
  for (auto& [qid, queue] : queues_) {
    if (ReplicatedQueue* const replica = defers ? as_deferrable(*queue) : nullptr) {
      pacer_->defer(qid, *replica).serve = true;
    } else {
      queue->serve();
    }
  }
}

void QueueRegistry::after_deferred(std::function<void()> action) {
  pacer_->when_empty(std::move(action));
}

std::size_t QueueRegistry::deferred_replicas() const { return pacer_->size(); }

std::vector<Qid> QueueRegistry::stalled_syncs() const {
  std::vector<Qid> stalled;
  for (const auto& [qid, queue] : queues_) {
    if (queue->is_sync_stalled()) stalled.push_back(qid);
  }
  return stalled;
}

void QueueRegistry::peer_down(runtime::NodeId peer) {
  for (auto& [qid, queue] : queues_) queue->peer_down(peer);
  for (auto& [qid, letters] : early_) {
    std::erase_if(letters, [peer](const auto& letter) { return letter->from.node == peer; });
  }
  removals_.peer_down(peer);
  outboxes_.peer_changed(peer, false);
}

void QueueRegistry::peer_up(runtime::NodeId peer) {
  for (auto& [qid, queue] : queues_) queue->peer_up(peer);
  outboxes_.peer_changed(peer, true);
}

void QueueRegistry::vhost_mode_changed(const cluster::metadata::VhostRecord& vhost) {
  for (auto& [qid, queue] : queues_) {
    ServedQueue* const served = queue->served();
    if (served != nullptr && served->record().vhost == vhost.name) served->reconfigure();
  }
}

void QueueRegistry::feature_level_changed(runtime::FeatureLevel level) {
  for (auto& [qid, queue] : queues_) {
    ServedQueue* const served = level >= runtime::kQueueFeaturesLevel ? queue->served() : nullptr;
    if (served != nullptr) served->reconfigure();
  }
  if (stores_ == nullptr) return;
  stores_->set_feature_level(level);
  if (level >= runtime::kDiskFaultLevel) stores_->journal().use_checkpoints();
  if (level >= kTaggedRowsLevel) stores_->journal().use_tagged_rows();
}

void QueueRegistry::node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>&) {
  nodes_changed();
}

void QueueRegistry::node_removed(const cluster::metadata::NodeRecord&) { nodes_changed(); }

void QueueRegistry::nodes_changed() {
  const bool starting = stores_ != nullptr && stores_->starting();
  const bool defers = !starting && (queues_.size() > kFewQueues || ReplicaPacer::is_exercised());
  for (auto& [qid, queue] : queues_) {
    if (ReplicatedQueue* const replica = defers ? as_deferrable(*queue) : nullptr) {
      pacer_->defer(qid, *replica).nodes_changed = true;
      continue;
    }
    pacer_->wake(qid);
    queue->nodes_changed();
    if (const auto* const replica = dynamic_cast<ReplicatedQueue*>(queue.get())) {
      leave_if_left_out(replica->latest_record());
    }
  }
}

// The replica may have been left out while this node was down.
void QueueRegistry::leave_if_left_out(const QueueRecord& record) {
  if (own_member(record) || comes_back(record, view_, shard_.node())) return;
  leaving_.insert(record.qid);
  shard_.flush_batches_at_turn_end(*this);
}

// --- deferred changes (MR22) --------------------------------------------------------------------

// The broker's own queues work without a client's request. A replica that loses its place must
// remove its files at once, because one on another shard may get the same directory.
ReplicatedQueue* QueueRegistry::as_deferrable(QueueActor& queue) const {
  auto* const replica = dynamic_cast<ReplicatedQueue*>(&queue);
  if (replica == nullptr) return nullptr;
  const QueueRecord& known = replica->latest_record();
  if (known.internal() || !has_place(known, shard_)) return nullptr;
  return pacer_->is_paused() || replica->is_at_rest() ? replica : nullptr;
}

void QueueRegistry::sliced_change_began() { pacer_->pause(); }

void QueueRegistry::sliced_change_ended() { pacer_->end_pause(); }

void QueueRegistry::view_changed(const RecordPtr& record, bool one_of_many) {
  if ((one_of_many || ReplicaPacer::is_exercised()) && defer_view(record)) {
    return outboxes_.queue_changed(*record);
  }
  queue_changed(record);
}

// Returns false if the replica must get the record now.
bool QueueRegistry::defer_view(const RecordPtr& record) {
  if (!has_place(*record, shard_) || (stores_ != nullptr && stores_->starting())) return false;
  const auto found = queues_.find(record->qid);
  ReplicatedQueue* const replica = found == queues_.end() ? nullptr : as_deferrable(*found->second);
  if (replica == nullptr) return false;
  DeferredChanges& changes = pacer_->defer(record->qid, *replica);
  // MR10. The node keeps or regains its lease, so only the view stops a replaced master.
  if (!changes.serve && replica->served() != nullptr) {
    const QueueRecord& known = replica->latest_record();
    if (record->vacant() || record->epoch() != known.epoch()) return false;
  }
  if (changes.records.size() == kDeferredRecordsMax) return false;
  changes.records.push_back(record);
  if (pacer_->is_paused() && !replica->is_at_rest()) pacer_->ask_to_wake(record->qid);
  return true;
}

void QueueRegistry::apply_deferred(ReplicatedQueue& replica, const DeferredChanges& changes) {
  // As during the start, a replica that does not serve yet only takes note of each record.
  for (const RecordPtr& record : changes.records) mirror(record);
  if (changes.serve) replica.serve();
  if (changes.nodes_changed) replica.nodes_changed();
}

// Letters of any kind come here: only those to queues are more than Letters.
void QueueRegistry::receive(runtime::LetterPtr letter) noexcept {
  if (is_for_queue(letter->kind)) {
    const Qid to = static_cast<const QueueLetter&>(*letter).qid;
    if (to >= view_.next_qid()) return early_[to].push_back(std::move(letter));
  }
  // It has a copy elsewhere, or will have one here again: its master is another one than the sender
  // knows, who will hear of that. But who ended when it had no mirrors hears of nothing.
  const bool hears = is_for_queue(letter->kind) &&
                     (letter->kind != kChannelGone || letter_cast<ChannelGone>(*letter).epoch != 0);
  if (hears && elsewhere_.contains(static_cast<const QueueLetter&>(*letter).qid)) return;
  if (letter->kind == kChannelGone) {
    const auto& gone = letter_cast<ChannelGone>(*letter);
    if (!gone.wants_notice) return;
    shard_.post(address_of(gone.qid), gone.notify, std::make_unique<ChannelForgotten>(gone));
    return;
  }
  runtime::LetterPtr answer = answer_of_missing(*letter);
  if (answer == nullptr) return;
  const Qid qid = static_cast<const QueueLetter&>(*letter).qid;
  shard_.post(address_of(qid), letter->from, std::move(answer));
}

runtime::Address QueueRegistry::address_of(Qid qid) const {
  return {shard_.node(), shard_.id(), runtime::ActorId{qid.value}};
}

std::optional<gm::MemberId> QueueRegistry::own_member(const QueueRecord& record) const {
  for (const auto& member : record.view->members) {
    if (member.node != shard_.node() || member.shard != shard_.id() || member.ended) continue;
    return gm::MemberId{member.node, member.life, member.joined};
  }
  return std::nullopt;
}

// A start: this node had a whole copy when its life ended, which may be all that there is.
void QueueRegistry::mirror_dormant(const RecordPtr& record) {
  const bool starting = stores_ != nullptr && stores_->starting() && record->durable;
  for (const auto& member : record->view->members) {
    if (!starting || member.node != shard_.node() || member.shard != shard_.id()) continue;
    const gm::MemberId self{member.node, member.life, member.joined};
    return add_replica(record, self, nullptr, ReplicaOrigin::kDormant);
  }
  elsewhere_.insert(record->qid);
}

// A start restores the replica that was in sync, not an unfinished replacement.
bool QueueRegistry::mirror_former(const RecordPtr& record) {
  const auto* former = record->view->former_on(shard_.node());
  if (stores_ == nullptr || !stores_->starting() || !record->durable || former == nullptr ||
      former->shard != shard_.id()) {
    return false;
  }
  elsewhere_.erase(record->qid);
  const gm::MemberId self{former->node, 0, former->joined};
  add_replica(record, self, nullptr, ReplicaOrigin::kDormant);
  return true;
}

// The queue gained mirrors while this node was down. Its channels give it up as they would any
// master that has ended, so its process must forget them in the same way.
bool QueueRegistry::mirror_ended(const RecordPtr& record) {
  const auto* member = record->view->member_on(shard_.node());
  if (member == nullptr || (stores_ != nullptr && stores_->starting())) return false;
  std::unique_ptr<QueueProcess> process = take_process(record);
  if (process == nullptr) return false;
  const gm::MemberId self{member->node, member->life, member->joined};
  add_replica(record, self, std::move(process), ReplicaOrigin::kEnded);
  return true;
}

void QueueRegistry::mirror_anew(const RecordPtr& record, const gm::MemberId& self) {
  elsewhere_.erase(record->qid);
  std::unique_ptr<QueueProcess> process = take_process(record);
  const bool starting = stores_ != nullptr && stores_->starting() && record->durable;
  const bool joins = std::none_of(
      record->view->members.begin(), record->view->members.end(),
      [this](const auto& member) { return member.node == shard_.node() && member.in_sync; });
  const auto origin =
      starting && joins && process == nullptr ? ReplicaOrigin::kReturning : ReplicaOrigin::kMember;
  add_replica(record, self, std::move(process), origin);
}

// Makes this shard's copy of a mirrored queue what the record says.
void QueueRegistry::mirror(const RecordPtr& record) {
  const auto own = own_member(*record);
  ReplicatedQueue* const found = find_mirrored(record->qid);
  if (found == nullptr) {
    if (mirror_former(record) || (!own && mirror_ended(record))) return mirror(record);
    return own ? mirror_anew(record, *own) : mirror_dormant(record);
  }
  ReplicatedQueue& copy = *found;
  leaving_.erase(record->qid);
  if (own) {
    if (copy.is_member(*own)) return copy.changed(record);
    return copy.renew(record, *own);
  }
  copy.suspend(record);
  leave_if_left_out(*record);
}

void QueueRegistry::end_mirrors_that_left() {
  for (const Qid qid : std::exchange(leaving_, {})) {
    find_mirrored(qid)->leave();
    queues_.erase(qid);
    elsewhere_.insert(qid);
    if (stores_ != nullptr) stores_->usage_changed(qid);
  }
}

void QueueRegistry::queue_added(const std::shared_ptr<const QueueRecord>& record) {
  if (record->view != nullptr) {
    mirror(record);
    return release(record->qid);
  }
  if (record->home != shard_.node() || record->shard != shard_.id()) return release(record->qid);
  queues_.emplace(record->qid, std::make_unique<QueueProcess>(queue_services_, record));
  release(record->qid);
  if (stores_ != nullptr && record->durable && !record->exclusive()) {
    without_directory_.push_back(record->qid);
    shard_.flush_batches_at_turn_end(*this);
  }
}

void QueueRegistry::release(Qid qid) {
  const auto found = early_.find(qid);
  if (found == early_.end()) return;
  std::vector<runtime::LetterPtr> letters = std::move(found->second);
  early_.erase(found);
  for (runtime::LetterPtr& letter : letters) {
    const runtime::Address from = letter->from;
    shard_.post(from, address_of(qid), std::move(letter));
  }
}

void QueueRegistry::state_restored() {
  while (!early_.empty() && early_.begin()->first < view_.next_qid()) {
    release(early_.begin()->first);
  }
}

void QueueRegistry::turn_end() noexcept {
  end_mirrors_that_left();
  for (; making_directories_ < kDirectoriesAtOnce && !without_directory_.empty();
       without_directory_.pop_front()) {
    const ServedQueue* queue = find(without_directory_.front());
    if (queue == nullptr) continue;
    const QueueRecord& record = queue->record();
    ++making_directories_;
    stores_->make_directory({record.qid, record.vhost, record.name}, alive_, [this] {
      --making_directories_;
      shard_.flush_batches_at_turn_end(*this);
    });
  }
}

void QueueRegistry::queue_changed(const std::shared_ptr<const QueueRecord>& record) {
  pacer_->wake(record->qid);
  outboxes_.queue_changed(*record);
  if (record->view != nullptr) return mirror(record);
  elsewhere_.erase(record->qid);
  leaving_.erase(record->qid);
  if (auto* const mirrored = dynamic_cast<MirroredQueue*>(find_mirrored(record->qid))) {
    std::unique_ptr<QueueProcess> process = mirrored->release(*record);
    queues_.erase(record->qid);
    if (process == nullptr) return;
    process->set_ring(nullptr);
    if (stores_ == nullptr || !stores_->starting()) process->serve();
    queues_.emplace(record->qid, std::move(process));
  }
  if (const auto at = queues_.find(record->qid); at != queues_.end()) at->second->changed(record);
}

// Null: this shard has nothing of the queue on the disk.
store::QueueStore* QueueRegistry::store_of(const QueueRecord& record) {
  if (ServedQueue* const queue = find(record.qid)) return queue->store();
  if (record.view == nullptr || !queues_.contains(record.qid)) return nullptr;
  const Qid stored = store::qid_of_copy(record.qid, record.view->member_on(shard_.node())->joined);
  for (const auto& [id, one] : stores_->stores()) {
    if (one->qid() == stored) return one;
  }
  return nullptr;
}

void QueueRegistry::keep_messages(const QueueRecord& deleted) {
  if (stores_ == nullptr || !stores_->keeps_deleted()) return;
  DeletionCause cause = view_.deletion_cause();
  if (cause == DeletionCause::kUnknown) cause = removals_.cause(deleted.qid);
  if (!keeps_deleted(deleted, cause, shard_.node())) return;
  // A node that was cut off may learn of the deletion from a snapshot. Then the record is old, and
  // another master may have delivered the messages.
  const auto& holds_lease = replica_services_.holds_lease;
  if (cause == DeletionCause::kUnknown && deleted.view != nullptr && !deleted.view->vacant() &&
      deleted.view->has_replica_beside(shard_.node()) && holds_lease && !holds_lease()) {
    return;
  }
  store::QueueStore* const files = store_of(deleted);
  if (files == nullptr) return;
  auto record = store::describe_deletion(deleted, cause, shard_.env().clock().wall_ms());
  record.bindings = removed_bindings_.take(view_);
  if (const ServedQueue* const queue = record.bindings ? find(deleted.qid) : nullptr) {
    const QueueStats stats = queue->stats();
    record.queue_length = stats.messages_ready + stats.messages_unacknowledged;
  }
  files->keep_deleted(std::move(record));
}

void QueueRegistry::queue_removed(const QueueRecord& record) {
  pacer_->wake(record.qid);
  keep_messages(record);
  outboxes_.queue_removed(record.qid);
  elsewhere_.erase(record.qid);
  leaving_.erase(record.qid);
  const auto at = queues_.find(record.qid);
  if (at == queues_.end()) return;
  at->second->removed();
  queues_.erase(at);
}

}  // namespace ringtail::queue
