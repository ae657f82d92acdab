#include "queue/classic/queue_process.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/stray_letter.h"
#include "queue/classic/browser.h"
#include "queue/classic/enqueue.h"
#include "queue/classic/features/withdrawals.h"
#include "queue/classic/standby/standby_port.h"
#include "queue/classic/standby/standby_row.h"
#include "queue/classic/unused_timer.h"
#include "queue/common/requests.h"
#include "queue/delivery/holders.h"

namespace ringtail::queue {

using cluster::metadata::DeletionCause;
using runtime::LetterPtr;
using runtime::Status;

namespace {

// Messages beyond a consumer's write window stay ready, where a length limit or a TTL would drop a
// burst that the consumer has room for. Such a quorum queue hands over a publisher's whole window.
std::uint64_t write_window_of(const QueueCore& core, std::uint64_t granted) {
  constexpr std::uint64_t kBurstFactor =
      runtime::kPublishWindowBytes / runtime::kDeliverWindowBytes;
  const Rules* const rules = core.rules.get();
  const bool drops = rules != nullptr && (rules->drops_head || rules->ttl_ms != Rules::kNone);
  if (!drops || !core.record->type().counts_deliveries) return granted;
  store::StoreShard* const stores = core.services.stores;
  // A backlog on the disk is no burst, and a stalled consumer would keep it in memory.
  if (stores != nullptr && (stores->memory().memory_is_short() || core.state.paged() > 0))
    return granted;
  return kBurstFactor * std::min(granted, runtime::kDeliverWindowBytes);
}

Status check_lanes(const store::RestoredQueue& restored, std::size_t lanes) {
  std::uint8_t highest = 0;
  for (const auto& [lane, found] : restored.lanes) {
    if (found.count > 0) highest = std::max(highest, lane);
  }
  for (const store::StoredMessage& one : restored.messages) {
    highest = std::max(highest, store::lane_of(one.position));
  }
  if (highest < lanes) return {};
  return {runtime::Code::kCorrupt, "its files hold messages of priority level " +
                                       std::to_string(highest) + ", but it has only " +
                                       std::to_string(lanes) + " levels"};
}

// Sets the flags and the expiry as a delivery would. False: the message is a dead letter.
bool describe_browsed(const QueueParts& queue, BrowsedMessage& message, Terms terms) {
  if (queue.dead_letters.has(message.position)) return false;
  message.redelivered =
      queue.dispatcher.is_redelivered(message.position, message.redelivered, terms);
  message.delivery_count = queue.dispatcher.reported_count(message.position, terms).times;
  if (terms.expires()) {
    const std::uint64_t at_ms = terms.expires_at_ms();
    message.expires_in_ms = at_ms - std::min(at_ms, queue.core.now_ms());
  }
  return true;
}

// A request that would take messages out of a suspended queue gets kUnavailable. False: it is none.
bool refuse_while_suspended(QueueCore& core, const runtime::Letter& letter) {
  if (letter.kind != kGet && letter.kind != kTake && letter.kind != kPurge &&
      letter.kind != kWithdraw) {
    return false;
  }
  return with_request_kind(letter.kind, [&](auto kind) {
    using Reply = typename decltype(kind)::Reply;
    if constexpr (requires(Reply reply) { reply.answer; }) {
      auto reply = reply_to<Reply>(static_cast<const typename decltype(kind)::Request&>(letter));
      reply->answer = Answer::kUnavailable;
      core.links.reply(letter.from, std::move(reply));
    }
  });
}

// The other site may have delivered some of the messages.
void flag_copied_messages(QueueParts& queue) {
  if (queue.core.is_suspended() || !queue.core.tables.has_message_rows()) return;
  queue.dispatcher.delivered_elsewhere(StandbyRow::of(queue.core.tables).delivered);
}

}  // namespace

QueueProcess::QueueProcess(const QueueServices& services, QueueRecordPtr record, MasterRing* ring)
    : parts_(services, std::move(record), ring, *this, *this, *this) {
  if (ring == nullptr) services.shard.add(parts_.core.address.actor, *this);
  parts_.core.mode = vhost_mode_of(services.outboxes.view(), *parts_.core.record);
  apply_options();
}

QueueProcess::~QueueProcess() {
  QueueCore& core = parts_.core;
  if (core.going) core.services.removals.process_ended(core.qid);
  stop_reading();
  parts_.dead_letters.stop_reading();
  parts_.backing.close();
  if (core.ring == nullptr) core.shard.remove(core.address.actor);
  parts_.dispatcher.take_unacked();
}

// --- requests -----------------------------------------------------------------------------------

void QueueProcess::receive(LetterPtr letter) noexcept {
  owner_.check();
  if (letter->kind >= runtime::kRingLetters) return;  // it had mirrors, which do not know yet
  // Other nodes do not wait for this one's start, and numbers go on where they ended.
  if (parts_.core.held) return deferred_.push_back(std::move(letter));
  if (parts_.core.is_suspended() && refuse_while_suspended(parts_.core, *letter)) [[unlikely]]
    return;
  if (parts_.dispatcher.is_requeueing()) [[unlikely]] {
    // These must see the requeued messages as ready. Those that only read can wait for that.
    if (letter->kind == kInspect || letter->kind == kBrowse) {
      return deferred_.push_back(std::move(letter));
    }
    if (letter->kind == kPurge || letter->kind == kDelete) {
      parts_.dispatcher.finish_requeues();
      resume();
      receive_deferred();
    }
  }
  // Where there are no messages nothing happens to them. Who asks in vain uses the queue, too.
  if (letter->kind == kPublish || letter->kind == kGet || parts_.meter.messages() > 0) {
    parts_.meter.sample();
  }
  // A purge spares dead letters, and has to know them.
  if (letter->kind == kPurge && parts_.dead_letters.is_incomplete()) {
    return deferred_.push_back(std::move(letter));
  }
  if (letter->kind == kGet || letter->kind == kTake) note_use();
  const bool is_request = with_request_kind(letter->kind, [&](auto kind) {
    using Request = typename decltype(kind)::Request;
    auto& request = runtime::letter_cast<Request>(*letter);
    if constexpr (std::is_same_v<Request, Publish>) {
      publish(parts_, request);
    } else if constexpr (std::is_same_v<Request, FeedRequest>) {
      if (standby_ == nullptr) standby_ = std::make_unique<StandbyPort>(parts_, purge_replies_);
      standby_->handle(request);
    } else if constexpr (std::is_same_v<Request, StreamCall> ||
                         std::is_same_v<Request, StreamSeek>) {
      runtime::report_stray(request, parts_.core.shard.node(), "a queue that is no stream");
    } else {
      if constexpr (std::is_same_v<Request, Consume> || std::is_same_v<Request, Credit>) {
        request.window_bytes = write_window_of(parts_.core, request.window_bytes);
      }
      this->handle(std::as_const(request));
    }
  });
  if (!is_request) runtime::report_stray(*letter, parts_.core.shard.node(), "a queue");
}

void QueueProcess::receive_deferred() {
  if (parts_.core.held) return;
  for (LetterPtr& letter : std::exchange(deferred_, {})) receive(std::move(letter));
}

void QueueProcess::handle(const Cancel& letter) {
  QueueCore& core = parts_.core;
  if (parts_.dispatcher.cancel(letter)) consumer_left();
  if (core.going) {
    // After cancel-ok of its last consumer an auto-delete queue is gone for everybody.
    core.services.removals.owe(core.qid, letter.from, reply_to<CancelOk>(letter));
  } else {
    core.links.reply(letter.from, reply_to<CancelOk>(letter));
  }
  parts_.dispatcher.dispatch();  // another one may be the single active consumer now
}

void QueueProcess::handle(const Browse& letter) {
  QueueCore& core = parts_.core;
  const bool unreadable = parts_.backing.is_unreadable();
  if (core.going || unreadable || (core.state.by_time() && !letter.range.everything)) {
    auto reply = reply_to<Browsed>(letter);
    reply->answer = unreadable ? Answer::kDamaged : Answer::kNotFound;
    return core.links.reply(letter.from, std::move(reply));
  }
  if (letter.range.keys) {
    auto reply = reply_to<Browsed>(letter);
    const std::uint64_t last = core.state.next_number() - 1;
    reply->page.up_to = letter.range.up_to == 0 ? last : std::min(letter.range.up_to, last);
    if (!core.services.outboxes.knows_all_bindings()) {
      reply->answer = Answer::kUnavailable;  // another node may be the master by now
    } else if (const Deduplicator* const keys = parts_.admission.deduplicator()) {
      keys->list_window(letter.range, reply->page);
    }
    return core.links.reply(letter.from, std::move(reply));
  }
  if (browser_ == nullptr) make_browser();
  browser_->browse(letter);
}

void QueueProcess::make_browser() {
  QueueParts& queue = parts_;
  Browser::Owner owner;
  owner.store = [&queue] { return queue.backing.store(); };
  owner.parked = [&queue] { return queue.core.parked.get(); };
  owner.describe = [&queue](BrowsedMessage& one, Terms terms) {
    return describe_browsed(queue, one, terms);
  };
  owner.terms_of = [&queue](const auto& stored) { return queue.backing.terms_of(stored); };
  owner.reply = [&queue](const runtime::Address& to, LetterPtr reply) {
    for (BrowsedMessage& one : runtime::letter_cast<Browsed>(*reply).page.messages) {
      one.message = queue.core.annotated(one.message, one.position);
    }
    queue.core.links.reply(to, std::move(reply));
  };
  owner.visit_above = [&queue](auto above, const Visit& visit) { queue.visit_above(above, visit); };
  owner.now_ms = [&queue] { return queue.core.now_ms(); };
  owner.forwarded_up_to = [&queue] { return queue.dead_letters.forwarded_up_to(); };
  owner.holds_lease = [&queue] { return queue.core.services.outboxes.knows_all_bindings(); };
  browser_ = std::make_unique<Browser>(queue.core.state, std::move(owner));
}

void QueueProcess::stop_reading() {
  browser_.reset();
  withdrawals_.reset();
  standby_.reset();
}

void QueueProcess::handle(const Withdraw& letter) {
  if (withdrawals_ == nullptr) {
    withdrawals_ = std::make_unique<Withdrawals>(parts_.core, parts_.backing);
  }
  withdrawals_->add(letter);
}

void QueueProcess::handle(const Purge& letter) {
  QueueCore& core = parts_.core;
  auto reply = reply_to<Purged>(letter);
  reply->answer = parts_.dispatcher.availability();
  if (reply->answer != Answer::kOk) return core.links.reply(letter.from, std::move(reply));
  reply->messages = core.ready();
  parts_.discard_ready();
  parts_.backing.purged(parts_.busy_messages());
  if (store() != nullptr) page();
  if (core.ring == nullptr) return parts_.backing.reply_when_kept(letter.from, std::move(reply));
  reply->messages = core.ring->count_purge(letter, reply->messages);
  purge_replies_.add(letter.from, std::move(reply));
}

void QueueProcess::handle(const Inspect& letter) {
  if (letter.counts_as_use) note_use();
  auto reply = reply_to<Inspected>(letter);
  reply->source_mark = parts_.admission.mark_of(letter.source);
  reply->answer = parts_.dispatcher.availability();
  if (reply->answer == Answer::kOk && !letter.awaits_acks) put_stats(stats(), *reply);
  if (letter.awaits_acks) return parts_.backing.reply_when_kept(letter.from, std::move(reply));
  parts_.core.links.reply(letter.from, std::move(reply));
}

void QueueProcess::handle(const Delete& letter) {
  QueueCore& core = parts_.core;
  auto reply = reply_to<DeleteResult>(letter);
  if (core.going) {
    // Somebody was first; but this one too hears of it when the queue is gone.
    reply->answer = Answer::kNotFound;
  } else if (letter.if_empty && (core.ready() > 0 || (parts_.dead_letters.is_at_least_once() &&
                                                      stats().messages_dlx > 0))) {
    reply->answer = Answer::kNotEmpty;
  } else if (letter.if_unused && parts_.dispatcher.consumers().count() > 0) {
    reply->answer = Answer::kInUse;
  } else {
    reply->messages = core.ready();
    remove_self(letter.by_operator ? DeletionCause::kOperator : DeletionCause::kClient);
  }
  if (core.going) {
    core.services.removals.owe(core.qid, letter.from, std::move(reply));
  } else {
    core.links.reply(letter.from, std::move(reply));
  }
}

void QueueProcess::handle(const ChannelGone& letter) {
  QueueCore& core = parts_.core;
  if (letter.source != Qid{}) parts_.admission.forget_source(letter.source);
  const auto is_gone = [&letter](const runtime::Address& from) { return from == letter.from; };
  parts_.dispatcher.drop_gets(is_gone);
  purge_replies_.drop_if(is_gone);
  if (ChannelLink* link = core.links.find(letter.from)) forget({&link, 1}, true);
  if (!letter.wants_notice) return;
  core.shard.post(core.address, letter.notify, std::make_unique<ChannelForgotten>(letter));
}

void QueueProcess::peer_down(runtime::NodeId peer) {
  std::erase_if(deferred_, [peer](const LetterPtr& letter) { return letter->from.node == peer; });
  const auto is_gone = [peer](const runtime::Address& from) { return from.node == peer; };
  parts_.dispatcher.drop_gets(is_gone);
  purge_replies_.drop_if(is_gone);
  parts_.backing.peer_down(peer);
  const std::vector<ChannelLink*> channels = parts_.core.links.of_node(peer);
  if (!channels.empty()) forget(channels, false);
}

void QueueProcess::forget(std::span<ChannelLink* const> channels, bool may_claim) {
  const bool was_requeueing = parts_.dispatcher.is_requeueing();
  if (parts_.dispatcher.forget(channels, may_claim)) consumer_left();
  parts_.dispatcher.settled();
  if (was_requeueing && !parts_.dispatcher.is_requeueing()) {
    resume();
    receive_deferred();
  }
}

// --- statistics ---------------------------------------------------------------------------------

std::vector<ConsumerStats> QueueProcess::holders() const {
  return list_holders(parts_.core.links, parts_.dispatcher.consumers(), parts_.core.now_ms());
}

bool QueueProcess::is_starved() {
  const Rules* const rules = parts_.core.rules.get();
  return (rules == nullptr || !rules->paused) && parts_.core.state.ready() == 0 &&
         parts_.dispatcher.consumers().has_ready(0);
}

// --- the start ----------------------------------------------------------------------------------

bool QueueProcess::takes_any_files() const {
  return parts_.core.ring == nullptr || parts_.core.ring->takes_any_files();
}

void QueueProcess::restore(Qid stored, store::JournaledQueue journaled,
                           std::function<void(const Status&)> done) {
  parts_.backing.open(stored).restore(
      std::move(journaled), takes_any_files(),
      [this, done = std::move(done)](store::RestoredQueue& restored) {
        take_restored(restored);
        done(restored.damage);
      });
}

void QueueProcess::take_restored(store::RestoredQueue& restored) {
  QueueCore& core = parts_.core;
  DeadLetterSource& dead_letters = parts_.dead_letters;
  const store::QueueStore& files = *store();
  core.state.restore_next(restored.next);
  // Each message has its mark, but some are not read yet.
  parts_.dispatcher.flags().set_delivered_before(restored.next - 1);
  found_copy_ = store::copy_of(files.qid());
  if (restored.damage.ok() && !core.record->delays) {
    restored.damage = check_lanes(restored, core.state.lanes());
  }
  if (!restored.damage.ok()) return files_unreadable(restored.damage);
  for (const auto& [lane, found] : restored.lanes) {
    core.state.restore_paged(lane, found.count, found.bytes, found.expiring);
  }
  core.tables = std::move(restored.tables);
  if (StandbyRow row = StandbyRow::of(core.tables); row.fed != 0 && files.is_salvaged()) {
    row.loss_epoch = StandbyRow::kSalvaged;
    core.tables.apply(row.encode());
  }
  dead_letters.restore(restored.outbox);
  parts_.admission.restore_sources(files.journal().sources());
  for (store::StoredMessage& one : restored.messages) {
    const Terms terms = parts_.backing.terms_of(one);
    if (terms.expires()) core.make_rules();
    if (dead_letters.resume(one.message, one.position, terms)) continue;
    core.state.restore(std::move(one.message), one.position, terms, one.delivered);
  }
  if (core.state.ready_expiring() > 0) core.make_rules();
  dead_letters.end_restore(files.written());
  if (core.state.ready() == 0 && dead_letters.outbox() == nullptr) {
    core.tables.messages_removed(1, store::kNumberMask);
    if (files.empty() && !files.is_salvaged() && files.journal().sources().empty() &&
        core.tables.empty()) {
      parts_.backing.mark_idle();
    }
  }
  parts_.tables_replaced();
  parts_.dispatcher.dispatch();
  core.ask_turn();
}

void QueueProcess::serve() {
  parts_.core.held = false;
  flag_copied_messages(parts_);
  parts_.dispatcher.note_progress(parts_.core.now_ms());
  parts_.dead_letters.go_on();
  receive_deferred();
  resume();
  parts_.core.ask_turn();
}

// --- options and mirrors ------------------------------------------------------------------------

void QueueProcess::changed(QueueRecordPtr record) {
  owner_.check();
  QueueCore& core = parts_.core;
  RT_CHECK(record->qid == core.qid, "the record of another queue");
  core.record = std::move(record);
  if (core.going) return;
  apply_options();
  resume();
  if (store() != nullptr) core.ask_turn();  // a limit may need the head
}

void QueueProcess::reconfigure() {
  QueueCore& core = parts_.core;
  const bool was_suspended = core.is_suspended();
  const bool was_frozen = core.is_frozen();
  core.mode = vhost_mode_of(core.services.outboxes.view(), *core.record);
  if (was_frozen && !core.is_frozen() && !core.held) {
    if (standby_ != nullptr) standby_->close("the roles have changed");
    parts_.tables_replaced();
  }
  if (was_suspended && !core.held) {
    flag_copied_messages(parts_);
    parts_.dispatcher.note_progress(core.now_ms());
  }
  changed(core.record);
}

void QueueProcess::apply_options() {
  QueueCore& core = parts_.core;
  cluster::metadata::QueueOptions options = options_in_force(*core.record);
  const FeatureSource* const source = core.feature_source();
  const QueueFeatures features =
      source == nullptr ? QueueFeatures() : source->features_of(*core.record);
  if (core.rules == nullptr && options == cluster::metadata::QueueOptions() &&
      features == QueueFeatures()) {
    return;
  }
  if (core.make_rules().paused && !features.paused) parts_.dispatcher.note_progress(core.now_ms());
  core.rules->set(std::move(options), features);
  parts_.dispatcher.configure(features);
  parts_.admission.set_deduplication(features.deduplication);
  parts_.dead_letters.choose_strategy();
  if (unused_ != nullptr) {
    unused_->stop();
  } else if (core.rules->unused_ms != Rules::kNone) {
    unused_ = std::make_unique<UnusedTimer>(core, parts_.dispatcher.consumers(),
                                            [this] { return expire(); });
  }
  note_use();
}

void QueueProcess::set_ring(MasterRing* ring) {
  QueueCore& core = parts_.core;
  if ((core.ring == nullptr) == (ring == nullptr)) return;
  core.ring = ring;
  if (ring == nullptr) {
    core.shard.add(core.address.actor, *this);
    purge_replies_.release_all();
    if (withdrawals_ != nullptr) core.ask_turn();
  } else {
    core.shard.remove(core.address.actor);
  }
}

bool QueueProcess::has_other_replicas() const {
  return record().has_replica_beside(parts_.core.address.node);
}

// --- deletion -----------------------------------------------------------------------------------

void QueueProcess::note_use() {
  if (unused_ != nullptr) unused_->used();
}

void QueueProcess::await_consumers(bool wait) {
  awaits_consumers_ = wait;
  if (!wait) consumer_left();
}

void QueueProcess::consumer_left() {
  if (record().auto_delete && parts_.dispatcher.consumers().count() == 0 && !awaits_consumers_ &&
      !parts_.core.is_suspended()) {
    remove_self(DeletionCause::kAutoDelete);
  }
  note_use();
}

bool QueueProcess::expire() {
  if (parts_.core.awaits_claims || parts_.core.is_suspended()) return false;
  if (record().dead_letter_on_expiry() && !parts_.backing.is_unreadable()) {
    const Outbox* const outbox = parts_.dead_letters.outbox();
    if (parts_.core.state.ready() > 0 || (outbox != nullptr && !outbox->empty())) {
      parts_.dropper.drop_all();
      return false;
    }
  }
  remove_self(DeletionCause::kExpired);
  return true;
}

// Publishes are still stored meanwhile, because the removal may turn out to be void.
void QueueProcess::remove_self(DeletionCause cause) {
  QueueCore& core = parts_.core;
  if (core.going) return;
  core.going = true;
  core.services.removals.start(core.record, cause, [this] {
    parts_.core.going = false;
    changed(parts_.core.record);  // restarts the timers and the deliveries
  });
  refuse_waiting();
  parts_.dropper.stop_timer();
  if (unused_ != nullptr) unused_->stop();
}

void QueueProcess::refuse_waiting() {
  parts_.dispatcher.refuse_gets();
  if (browser_ != nullptr) browser_->refuse_all(parts_.dispatcher.availability());
  if (withdrawals_ != nullptr) withdrawals_->refuse_all(parts_.dispatcher.availability());
  if (standby_ != nullptr) standby_->close("it is being deleted, or cannot be read");
}

void QueueProcess::removed() {
  QueueCore& core = parts_.core;
  core.going = true;
  core.services.removals.queue_removed(core.qid);
  parts_.dead_letters.end(true);
  refuse_waiting();
  // To whoever answers in the place of queues that are gone.
  for (LetterPtr& letter : std::exchange(deferred_, {})) {
    const runtime::Address from = letter->from;
    core.shard.post(from, core.address, std::move(letter));
  }
  purge_replies_.release_all();
  parts_.backing.erase();
  // Together with the answer to whoever asked for the removal: a client that consumes from what it
  // deletes hears both, or neither if the node ends first.
  parts_.dispatcher.cancel_all([&core](const runtime::Address& channel, LetterPtr notice) {
    if (core.services.removals.owe_notice(core.qid, channel, notice)) return;
    core.shard.post(core.address, channel, std::move(notice));
  });
  parts_.discard_ready();
  core.services.discard.add(parts_.dispatcher.take_unacked());
}

// --- turns, and the events of the store ---------------------------------------------------------

void QueueProcess::turn_end() noexcept {
  if (parts_.dispatcher.continue_requeues()) {
    resume();
    receive_deferred();
  }
  parts_.dropper.end_turn();
  if (withdrawals_ != nullptr) withdrawals_->resume();
  if (standby_ != nullptr) standby_->resume();
  parts_.unacked_budget.review();
  if (store() != nullptr) store()->end_turn();
  if (parts_.core.services.stores != nullptr) page();
  parts_.core.links.flush_all();
  parts_.dispatcher.unacked().trim();
}

void QueueProcess::page() {
  const bool needs_next = (parts_.dispatcher.has_demand() && parts_.large_reads.is_open()) ||
                          parts_.core.awaits_claims || parts_.core.state.ready_expiring() > 0 ||
                          parts_.dropper.is_over_limit();
  parts_.backing.page(parts_.dispatcher.unacked(), needs_next, parts_.dead_letters.outbox());
}

void QueueProcess::resume() {
  parts_.dispatcher.dispatch();
  parts_.dispatcher.serve_gets();
}

void QueueProcess::store_kept() noexcept {
  parts_.backing.settle_kept();
  parts_.dead_letters.journal_moved(false);
  if (withdrawals_ != nullptr) parts_.core.ask_turn();
  if (parts_.core.ring != nullptr) parts_.core.ring->disk_kept();
  resume();
}

void QueueProcess::store_moved() noexcept {
  parts_.backing.settle_kept();
  if (parts_.dead_letters.is_busy()) parts_.dead_letters.go_on();
  parts_.core.ask_turn();
}

void QueueProcess::store_loaded(std::uint8_t lane,
                                std::vector<store::StoredMessage>& messages) noexcept {
  parts_.dead_letters.take_loaded(lane, messages);
  if (parts_.core.awaits_claims) parts_.core.ring->disk_kept();
  resume();
  parts_.core.ask_turn();
}

void QueueProcess::store_failed(const Status& why) noexcept {
  if (why.code() == runtime::Code::kCorrupt) return files_unreadable(why);
  parts_.backing.write_failed(why);
  parts_.dead_letters.journal_moved(true);
  if (withdrawals_ != nullptr) parts_.core.ask_turn();
  if (parts_.core.ring != nullptr) parts_.core.ring->disk_kept();
  parts_.dispatcher.dispatch();
}

void QueueProcess::files_unreadable(const Status& why) {
  QueueCore& core = parts_.core;
  if (core.ring != nullptr && core.ring->replica_damaged() && !core.held) {
    runtime::log(runtime::LogLevel::kError, "storage",
                 "the master of queue '{}' in vhost '{}' is damaged and steps down: {}",
                 core.record->name, core.record->vhost, why.text());
    return;
  }
  parts_.backing.read_failed(why);
  refuse_waiting();
  parts_.dispatcher.cancel_all([&core](const runtime::Address& channel, LetterPtr notice) {
    core.shard.post(core.address, channel, std::move(notice));
  });
  note_use();
  receive_deferred();
}

}  // namespace ringtail::queue
