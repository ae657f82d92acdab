#include "queue/classic/queue_backing.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/runtime/log/log.h"

namespace ringtail::queue {

// --- the store ----------------------------------------------------------------------------------

store::QueueStore& QueueBacking::open(Qid stored) {
  store::StoreShard& stores = *core_.services.stores;
  if (stored == core_.qid) {
    store_ = std::make_unique<store::QueueStore>(stores, *core_.record, owner_);
  } else {
    cluster::metadata::QueueRecord record = *core_.record;
    record.qid = stored;
    store_ = std::make_unique<store::QueueStore>(stores, record, owner_);
  }
  stored_ = std::make_unique<Stored>();
  return *store_;
}

Qid QueueBacking::stored_qid() const {
  return core_.ring == nullptr ? core_.qid : store::qid_of_copy(core_.qid, core_.ring->joined());
}

void QueueBacking::adopt(std::unique_ptr<store::QueueStore> store) {
  store_ = std::move(store);
  store_->set_owner(owner_);
  stored_ = std::make_unique<Stored>();
  if (!store_->failure().ok()) note_damage(store_->failure());
}

std::unique_ptr<store::QueueStore> QueueBacking::release() {
  stop_reading();
  stored_.reset();
  return std::move(store_);
}

void QueueBacking::erase() {
  stop_reading();
  store::StoreShard* const stores = core_.services.stores;
  if (store_ != nullptr) {
    store_->erase();
    stored_->confirms.settle_all(core_.links);
    send_replies(UINT64_MAX);
  } else if (core_.keeps) {
    stores->remove_directory(stores->directory_of(core_.record->vhost, core_.record->name, true));
  }
}

void QueueBacking::close() {
  if (core_.services.stores != nullptr) core_.services.stores->memory().report(*this, 0, false);
  release().reset();
}

void QueueBacking::stop_reading() {
  delay_pager_.reset();
  released_.reset();
}

Terms QueueBacking::terms_of(const store::StoredMessage& message) const {
  if (message.expires_at_ms == kNoExpiration) return {};
  return Terms::expiring_at(core_.services.stores->monotonic_of(message.expires_at_ms));
}

// --- damage -------------------------------------------------------------------------------------

void QueueBacking::write_failed(const runtime::Status& why) {
  note_damage(why);
  stored_->confirms.reject_all(core_.links);
  send_replies(UINT64_MAX);
}

void QueueBacking::read_failed(const runtime::Status& why) {
  stored_->unreadable = true;
  write_failed(why);
}

void QueueBacking::note_damage(const runtime::Status& why) {
  if (!stored_->damage.ok()) return;
  runtime::log(runtime::LogLevel::kError, "storage",
               "queue '{}' in vhost '{}' takes no more persistent messages: {}", core_.record->name,
               core_.record->vhost, why.text());
  stored_->damage = why;
}

// --- changes ------------------------------------------------------------------------------------

void QueueBacking::tap_added(const MessageRef& message, Terms terms) const {
  core_.tap->added({core_.state.next_number(), message, terms});
}

void QueueBacking::write_row(SideRow row) {
  const SideRow& current = keep_row(std::move(row));
  if (core_.ring != nullptr) core_.ring->row_written(current);
}

const SideRow& QueueBacking::keep_row(SideRow row) {
  const SideRow& current = core_.tables.apply(std::move(row));
  if (core_.keeps && current.persistent) make_store().journal().side_row(current);
  if (core_.tap != nullptr) core_.tap->row_written(current);
  return current;
}

void QueueBacking::removed(const store::CountedMessage& message) {
  if (core_.tables.has_message_rows()) [[unlikely]] {
    if (core_.queued_keys != nullptr) {
      core_.queued_keys->message_removed(core_.tables, message.position);
    }
    const std::uint64_t number = store::number_of(message.position);
    core_.tables.messages_removed(number, number);
    // A queue with a tap has a StandbyRow.
    if (core_.tap != nullptr && message.facts.persistent) core_.tap->removed(number);
  }
  if (store_ != nullptr) {
    store_->removed(message.position, message.facts);
    core_.ask_turn();
  }
  if (core_.ring != nullptr) core_.ring->removed(message);
}

void QueueBacking::purged(std::vector<store::CountedMessage> spared) {
  delay_pager_.reset();
  if (core_.tables.has_message_rows() || core_.turns != nullptr) {
    std::set<std::uint64_t> numbers;
    for (const auto& one : spared) numbers.insert(store::number_of(one.position));
    const auto stays = [&](Position position) {
      const std::uint64_t number = store::number_of(position);
      return number > core_.last_number() || numbers.contains(number);
    };
    core_.tables.messages_removed([&stays](Position position) { return !stays(position); });
    if (core_.turns != nullptr) core_.turns->keep_if(stays);
    if (core_.queued_keys != nullptr) core_.queued_keys->keep_if(stays);
  }
  if (core_.tap != nullptr) core_.tap->purged(spared);
  if (core_.ring != nullptr) core_.ring->purged(core_.last_number(), spared);
  if (store_ == nullptr) return;
  store_->purged(core_.last_number(), core_.state.lanes(), std::move(spared));
}

bool QueueBacking::may_deliver_first() {
  if (!core_.state.can_take()) return false;
  const Entry& first = core_.state.front();
  if (core_.ring != nullptr && !core_.ring->may_deliver(store::number_of(first.position()))) {
    return false;
  }
  // Also for a message that is marked as delivered: a mark that a start has read may not be on the
  // disk, if its sync failed in the run before.
  return store_ == nullptr || !core_.is_kept(*first.message()) ||
         store_->may_deliver(first.position());
}

// --- confirms -----------------------------------------------------------------------------------

void QueueBacking::settle_publishes(ChannelLink& link, std::uint64_t from, std::uint64_t up_to) {
  core_.links.mark_unflushed(link);
  if (store_ != nullptr) {
    store_->end_publish();
    store::JournalPosition position = store_->take_published();
    PendingConfirms& pending = stored_->confirms;
    const std::uint64_t written = awaited_write();
    if (position != 0 || written != 0 || !pending.empty()) {
      if (position == 0) position = pending.last_position();
      pending.add({position, written, link.address, from, up_to, core_.now_ms()});
      if (position != 0) store_->await();
      return;
    }
  }
  link.settled = up_to;
  link.settled_due = true;
}

// The number that segments must reach before publishers may add to a backlog. 0: they need not
// wait.
std::uint64_t QueueBacking::awaited_write() const {
  if (!stored_->has_backlog || core_.state.ready() == 0) return 0;
  store::StoreShard& stores = *core_.services.stores;
  const store::StoreOptions& options = stores.options();
  // Room for two full writes keeps the disk busy, but many queues cannot all have it.
  const std::uint64_t least = stores.memory().memory_is_short() ? 0 : 2 * options.write_bytes;
  const std::uint64_t bytes =
      std::min(options.unwritten_bytes, std::max(least, stores.memory().allowance(*this)));
  const std::uint64_t ahead = std::clamp<std::uint64_t>(bytes / mean_ready_size(core_.state), 1,
                                                        options.unwritten_messages);
  const std::uint64_t written = core_.last_number() - std::min(core_.last_number(), ahead);
  return written > store_->written() ? written : 0;
}

// The pagers write only when a tail is large enough, and a publisher that waits adds nothing to it.
void QueueBacking::write_for_confirms() {
  const std::uint64_t awaited = stored_->confirms.last_written();
  if (awaited == 0 || !core_.state.has_tail()) return;
  if (awaited > store_->written()) store_->write_some();
  // The store advances without a callback if all unwritten messages have left the queue.
  if (awaited <= store_->written()) settle_kept();
}

bool QueueBacking::delays_confirms() const {
  return store_ != nullptr && core_.services.stores->memory().memory_is_short() &&
         store_->writing() && store_->failure().ok() && awaited_write() != 0;
}

void QueueBacking::settle_when_kept(const runtime::Address& channel, std::uint64_t up_to,
                                    store::JournalPosition position) {
  const ChannelLink* link = core_.links.find(channel);
  if (store_ == nullptr || link == nullptr) return core_.links.settle(channel, up_to);
  // Not before what the channel has published since.
  position = std::max(position, stored_->confirms.last_position());
  if (position == 0) return core_.links.settle(channel, up_to);
  stored_->confirms.add({position, 0, channel, link->settled + 1, up_to, core_.now_ms()});
  store_->await();
}

void QueueBacking::settle_kept() {
  // A backlog that consumers have taken meanwhile is never written, and nobody waits for that.
  const std::uint64_t written = core_.state.has_tail() ? store_->written() : core_.last_number();
  if (stored_->confirms.settle(core_.links, store_->kept(), written)) store_->await();
  if (!stored_->replies.empty()) send_replies(store_->kept());
}

void QueueBacking::reply_when_kept(const runtime::Address& channel, runtime::LetterPtr reply) {
  if (store_ == nullptr || !core_.keeps) return core_.links.reply(channel, std::move(reply));
  const bool failed = !store_->failure().ok();
  if (!failed) store_->end_turn();
  stored_->replies.push_back({store_->appended(), channel, std::move(reply)});
  send_replies(failed ? UINT64_MAX : store_->kept());
}

void QueueBacking::send_replies(store::JournalPosition up_to) {
  std::vector<WaitingReply>& replies = stored_->replies;
  auto end = replies.begin();
  for (; end != replies.end() && end->position <= up_to; ++end) {
    if (end->reply->kind == kPurged && !store_->failure().ok()) {
      runtime::letter_cast<Purged>(*end->reply).answer = Answer::kDamaged;
    }
    if (end->reply->kind == kFeedReply && !store_->failure().ok()) {
      runtime::letter_cast<FeedReply>(*end->reply).answer = Answer::kDamaged;
    }
    core_.links.reply(end->channel, std::move(end->reply));
  }
  replies.erase(replies.begin(), end);
  if (!replies.empty()) store_->await();
}

void QueueBacking::peer_down(runtime::NodeId peer) {
  if (stored_ == nullptr) return;
  stored_->confirms.drop_node(peer);
  std::erase_if(stored_->replies, [peer](const auto& one) { return one.channel.node == peer; });
}

// --- memory -------------------------------------------------------------------------------------

void QueueBacking::page(Unacked& unacked, bool needs_next, const Outbox* outbox) {
  if (stored_ != nullptr && std::exchange(stored_->idle, false) && core_.state.ready() == 0) {
    send_replies(UINT64_MAX);
    return release().reset();  // most queues that a restart finds have nothing
  }
  store::MemoryBudget& memory = core_.services.stores->memory();
  const auto bytes = [&] {
    return budgeted_bytes(core_.state, unacked, store_.get()) + parked_bytes();
  };
  memory.report(*this, bytes(), store_ != nullptr);
  if (store_ == nullptr) {
    const bool too_much = (memory.memory_is_short() && bytes() > memory.allowance(*this)) ||
                          parked_bytes() > runtime::kParkedMessageBytes;
    if (!too_much || core_.going) return;
    make_store();
  }
  if (store_->failure().ok()) {
    page_stored(unacked,
                {.allowance = memory.allowance(*this), .needs_next = needs_next, .outbox = outbox});
    write_for_confirms();
    memory.report(*this, bytes(), true);
  }
  if (std::exchange(stored_->has_backlog, core_.state.has_tail()) && !stored_->has_backlog) {
    settle_kept();
  }
}

void QueueBacking::page_stored(Unacked& unacked, Pager::Demand demand) {
  const store::StoreOptions& options = core_.services.stores->options();
  std::optional<Pager>& pager = stored_->pager;
  if (!pager) pager.emplace(options, *store_, core_.state, unacked, core_.services.discard);
  const HeadLimit keep = pager->head_limit(demand.allowance);
  if (core_.state.by_time()) {
    if (delay_pager_ == nullptr) delay_pager_ = std::make_unique<DelayPager>(core_, *store_);
    return delay_pager_->page(keep);
  }
  const Position about_to_leave =
      demand.needs_next && released_ != nullptr ? released_->read_up_to() : 0;
  if (pager->release_bodies(demand.allowance, about_to_leave)) make_released_bodies();
  if (core_.parked != nullptr) release_parked(demand.allowance);
  if (released_ != nullptr) {
    released_->read_next(std::min<std::uint64_t>(keep.bytes, options.write_bytes),
                         demand.needs_next);
  }
  if (pager->page(demand)) core_.ask_turn();
}

void QueueBacking::release_parked(std::uint64_t allowance) {
  const std::uint64_t keep = std::min<std::uint64_t>(allowance / 2, runtime::kParkedMessageBytes);
  if (core_.parked->release_bodies(store_->written(), keep)) make_released_bodies();
  if (parked_bytes() > keep) store_->write_some();
}

void QueueBacking::survey(DelayPager::Survey survey) {
  if (core_.state.knows_all()) return;
  delay_pager_ = std::make_unique<DelayPager>(core_, *store_);
  delay_pager_->survey(std::move(survey));
}

void QueueBacking::make_released_bodies() {
  if (released_ != nullptr) return;
  ReleasedBodies::Owner owner;
  owner.dead_letter = [this](ReleasedBodies::Dying one) {
    core_.events.dying_message_loaded(one.reason, std::move(one.entry), one.terms);
  };
  owner.read_done = [this](const runtime::Status& status) {
    if (!status.ok()) return core_.events.files_unreadable(status);
    core_.events.resume();
    core_.ask_turn();
  };
  released_ = std::make_unique<ReleasedBodies>(*store_, core_.state, std::move(owner));
}

}  // namespace ringtail::queue
