// A queue and its store: what is kept on the disk, when publishes are settled, and how a backlog
// leaves memory and comes back.
#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log.h"
#include "queue/queue_process.h"

namespace ringtail::queue {

using runtime::Status;
using store::QueueStore;

using store::kMessageOverhead;

// --- keeping ------------------------------------------------------------------------------------

QueueStore& QueueProcess::make_store() {
  return store_ == nullptr ? make_store(stored_qid()) : *store_;
}

QueueStore& QueueProcess::make_store(Qid stored) {
  store::StoreOwner& owner = *this;
  if (stored == qid_) {
    store_ = std::make_unique<QueueStore>(*stores_, *record_, owner);
  } else {
    cluster::metadata::QueueRecord record = *record_;
    record.qid = stored;
    store_ = std::make_unique<QueueStore>(*stores_, record, owner);
  }
  if (backing_ == nullptr) backing_ = std::make_unique<Backing>();
  return *store_;
}

void QueueProcess::keep(const Message& message, std::uint8_t priority, Terms terms,
                        bool delivered) {
  make_store().publish(state_.next_position(priority), message, terms, delivered);
}

std::size_t QueueProcess::publish_kept(std::vector<MessageRef>& messages) {
  std::size_t at = 0;
  for (; at < messages.size(); ++at) {
    MessageRef& message = messages[at];
    if (message->traits().expiration_ms != kNoExpiration) return at;
    if (state_.ready() == 0) {
      if (Consumer* consumer = consumers_.next()) {
        // Who does not acknowledge gets it before the disk does.
        const bool kept = is_kept(*message) && !consumer->no_ack();
        if (kept) keep(*message, 0, Terms(), true);
        deliver(*consumer, state_.pass(std::move(message)), Terms(), kept);
        continue;
      }
    }
    if (is_kept(*message)) keep(*message, 0, Terms(), false);
    state_.push(std::move(message));
  }
  return at;
}

void QueueProcess::settle_publishes(ChannelLink& link, std::uint64_t from, std::uint64_t up_to) {
  mark_unflushed(link);
  if (store_ != nullptr) {
    store_->end_publish();
    store::JournalPosition position = store_->take_published();
    std::deque<Backing::Unkept>& unkept = backing_->unkept;
    std::uint64_t written = 0;
    if (backing_->has_backlog && state_.ready() > 0) {
      const store::StoreOptions& options = stores_->options();
      const std::uint64_t bytes = std::min(
          options.unwritten_bytes,
          std::max<std::uint64_t>(2 * options.write_bytes, stores_->memory().allowance(*this)));
      const std::uint64_t ahead =
          std::clamp<std::uint64_t>(bytes / mean_ready_size(), 1, options.unwritten_messages);
      if (last_number() > ahead) written = last_number() - ahead;
      if (written <= store_->written()) written = 0;
    }
    if (position != 0 || written != 0 || !unkept.empty()) {
      if (position == 0 && !unkept.empty()) position = unkept.back().position;
      unkept.push_back({position, written, link.address, from, up_to});
      if (position != 0) store_->await();
      return;
    }
  }
  link.settled = up_to;
  link.settled_due = true;
}

void QueueProcess::settle_kept() {
  const store::JournalPosition kept = store_->kept();
  std::deque<Backing::Unkept>& unkept = backing_->unkept;
  // A backlog that consumers have taken meanwhile is never written, and nobody waits for that.
  const std::uint64_t written = state_.has_tail() ? store_->written() : last_number();
  while (!unkept.empty() && unkept.front().position <= kept && unkept.front().written <= written) {
    const Backing::Unkept& first = unkept.front();
    if (ChannelLink* link = find_link(first.channel)) {
      link->settled = first.up_to;
      link->settled_due = true;
      mark_unflushed(*link);
    }
    unkept.pop_front();
  }
  if (!unkept.empty() && unkept.front().position > kept) store_->await();
}

// The queue is gone: nobody waits any more.
void QueueProcess::settle_all() {
  for (const Backing::Unkept& one : std::exchange(backing_->unkept, {})) {
    if (ChannelLink* link = find_link(one.channel)) {
      link->settled = one.up_to;
      link->settled_due = true;
    }
  }
}

// None of what waits will be kept: whoever published it hears that.
void QueueProcess::refuse_unkept() {
  for (const Backing::Unkept& one : std::exchange(backing_->unkept, {})) {
    refuse_taken(one.channel, one.from, one.up_to);
  }
}

bool QueueProcess::refuses_for_damage(const Publish& letter, ChannelLink& link) {
  if (backing_ == nullptr || backing_->damage.ok()) return false;
  const auto persistent = [](const MessageRef& message) { return message->traits().persistent; };
  if (store_ != nullptr &&
      std::none_of(letter.messages.begin(), letter.messages.end(), persistent)) {
    return false;
  }
  for (std::size_t at = 0; at < letter.messages.size(); ++at) {
    link.rejected.push_back(letter.first_number + at);
  }
  return true;
}

void QueueProcess::gone_from_store(const Entry& entry, Terms terms) {
  store_->removed(entry.position(), store::facts_of(*entry.message(), terms));
  shard_.flush_batches_at_turn_end(*this);
}

std::vector<store::CountedMessage> QueueProcess::busy_messages() const {
  std::vector<store::CountedMessage> all;
  visit_busy([&](const Entry& entry, Terms terms) {
    all.push_back({entry.position(), store::facts_of(*entry.message(), terms)});
  });
  if (outbox_ != nullptr) outbox_->for_each_paged([&](const auto& one) { all.push_back(one); });
  return all;
}

void QueueProcess::purge_store() {
  store_->purged(last_number(), state_.lanes(), busy_messages());
  look_at_backlog();
}

// --- handing out --------------------------------------------------------------------------------

bool QueueProcess::ready_to_hand_out() {
  if ((store_ == nullptr && ring_ == nullptr) || state_.ready() == 0) [[likely]]
    return true;
  if (!state_.can_take()) return false;
  const Entry& first = state_.front();
  if (ring_ != nullptr && !ring_->may_deliver(store::number_of(first.position()))) return false;
  if (store_ == nullptr) return true;
  // One that is marked already, too: a mark that a start read is not on the disk for certain, when
  // its sync had failed in the run before.
  return !is_kept(*first.message()) || store_->may_deliver(first.position());
}

void QueueProcess::store_kept() noexcept {
  settle_kept();
  outbox_kept(false);
  if (ring_ != nullptr) ring_->disk_kept();
  dispatch();
  serve_gets();
}

void QueueProcess::store_moved() noexcept {
  settle_kept();
  if (outbox_is_busy()) outbox_->go_on();
  shard_.flush_batches_at_turn_end(*this);
}

void QueueProcess::store_loaded(std::uint8_t lane,
                                std::vector<store::StoredMessage>& messages) noexcept {
  for (store::StoredMessage& one : messages) {
    if (resumed_letters_.contains(one.position)) continue;  // it does not count as paged out
    const Terms terms = one.expires_at_ms == kNoExpiration
                            ? Terms()
                            : Terms::expiring_at(stores_->monotonic_of(one.expires_at_ms));
    if (resume_outbox(one.message, one.position, terms)) {
      state_.page_lost(lane, one.message->body_size(), terms.expires());
      continue;
    }
    state_.page_in(std::move(one.message), one.position, terms, one.delivered);
  }
  if (outbox_ != nullptr && !messages.empty()) outbox_->resume_without(messages.back().position);
  look_at_outbox();
  dispatch();
  serve_gets();
  shard_.flush_batches_at_turn_end(*this);
}

void QueueProcess::store_failed(const Status& why) noexcept {
  if (why.code() == runtime::Code::kCorrupt) return make_unreadable(why);
  note_damage(why);
  refuse_unkept();
  outbox_kept(true);
  if (ring_ != nullptr) ring_->disk_kept();
  dispatch();
}

void QueueProcess::note_damage(const Status& why) {
  if (!backing_->damage.ok()) return;
  runtime::log(runtime::LogLevel::kError, "storage",
               "queue '{}' in vhost '{}' takes no more persistent messages: {}", record_->name,
               record_->vhost, why.text());
  backing_->damage = why;
}

void QueueProcess::make_unreadable(const Status& why) {
  if (ring_ != nullptr && ring_->replica_damaged() && !held_) {
    runtime::log(runtime::LogLevel::kError, "storage",
                 "the master of queue '{}' in vhost '{}' is damaged and steps down: {}",
                 record_->name, record_->vhost, why.text());
    return;
  }
  note_damage(why);
  backing_->unreadable = true;
  refuse_unkept();
  end_use();
  if (!held_) receive_early();
}

// Nothing comes out of it any more: who waits is told.
void QueueProcess::end_use() {
  refuse_gets();
  for (auto& [address, link] : links_) {
    flush(link);
    for (auto at = link.consumers.begin(); at != link.consumers.end();) {
      Consumer& consumer = *at->second;
      const bool cancelled = consumer.cancelled();
      if (!cancelled) {
        auto notice = std::make_unique<Cancelled>(qid_);
        notice->consumer = at->first;
        shard_.post(address_, address, std::move(notice));
        consumers_.remove(consumer);
      }
      at = !cancelled && consumer.unacked() == 0 ? link.consumers.erase(at) : std::next(at);
    }
  }
  watch_use();
}

Status QueueProcess::damage() const { return backing_ == nullptr ? Status() : backing_->damage; }

// --- paging -------------------------------------------------------------------------------------

void QueueProcess::look_at_backlog() {
  if (backing_ != nullptr && std::exchange(backing_->idle, false) && state_.ready() == 0) {
    store_.reset();  // most queues that a restart finds have nothing
    backing_.reset();
    return;
  }
  store::MemoryBudget& memory = stores_->memory();
  memory.report(*this, budgeted_bytes(), store_ != nullptr);
  if (store_ == nullptr) {
    if (!memory.memory_is_short() || going_ || budgeted_bytes() <= memory.allowance(*this)) return;
    make_store();
  }
  if (store_->failure().ok()) {
    page(memory.allowance(*this));
    memory.report(*this, budgeted_bytes(), true);
  }
  if (std::exchange(backing_->has_backlog, state_.has_tail()) && !backing_->has_backlog) {
    settle_kept();
  }
}

std::uint64_t QueueProcess::budgeted_bytes() const {
  return state_.waiting_bytes() + state_.releasable_bytes() + unacked_.releasable_bytes() +
         (store_ == nullptr ? 0 : store_->loading_bytes());
}

std::uint64_t QueueProcess::mean_ready_size() const {
  return state_.ready_bytes() / std::max<std::size_t>(state_.ready(), 1) + kMessageOverhead;
}

bool QueueProcess::needs_next() const {
  return consumers_.count() > 0 || !waiting_gets_.empty() || state_.ready_expiring() > 0 ||
         (rules_ != nullptr && over_limit());
}

// A quarter of the allowance is for the head. The rest is for the tail while it is being written,
// and for what is handed out.
void QueueProcess::page(std::uint64_t allowance) {
  const store::StoreOptions& options = stores_->options();
  HeadLimit keep{options.head_messages_max,
                 std::min<std::uint64_t>(allowance / 4, options.head_bytes_max)};
  if (state_.by_time()) return page_by_time(keep);
  release_bodies(allowance);
  if (released_ != nullptr) {
    released_->read_next(std::min<std::uint64_t>(keep.bytes, options.write_bytes), needs_next());
  }
  if (state_.ready() == 0) return;
  std::size_t lanes_in_use = 0;
  for (std::size_t at = 0; at < state_.lanes(); ++at) {
    const auto lane = static_cast<std::uint8_t>(at);
    if (state_.head_size(lane) > 0 || state_.paged(lane) > 0) ++lanes_in_use;
  }
  keep.bytes /= std::max<std::size_t>(lanes_in_use, 1);
  const bool over_allowance = budgeted_bytes() > allowance;
  for (std::size_t lane = 0; lane < state_.lanes(); ++lane) {
    page_lane(static_cast<std::uint8_t>(lane), keep, over_allowance);
  }
}

void QueueProcess::page_lane(std::uint8_t lane, HeadLimit keep, bool over_allowance) {
  const store::StoreOptions& options = stores_->options();
  if (state_.paged(lane) == 0 && state_.tail_size(lane) == 0) {
    const bool is_long = state_.head_size(lane) > 2 * keep.messages ||
                         state_.head_bytes(lane) > 2 * options.head_bytes_max;
    if (!over_allowance && !is_long) return;
    state_.begin_tail(lane, keep);
  }
  if (state_.tail_size(lane) > 0) {
    const bool awaited = !backing_->unkept.empty() && backing_->unkept.back().written > written();
    store_->write_tail(mean_ready_size(), over_allowance || awaited ? 0 : 2 * keep.bytes);
    const bool first = state_.paged(lane) == 0;
    EntryFifo out = state_.page_out(lane, written(), options.paged_out_messages);
    if (first && !out.empty()) store_->paged_from(out.front().position());
    if (out.size() == options.paged_out_messages) shard_.flush_batches_at_turn_end(*this);
    discard_.add(std::move(out));
  }
  const bool needed = needs_next() || (outbox_ != nullptr && outbox_->awaits(lane));
  // The allowance has shrunk, or even the first message is too large for it.
  const HeadLimit head = needed ? state_.with_first(lane, keep) : keep;
  if (over_allowance && state_.head_bytes(lane) > 2 * head.bytes) {
    if (state_.head_end(lane) > written()) return store_->write_some();
    EntryFifo out = state_.page_out_head(lane, head);
    store_->paged_from(out.front().position());
    backing_->head_evicted = true;
    return discard_.add(std::move(out));
  }
  if (state_.paged(lane) == 0 || store_->loading(lane)) return;
  const bool low =
      state_.head_size(lane) <= keep.messages / 2 && state_.head_bytes(lane) <= keep.bytes / 2;
  const bool read_ahead = !backing_->head_evicted && mean_ready_size() <= keep.bytes;
  if ((low && (needed || read_ahead)) ||
      (outbox_ != nullptr && outbox_->awaits(lane))) {  // a former run's
    constexpr std::uint64_t kLoadBytesMin = 4096;
    store_->load(
        lane, std::min<std::uint64_t>(options.load_bytes, std::max(keep.bytes / 2, kLoadBytesMin)),
        state_.paged(lane));
  }
}

// Of messages that are unacknowledged or requeued, when they take more than half of the allowance.
void QueueProcess::release_bodies(std::uint64_t allowance) {
  const auto releasable = [this] {
    return state_.releasable_bytes() + unacked_.releasable_bytes();
  };
  Backing& backing = *backing_;
  backing.unreleased_bytes = std::min(backing.unreleased_bytes, releasable());
  if (releasable() <= allowance / 2) return;
  // Each release looks at all of them.
  if (written() > backing.released_up_to ||
      releasable() > backing.unreleased_bytes + allowance / 4) {
    const Position about_to_leave = released_bodies().read_up_to();
    unacked_.release_bodies(written());
    state_.release_bodies(needs_next() ? about_to_leave : 0, written());
    backing.released_up_to = written();
    backing.unreleased_bytes = releasable();
  }
  if (releasable() > allowance / 2 && written() < last_number()) store_->write_some();
}

ReleasedBodies& QueueProcess::released_bodies() {
  if (released_ != nullptr) return *released_;
  ReleasedBodies::Owner owner;
  owner.dead_letter = [this](ReleasedBodies::Dying one) {
    dead_letter(one.reason, std::move(one.entry), one.terms);
  };
  owner.read_done = [this](const Status& status) {
    status.ok() ? may_go_on() : make_unreadable(status);
  };
  released_ = std::make_unique<ReleasedBodies>(*store_, state_, std::move(owner));
  return *released_;
}

void QueueProcess::visit_above(std::uint64_t above, const Visit& visit) const {
  state_.visit_above(above, visit);
  visit_busy([&](const Entry& entry, Terms terms) {
    if (store::number_of(entry.position()) > above) {
      visit(entry, terms, Whereabouts::kHandedOut);
    }
  });
}

void QueueProcess::visit_busy(const std::function<void(const Entry&, Terms)>& visit) const {
  unacked_.for_each(visit);
  if (outbox_ != nullptr) outbox_->for_each(visit);
  if (released_ == nullptr) return;
  for (const ReleasedBodies::Dying& one : released_->dying()) visit(one.entry, one.terms);
}

// --- a restart ----------------------------------------------------------------------------------

void QueueProcess::restore(Qid stored, store::JournaledQueue journaled,
                           std::function<void(const Status&)> done) {
  make_store(stored).restore(std::move(journaled), takes_any_files(),
                             [this, done = std::move(done)](QueueStore::Restored& restored) {
                               take_restored(restored);
                               done(restored.damage);
                             });
}

void QueueProcess::take_restored(QueueStore::Restored& restored) {
  state_.restore_next(restored.next);
  delivered_before_ = restored.next - 1;  // each message has its mark, but some are not read yet
  found_copy_ = store::copy_of(store_->qid());
  if (!restored.damage.ok()) {
    make_unreadable(restored.damage);
    return;
  }
  for (const auto& [lane, found] : restored.lanes) {
    state_.restore_paged(lane, found.count, found.bytes, found.expiring);
  }
  if (!restored.outbox.empty()) outbox().restore(restored.outbox);
  sources_ = store_->sources();
  for (store::StoredMessage& one : restored.messages) {
    const Terms terms = one.expires_at_ms == kNoExpiration
                            ? Terms()
                            : Terms::expiring_at(stores_->monotonic_of(one.expires_at_ms));
    if (terms.expires()) rules();
    if (resume_outbox(one.message, one.position, terms)) continue;
    state_.restore(std::move(one.message), one.position, terms, one.delivered);
  }
  if (state_.ready_expiring() > 0) rules();
  survey(written());
  look_at_outbox();
  backing_->idle = state_.ready() == 0 && store_->empty() && !store_->is_salvaged() &&
                   sources_.empty() && outbox_ == nullptr;
  dispatch();
  shard_.flush_batches_at_turn_end(*this);
}

void QueueProcess::serve() {
  held_ = false;
  if (outbox_ != nullptr) outbox_->go_on();
  receive_early();
  dispatch();
  serve_gets();
  shard_.flush_batches_at_turn_end(*this);
}

void QueueProcess::receive_early() {
  for (runtime::LetterPtr& letter : std::exchange(early_, {})) receive(std::move(letter));
}

}  // namespace ringtail::queue
