// A queue and its store: what is kept on the disk, when publishes are settled, and how a backlog
// leaves memory and comes back.
#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "queue/classic/queue_process.h"

namespace ringtail::queue {

using runtime::Status;
using store::QueueStore;

// --- keeping ------------------------------------------------------------------------------------

namespace {

Status check_lanes(const QueueStore::Restored& restored, std::size_t lanes) {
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

}  // namespace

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
  make_backing();
  return *store_;
}

void QueueProcess::make_backing() {
  backing_ = std::make_unique<Backing>(
      Backing{.pager = Pager(stores_->options(), *store_, state_, unacked_, discard_)});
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
  links_.mark_unflushed(link);
  if (store_ != nullptr) {
    store_->end_publish();
    store::JournalPosition position = store_->take_published();
    PendingConfirms& pending = backing_->confirms;
    std::uint64_t written = 0;
    if (backing_->has_backlog && state_.ready() > 0) {
      const store::StoreOptions& options = stores_->options();
      const std::uint64_t bytes = std::min(
          options.unwritten_bytes,
          std::max<std::uint64_t>(2 * options.write_bytes, stores_->memory().allowance(*this)));
      const std::uint64_t ahead =
          std::clamp<std::uint64_t>(bytes / mean_ready_size(state_), 1, options.unwritten_messages);
      if (last_number() > ahead) written = last_number() - ahead;
      if (written <= store_->written()) written = 0;
    }
    if (position != 0 || written != 0 || !pending.empty()) {
      if (position == 0) position = pending.last_position();
      pending.add({position, written, link.address, from, up_to, now_ms()});
      if (position != 0) store_->await();
      return;
    }
  }
  link.settled = up_to;
  link.settled_due = true;
}

void QueueProcess::settle_kept() {
  // A backlog that consumers have taken meanwhile is never written, and nobody waits for that.
  const std::uint64_t written = state_.has_tail() ? store_->written() : last_number();
  if (backing_->confirms.settle(links_, store_->kept(), written)) store_->await();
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

Terms QueueProcess::stored_terms(const store::StoredMessage& message) const {
  if (message.expires_at_ms == kNoExpiration) return {};
  return Terms::expiring_at(stores_->monotonic_of(message.expires_at_ms));
}

void QueueProcess::store_loaded(std::uint8_t lane,
                                std::vector<store::StoredMessage>& messages) noexcept {
  for (store::StoredMessage& one : messages) {
    if (resumed_letters_.contains(one.position)) continue;  // it does not count as paged out
    const Terms terms = stored_terms(one);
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
  backing_->confirms.reject_all(links_);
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
  backing_->confirms.reject_all(links_);
  end_use();
  if (!held_) receive_early();
}

// Nothing comes out of it any more: who waits is told.
void QueueProcess::end_use() {
  refuse_gets();
  for (auto& [address, link] : links_) {
    links_.flush(link);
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
  const auto bytes = [this] { return budgeted_bytes(state_, unacked_, store_.get()); };
  memory.report(*this, bytes(), store_ != nullptr);
  if (store_ == nullptr) {
    if (!memory.memory_is_short() || going_ || bytes() <= memory.allowance(*this)) return;
    make_store();
  }
  if (store_->failure().ok()) {
    page(memory.allowance(*this));
    memory.report(*this, bytes(), true);
  }
  if (std::exchange(backing_->has_backlog, state_.has_tail()) && !backing_->has_backlog) {
    settle_kept();
  }
}

bool QueueProcess::needs_next() const {
  return consumers_.count() > 0 || !waiting_gets_.empty() || state_.ready_expiring() > 0 ||
         (rules_ != nullptr && over_limit());
}

void QueueProcess::page(std::uint64_t allowance) {
  Pager& pager = backing_->pager;
  const HeadLimit keep = pager.head_limit(allowance);
  if (state_.by_time()) return page_by_time(keep);
  const bool needed = needs_next();
  const Position about_to_leave = needed && released_ != nullptr ? released_->read_up_to() : 0;
  if (pager.release_bodies(allowance, about_to_leave)) make_released_bodies();
  if (released_ != nullptr) {
    released_->read_next(std::min<std::uint64_t>(keep.bytes, stores_->options().write_bytes),
                         needed);
  }
  if (pager.page({allowance, needs_next(), backing_->confirms.last_written(), outbox_.get()})) {
    shard_.flush_batches_at_turn_end(*this);
  }
}

void QueueProcess::make_released_bodies() {
  if (released_ != nullptr) return;
  ReleasedBodies::Owner owner;
  owner.dead_letter = [this](ReleasedBodies::Dying one) {
    dead_letter(one.reason, std::move(one.entry), one.terms);
  };
  owner.read_done = [this](const Status& status) {
    status.ok() ? may_go_on() : make_unreadable(status);
  };
  released_ = std::make_unique<ReleasedBodies>(*store_, state_, std::move(owner));
}

UnackedSlot* QueueProcess::find_delivery(const runtime::Address& channel, DeliveryToken token) {
  const ChannelLink* const link = links_.find(channel);
  return link == nullptr ? nullptr : unacked_.find(token, *link);
}

MessageRef QueueProcess::delivered(const runtime::Address& channel, DeliveryToken token) {
  const UnackedSlot* const slot = find_delivery(channel, token);
  return slot == nullptr || slot->entry.message()->body_released() ? MessageRef()
                                                                   : slot->entry.message();
}

void QueueProcess::read_delivered(const runtime::Address& channel,
                                  std::vector<DeliveryToken> tokens) {
  std::vector<Position> positions;
  for (const DeliveryToken token : tokens) {
    const UnackedSlot* const slot = find_delivery(channel, token);
    if (slot != nullptr && slot->entry.message()->body_released())
      positions.push_back(slot->entry.position());
  }
  std::sort(positions.begin(), positions.end());
  auto answer = [this, channel,
                 tokens = std::move(tokens)](std::vector<store::StoredMessage>& read) {
    auto reply = std::make_unique<Taken>(qid_);
    for (const DeliveryToken token : tokens) {
      UnackedSlot* const slot = find_delivery(channel, token);
      if (slot == nullptr) continue;
      const Position position = slot->entry.position();
      const auto found =
          std::partition_point(read.begin(), read.end(),
                               [position](const auto& one) { return one.position < position; });
      if (found != read.end() && found->position == position)
        unacked_.restore_body(*slot, found->message);
      if (slot->entry.message()->body_released()) {
        return make_unreadable(
            {runtime::Code::kCorrupt, "the segments lack a message that was delivered"});
      }
      reply->deliveries.push_back({.token = token, .message = slot->entry.message()});
    }
    shard_.flush_batches_at_turn_end(*this);  // the budget must know of them
    links_.reply(channel, std::move(reply));
  };
  if (!positions.empty())
    return released_->read_unacknowledged(std::move(positions), std::move(answer));
  std::vector<store::StoredMessage> none;
  answer(none);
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
  forwarded_up_to_ = last_number();
  found_copy_ = store::copy_of(store_->qid());
  if (restored.damage.ok() && !record_->delays) {
    restored.damage = check_lanes(restored, state_.lanes());
  }
  if (!restored.damage.ok()) {
    make_unreadable(restored.damage);
    return;
  }
  for (const auto& [lane, found] : restored.lanes) {
    state_.restore_paged(lane, found.count, found.bytes, found.expiring);
  }
  annotations_ = std::move(restored.annotations);
  if (!restored.outbox.empty()) outbox().restore(restored.outbox);
  sources_ = store_->sources();
  for (store::StoredMessage& one : restored.messages) {
    const Terms terms = stored_terms(one);
    if (terms.expires()) rules();
    if (resume_outbox(one.message, one.position, terms)) continue;
    state_.restore(std::move(one.message), one.position, terms, one.delivered);
  }
  if (state_.ready_expiring() > 0) rules();
  survey(written());
  look_at_outbox();
  if (state_.ready() == 0 && outbox_ == nullptr) annotations_ = {};
  backing_->idle = state_.ready() == 0 && store_->empty() && !store_->is_salvaged() &&
                   sources_.empty() && outbox_ == nullptr;
  dispatch();
  shard_.flush_batches_at_turn_end(*this);
}

void QueueProcess::serve() {
  held_ = false;
  progress_ms_ = now_ms();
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
