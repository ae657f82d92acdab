#include "queue/classic/queue_process.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/stray_letter.h"
#include "queue/classic/browser.h"
#include "queue/classic/priorities.h"
#include "queue/delivery/holders.h"

namespace ringtail::queue {

using cluster::metadata::DeletionCause;
using runtime::LetterPtr;

namespace {

// An answer to a request, with the request's number.
template <typename AnswerLetter, typename Request>
std::unique_ptr<AnswerLetter> reply_to(const Request& request) {
  auto reply = std::make_unique<AnswerLetter>(request.qid);
  reply->request = request.request;
  return reply;
}

// As in RabbitMQ, a quorum queue reports delivery counts even without a limit.
bool counts_returns(const Rules* rules) {
  return rules != nullptr && (rules->options.delivery_limit ||
                              rules->options.type == cluster::metadata::QueueType::kQuorum);
}

}  // namespace

QueueProcess::QueueProcess(runtime::Shard& shard,
                           std::shared_ptr<const cluster::metadata::QueueRecord> record,
                           Removals& removals, Discard& discard, Outboxes& outboxes,
                           store::StoreShard* stores, MasterRing* ring)
    : shard_(shard),
      record_(std::move(record)),
      qid_(record_->qid),
      address_{shard.node(), shard.id(), runtime::ActorId{qid_.value}},
      removals_(removals),
      discard_(discard),
      outboxes_(outboxes),
      stores_(stores),
      ring_(ring),
      keeps_(stores != nullptr && record_->durable && !record_->exclusive()),
      held_(stores != nullptr && stores->starting()),
      state_(record_->options.max_priority, ordering_of(*record_)),
      consumers_(record_->options.single_active_consumer,
                 record_->options.type == cluster::metadata::QueueType::kQuorum),
      rates_(now_ms()) {
  if (ring_ == nullptr) shard_.add(address_.actor, *this);
  apply_options();
}

QueueProcess::~QueueProcess() {
  if (going_) removals_.process_ended(qid_);
  if (stores_ != nullptr) stores_->memory().report(*this, 0, false);
  reader_.reset();
  outbox_reader_.reset();
  released_.reset();
  browser_.reset();
  store_.reset();
  if (ring_ == nullptr) shard_.remove(address_.actor);
  empty_out();
}

void QueueProcess::receive(LetterPtr letter) noexcept {
  owner_.check();
  if (letter->kind >= runtime::kRingLetters) return;  // it had mirrors, which do not know yet
  // Other nodes do not wait for this one's start, and numbers go on where they ended.
  if (held_) return early_.push_back(std::move(letter));
  // Where there are no messages nothing happens to them. Who asks in vain uses the queue, too.
  if (letter->kind == kPublish || letter->kind == kGet || state_.ready() + unacked_.count() > 0) {
    look_at_rates();
  }
  using runtime::letter_cast;
  switch (static_cast<QueueLetterKind>(letter->kind)) {
    case kPublish:
      return on_publish(letter_cast<Publish>(*letter));
    case kConsume:
      return on_consume(letter_cast<Consume>(*letter));
    case kCancel:
      return on_cancel(letter_cast<Cancel>(*letter));
    case kGet:
      return on_get(letter_cast<Get>(*letter));
    case kTake:
      return on_take(letter_cast<Take>(*letter));
    case kBrowse:
      return on_browse(letter_cast<Browse>(*letter));
    case kAck:
      return on_ack(letter_cast<Ack>(*letter));
    case kRequeue:
      return on_requeue(letter_cast<Requeue>(*letter));
    case kAnnotate:
      return on_annotate(letter_cast<Annotate>(*letter));
    case kCredit:
      return on_credit(letter_cast<Credit>(*letter));
    case kPurge:
      // It spares dead letters, and has to know them.
      if (outbox_is_incomplete()) return early_.push_back(std::move(letter));
      return on_purge(letter_cast<Purge>(*letter));
    case kInspect:
      return on_inspect(letter_cast<Inspect>(*letter));
    case kDelete:
      return on_delete(letter_cast<Delete>(*letter));
    case kChannelGone:
      return on_channel_gone(letter_cast<ChannelGone>(*letter));
    case kSettled:
    case kConsumeOk:
    case kCancelOk:
    case kDeliver:
    case kGetResult:
    case kPurged:
    case kInspected:
    case kDeleteResult:
    case kCancelled:
    case kResumed:
    case kChannelForgotten:
    case kBrowsed:
    case kTaken:
      break;
  }
  runtime::report_stray(*letter, shard_.node(), "a queue");
}

// --- publishing and delivering ----------------------------------------------------------------

bool QueueProcess::is_fenced(const runtime::Address& channel) const {
  const Consumer* const owner = consumers_.exclusive();
  return record_->is_mqtt_log() && (owner == nullptr || owner->link().address != channel);
}

void QueueProcess::on_publish(Publish& letter) {
  if (letter.waits && ring_ == nullptr && hold_back(letter, mark_of(letter.source), 0, 0)) return;
  ChannelLink& link = links_.find_or_add(letter.from);
  const std::uint64_t from = letter.first_number;
  const std::uint64_t up_to = from + letter.messages.size() - 1;
  const bool fenced = !letter.is_from_backup() && is_fenced(letter.from);
  for (std::uint64_t number = from; fenced && number <= up_to; ++number)
    link.rejected.push_back(number);
  if (fenced || (letter.source != Qid{} && drop_repeats(letter)) ||
      (keeps_ && refuses_for_damage(letter, link))) {
    settle_publishes(link, from, up_to);
    return;
  }
  counts_[MessageEvent::kPublish] += letter.messages.size();
  std::size_t done = 0;
  if (plain_) {
    if (!keeps_) {
      done = publish_plain(letter.messages);
    } else if (letter.source == Qid{}) {
      done = publish_kept(letter.messages);
    }
  }
  if (done < letter.messages.size()) [[unlikely]]
    publish_by_rules(letter, link, done);
  settle_publishes(link, from, up_to);
}

std::size_t QueueProcess::publish_plain(std::vector<MessageRef>& messages) {
  const auto expires = [](const MessageRef& message) {
    return message->traits().expiration_ms != kNoExpiration;
  };
  auto message = messages.begin();
  if (state_.ready() == 0) {
    // Nobody is overtaken: what a consumer can take now need not be queued first.
    for (; message != messages.end() && !expires(*message); ++message) {
      Consumer* consumer = consumers_.next();
      if (consumer == nullptr) break;
      deliver(*consumer, state_.pass(std::move(*message)), Terms(), false);
    }
  }
  for (; message != messages.end() && !expires(*message); ++message) {
    state_.push(std::move(*message));
  }
  return static_cast<std::size_t>(message - messages.begin());
}

void QueueProcess::dispatch() {
  if (going_ || held_ || !drop_by_rules()) return;
  while (state_.can_take()) {
    Consumer* consumer = consumers_.next();
    if (consumer == nullptr || !ready_to_hand_out()) return;
    Terms terms;
    Entry entry = take_first(terms);
    deliver(*consumer, std::move(entry), terms, true);
    if (state_.ready_expiring() != 0 && !expire_head()) return;
  }
}

Entry QueueProcess::take_first(Terms& terms) {
  Entry entry = state_.take(terms);
  if (store::number_of(entry.position()) <= redelivered_up_to_) entry.mark_redelivered();
  if (rules_ != nullptr && !rules_->returns.empty()) [[unlikely]]
    rules_->returns.hand_out(store::number_of(entry.position()), terms);
  return entry;
}

void QueueProcess::deliver(Consumer& consumer, Entry entry, Terms terms, bool kept) {
  ChannelLink& link = consumer.link();
  MessageRef changed;
  if (!annotations_.empty()) [[unlikely]]
    changed = annotated(entry.message(), entry.position());
  consumers_.sent(consumer, (changed ? changed : entry.message())->footprint());
  count_delivery(consumer.no_ack() ? MessageEvent::kDeliverNoAck : MessageEvent::kDeliver, entry);
  order_.sent_to(consumer, entry.position());
  Delivery& delivery = links_.add_delivery(link);
  delivery.consumer = consumer.id();
  delivery.redelivered = entry.redelivered();
  if (consumer.numbered()) delivery.number = store::number_of(entry.position());
  if (terms.returns() != 0) {
    const ReturnCount count = return_count(entry.position(), terms);
    delivery.delivery_count = count.times;
    delivery.released_count = count.released;
  }
  if (consumer.no_ack()) {
    progress_ms_ = link.sent_ms;
    if (kept) {
      gone(entry, terms);
    } else if (ring_ != nullptr) [[unlikely]] {
      gone_from_ring(entry, terms);
    }
    delivery.message = entry.take_message();
  } else {
    delivery.message = entry.message();
    delivery.token = unacked_.hold(std::move(entry), terms, link, &consumer);
  }
  if (changed) [[unlikely]]
    delivery.message = std::move(changed);
}

void QueueProcess::count_delivery(MessageEvent event, const Entry& entry) {
  ++counts_[event];
  if (entry.redelivered()) ++counts_[MessageEvent::kRedeliver];
}

runtime::Rates<kQueueEvents + 2>::Totals QueueProcess::rated() const {
  runtime::Rates<kQueueEvents + 2>::Totals totals;
  const auto depth = std::copy(counts_.all.begin(), counts_.all.end(), totals.begin());
  depth[0] = state_.ready();
  depth[1] = unacked_.count();
  return totals;
}

ReturnCount QueueProcess::return_count(Position position, Terms terms) const {
  if (!counts_returns(rules_.get())) return {};
  return rules_->returns.of(store::number_of(position), terms);
}

std::uint64_t QueueProcess::consumer_timeout() const {
  return rules_ == nullptr ? 0 : rules_->options.consumer_timeout_ms.value_or(0);
}

void QueueProcess::on_get(const Get& letter) {
  give_or_wait({letter.from, letter.request, letter.no_ack});
}

void QueueProcess::on_take(const Take& letter) {
  give_or_wait({letter.from, letter.request, false, std::max(letter.count, 1U),
                letter.up_to == 0 ? last_number() : letter.up_to});
}

void QueueProcess::give_or_wait(const WaitingGet& get) {
  watch_use();
  if (going_ || is_unreadable() || (drop_by_rules() && ready_to_hand_out()) || is_stopped()) {
    give(get);
  } else {
    waiting_gets_.push_back(get);
    shard_.flush_batches_at_turn_end(*this);  // to read it
  }
}

void QueueProcess::serve_gets() {
  std::size_t served = 0;
  while (served < waiting_gets_.size() && !going_ && !held_ &&
         ((drop_by_rules() && ready_to_hand_out()) || is_stopped())) {
    give(WaitingGet(waiting_gets_[served++]));
  }
  waiting_gets_.erase(waiting_gets_.begin(),
                      waiting_gets_.begin() + static_cast<std::ptrdiff_t>(served));
}

void QueueProcess::refuse_gets() {
  for (const WaitingGet& get : std::exchange(waiting_gets_, {})) give(get);
  if (browser_ != nullptr) browser_->refuse_all(going_ ? Answer::kNotFound : Answer::kDamaged);
}

void QueueProcess::give(const WaitingGet& get) {
  if (get.batch != 0) return give_batch(get);
  auto result = std::make_unique<GetResult>(qid_);
  result->request = get.request;
  if (going_) {
    result->answer = Answer::kNotFound;
  } else if (is_unreadable()) {
    result->answer = Answer::kDamaged;
  } else if (state_.ready() > 0 && !is_stopped()) {
    Terms terms;
    Entry entry = take_first(terms);
    // What has expired behind it is not left.
    if (state_.ready_expiring() != 0) expire_head();
    count_delivery(get.no_ack ? MessageEvent::kGetNoAck : MessageEvent::kGet, entry);
    order_.sent_to_get(entry.position());
    result->redelivered = entry.redelivered();
    result->delivery_count = return_count(entry.position(), terms).times;
    result->message = annotated(entry.message(), entry.position());
    result->messages_ready = state_.ready();
    result->consumer_timeout_ms = consumer_timeout();
    if (get.no_ack) {
      progress_ms_ = now_ms();
      gone(entry, terms);
    } else {
      ChannelLink& link = links_.find_or_add(get.from);
      link.sent_ms = now_ms();
      result->token = unacked_.hold(std::move(entry), terms, link, nullptr);
    }
  } else {
    ++counts_[MessageEvent::kGetEmpty];
  }
  if (store_ != nullptr) shard_.flush_batches_at_turn_end(*this);  // to read ahead, or page out
  links_.reply(get.from, std::move(result));
}

void QueueProcess::give_batch(const WaitingGet& take) {
  auto result = std::make_unique<Taken>(qid_);
  result->request = take.request;
  result->up_to = take.up_to;
  result->messages_ready = state_.ready();
  if (going_) {
    result->answer = Answer::kNotFound;
  } else if (is_unreadable()) {
    result->answer = Answer::kDamaged;
  } else if (is_stopped()) {
    result->answer = Answer::kUnavailable;
  } else {
    fill_batch(take, *result);
  }
  if (store_ != nullptr) shard_.flush_batches_at_turn_end(*this);  // to read ahead, or page out
  links_.reply(take.from, std::move(result));
}

void QueueProcess::fill_batch(const WaitingGet& take, Taken& batch) {
  constexpr std::size_t kBatchBytes = 4 * 1024 * 1024;
  ChannelLink& link = links_.find_or_add(take.from);
  link.moves = true;
  link.sent_ms = now_ms();
  std::size_t bytes = 0;
  bool older_behind = false;
  while (batch.deliveries.size() + batch.passed < take.batch && bytes < kBatchBytes &&
         state_.can_take() && ready_to_hand_out()) {
    const bool newer = store::number_of(state_.front().position()) > take.up_to;
    older_behind = newer && (older_behind || has_older_ready(take.up_to + 1));
    batch.finished = newer && !older_behind;
    if (batch.finished) return;
    Terms terms;
    Entry entry = take_first(terms);
    order_.sent_to_get(entry.position());
    bytes += entry.message()->footprint();
    Delivery delivery{.message = annotated(entry.message(), entry.position())};
    delivery.token = unacked_.hold(std::move(entry), terms, link, nullptr);
    if (newer) {
      ++batch.passed;
    } else {
      ++counts_[MessageEvent::kGet];
      batch.deliveries.push_back(std::move(delivery));
    }
    if (state_.ready_expiring() != 0 && !expire_head()) break;
  }
  batch.finished = state_.ready() == 0;
}

void QueueProcess::on_browse(const Browse& letter) {
  if (going_ || is_unreadable() || (state_.by_time() && !letter.range.everything)) {
    auto reply = reply_to<Browsed>(letter);
    reply->answer = is_unreadable() ? Answer::kDamaged : Answer::kNotFound;
    return links_.reply(letter.from, std::move(reply));
  }
  if (browser_ == nullptr) {
    Browser::Owner owner;
    owner.store = [this] { return store_.get(); };
    owner.describe = [this](BrowsedMessage& one, Terms terms) { return describe(one, terms); };
    owner.terms_of = [this](const store::StoredMessage& one) { return stored_terms(one); };
    owner.reply = [this](const auto& to, LetterPtr reply) {
      for (BrowsedMessage& one : runtime::letter_cast<Browsed>(*reply).page.messages) {
        one.message = annotated(one.message, one.position);
      }
      links_.reply(to, std::move(reply));
    };
    owner.visit_above = [this](auto above, const Visit& visit) { visit_above(above, visit); };
    owner.now_ms = [this] { return now_ms(); };
    owner.forwarded_up_to = [this] { return forwarded_up_to_; };
    owner.holds_lease = [this] { return outboxes_.knows_all_bindings(); };
    browser_ = std::make_unique<Browser>(state_, std::move(owner));
  }
  browser_->browse(letter);
}

bool QueueProcess::describe(BrowsedMessage& message, Terms terms) const {
  if (resumed_letters_.contains(message.position)) return false;
  if (outbox_ != nullptr && outbox_->awaits(message.position)) return false;
  const std::uint64_t number = store::number_of(message.position);
  message.redelivered = message.redelivered || number <= redelivered_up_to_;
  message.delivery_count = return_count(message.position, terms).times;
  if (terms.expires()) {
    message.expires_in_ms = terms.expires_at_ms() - std::min(terms.expires_at_ms(), now_ms());
  }
  return true;
}

void QueueProcess::on_ack(const Ack& letter) {
  ChannelLink* link = links_.find(letter.from);
  if (link == nullptr) return;
  progress_ms_ = now_ms();
  for (const DeliveryToken token : letter.tokens) {
    Unacked::Held held = unacked_.release(token, *link);
    if (!held.entry) continue;
    if (letter.rejected) {
      die(DeathReason::kRejected, std::move(held.entry), held.terms);
    } else {
      gone(held.entry, held.terms);
      ++counts_[MessageEvent::kAck];
    }
    settle(held.consumer);
  }
  settled();
}

void QueueProcess::on_requeue(const Requeue& letter) {
  ChannelLink* link = links_.find(letter.from);
  if (link == nullptr) return;
  for (const DeliveryToken token : letter.tokens) {
    Unacked::Held held = unacked_.release(token, *link);
    if (!held.entry) continue;
    if (letter.redelivered) {
      take_back(held, letter.released);
    } else {
      // It never reached the client, so that it was no delivery.
      --counts_[MessageEvent::kDeliver];
      if (held.entry.redelivered()) --counts_[MessageEvent::kRedeliver];
      const bool mark = order_.overtaken(*link, held.entry.position());
      state_.put_back(std::move(held.entry), held.terms, mark);
    }
    settle(held.consumer);
  }
  settled();
}

void QueueProcess::on_annotate(const Annotate& letter) {
  ChannelLink* const link = links_.find(letter.from);
  const UnackedSlot* const slot = link == nullptr ? nullptr : unacked_.find(letter.token, *link);
  if (slot == nullptr || going_) return;
  if (const Annotated* const added =
          annotations_.add(slot->entry, letter.annotations, outboxes_.router().annotator())) {
    if (store_ != nullptr) store_->annotate(*added);
    if (ring_ != nullptr) ring_->annotated(*added);
    return;
  }
  // The settlement that follows finds no delivery, so it cannot dead-letter the message.
  Unacked::Held held = unacked_.release(letter.token, *link);
  auto notice = std::make_unique<Cancelled>(qid_);
  notice->annotations_refused = true;
  links_.reply(letter.from, std::move(notice));
  state_.put_back(std::move(held.entry), held.terms, true);
  settle(held.consumer);
  settled();
}

void QueueProcess::take_back(Unacked::Held& held, bool released) {
  if (may_return(held.terms)) {
    if (counts_returns(rules_.get())) {
      const std::uint64_t number = store::number_of(held.entry.position());
      if (released) rules_->returns.count_release(number, held.terms);
      if (ring_ != nullptr) ring_->returned(number, rules_->returns.of(number, held.terms));
    }
    state_.put_back(std::move(held.entry), held.terms, true);
  } else {
    die(DeathReason::kDeliveryLimit, std::move(held.entry), held.terms);
  }
}

void QueueProcess::settle(Consumer* consumer) {
  if (consumer == nullptr) return;
  consumers_.settled(*consumer);
  if (consumer->cancelled() && consumer->unacked() == 0) {
    consumer->link().consumers.erase(consumer->id());
  }
}

void QueueProcess::settled() {
  // The turn's end gives back the memory of many slots, unless the dispatch fills them again.
  // A message that came back may have to be read again.
  if (unacked_.count() == 0 || released_ != nullptr) shard_.flush_batches_at_turn_end(*this);
  dispatch();
}

// --- consumers --------------------------------------------------------------------------------

void QueueProcess::on_consume(const Consume& letter) {
  auto reply = reply_to<ConsumeOk>(letter);
  reply->consumer = letter.consumer;
  if (going_) {
    reply->answer = Answer::kNotFound;
  } else if (is_unreadable()) {
    reply->answer = Answer::kDamaged;
  } else if (!consumers_.admits(letter.exclusive)) {
    reply->answer = Answer::kExclusiveUse;
  }
  reply->consumer_timeout_ms = consumer_timeout();
  const bool admitted = reply->answer == Answer::kOk;
  links_.reply(letter.from, std::move(reply));
  if (!admitted) return;
  ChannelLink& link = links_.find_or_add(letter.from);
  const auto [at, added] =
      link.consumers.emplace(letter.consumer, std::make_unique<Consumer>(link, letter));
  if (!added) {
    RT_CHECK(letter.from.node != shard_.node(), "a consumer id that was used before");
    return;
  }
  consumers_.add(*at->second, letter.priority, letter.exclusive);
  if (store_ != nullptr) shard_.flush_batches_at_turn_end(*this);  // to read for it
  dispatch();
}

void QueueProcess::on_cancel(const Cancel& letter) {
  auto reply = reply_to<CancelOk>(letter);
  reply->consumer = letter.consumer;
  if (ChannelLink* link = links_.find(letter.from)) {
    const auto at = link->consumers.find(letter.consumer);
    if (at != link->consumers.end() && !at->second->cancelled()) {
      consumers_.remove(*at->second);
      if (at->second->unacked() == 0) link->consumers.erase(at);
      consumer_left();
    }
  }
  if (going_) {
    // After cancel-ok of its last consumer an auto-delete queue is gone for everybody.
    removals_.owe(qid_, letter.from, std::move(reply));
  } else {
    links_.reply(letter.from, std::move(reply));
  }
  dispatch();  // another one may be the single active consumer now
}

void QueueProcess::on_credit(const Credit& letter) {
  ChannelLink* link = links_.find(letter.from);
  if (link == nullptr) return;
  const auto at = link->consumers.find(letter.consumer);
  if (at == link->consumers.end() || at->second->cancelled()) return;
  if (consumers_.credit(*at->second, letter)) {
    auto resumed = std::make_unique<Resumed>(qid_);
    resumed->consumer = letter.consumer;
    links_.reply(letter.from, std::move(resumed));
  }
  dispatch();
}

void QueueProcess::on_channel_gone(const ChannelGone& letter) {
  if (letter.source != Qid{}) forget_source(letter.source);
  std::erase_if(waiting_gets_, [&](const WaitingGet& get) { return get.from == letter.from; });
  if (ChannelLink* link = links_.find(letter.from)) forget({&link, 1});
  if (!letter.wants_notice) return;
  shard_.post(address_, letter.notify, std::make_unique<ChannelForgotten>(letter));
}

void QueueProcess::peer_down(runtime::NodeId peer) {
  std::erase_if(early_, [&](const LetterPtr& letter) { return letter->from.node == peer; });
  std::erase_if(waiting_gets_, [&](const WaitingGet& get) { return get.from.node == peer; });
  if (backing_ != nullptr) backing_->confirms.drop_node(peer);
  const std::vector<ChannelLink*> going = links_.of_node(peer);
  if (!going.empty()) forget(going);
}

// All consumers go before the first message comes back: it must not be sent to one of them.
void QueueProcess::forget(std::span<ChannelLink* const> going) {
  bool had_consumers = false;
  for (ChannelLink* link : going) {
    for (auto& [id, consumer] : link->consumers) {
      if (consumer->cancelled()) continue;
      consumers_.remove(*consumer);
      had_consumers = true;
    }
  }
  for (ChannelLink* link : going) {
    for (;;) {
      Unacked::Held held = unacked_.release_first(*link);
      if (!held.entry) break;
      if (link->moves) {
        state_.put_back(std::move(held.entry), held.terms, false);
      } else {
        take_back(held);
      }
    }
    links_.erase(*link);
  }
  if (had_consumers) consumer_left();
  settled();
}

void QueueProcess::consumer_left() {
  if (record_->auto_delete && consumers_.count() == 0 && !awaits_consumers_) {
    remove_self(DeletionCause::kAutoDelete);
  }
  watch_use();
}

// --- the queue as a whole ---------------------------------------------------------------------

void QueueProcess::on_purge(const Purge& letter) {
  auto reply = reply_to<Purged>(letter);
  if (going_) {
    reply->answer = Answer::kNotFound;
  } else if (is_unreadable()) {
    reply->answer = Answer::kDamaged;
  } else {
    reply->messages = state_.ready();
    reader_.reset();
    for (EntryFifo& entries : state_.take_all()) discard_.add(std::move(entries));
    if (!annotations_.empty() || (rules_ != nullptr && !rules_->returns.empty())) {
      std::set<std::uint64_t> spared;
      for (const auto& one : busy_messages()) spared.insert(store::number_of(one.position));
      const auto is_gone = [&](std::uint64_t number) { return !spared.contains(number); };
      annotations_.erase_if(
          [&](const auto& one) { return is_gone(store::number_of(one.position)); });
      if (rules_ != nullptr) rules_->returns.erase_if(is_gone);
    }
    if (ring_ != nullptr) purge_ring();
    if (store_ != nullptr) purge_store();
  }
  links_.reply(letter.from, std::move(reply));
}

QueueStats QueueProcess::stats() const {
  // The store also has dead letters on their way, which are the queue's messages no more.
  const auto stored = store_ == nullptr ? store::PersistentAmount() : store_->persistent();
  return {
      .messages_ready = state_.ready(),
      .messages_unacknowledged = unacked_.count(),
      .message_bytes_ready = state_.ready_bytes(),
      .message_bytes_unacknowledged = unacked_.bytes(),
      .messages_persistent =
          std::min<std::uint64_t>(stored.messages, state_.ready() + unacked_.count()),
      .message_bytes_persistent = std::min(stored.bytes, state_.ready_bytes() + unacked_.bytes()),
      .counts = counts_,
      .rates = rates_.per_second(now_ms(), rated()),
      .consumers = consumers_.count(),
      .idle_ms = rates_.idle_ms(now_ms()),
      .messages_synced = ring_ == nullptr ? 0 : ring_->synced_messages(),
      .messages_under_way = ring_ == nullptr ? 0 : ring_->messages_under_way(),
      .messages_paged_out = state_.paged(),
      .head_timestamp = head_timestamp(),
      .messages_dlx = outbox_ == nullptr ? 0 : outbox_->messages(),
      .message_bytes_dlx = outbox_ == nullptr ? 0 : outbox_->body_bytes()};
}

std::uint64_t QueueProcess::head_timestamp() const {
  std::uint64_t earliest = 0;
  const auto look_at = [&](const Entry& entry) {
    if (entry.message()->properties().empty()) return;  // released with its body
    const std::uint64_t timestamp = outboxes_.router().timestamp_of(*entry.message());
    if (timestamp != 0 && (earliest == 0 || timestamp < earliest)) earliest = timestamp;
  };
  if (state_.can_take()) look_at(state_.front());
  if (unacked_.count() == 0) return earliest;
  for (const auto& [address, link] : links_) {
    if (!link.held.empty()) look_at(link.held.front().entry);
  }
  return earliest;
}

std::vector<ConsumerStats> QueueProcess::holders() const {
  return list_holders(links_, consumers_, now_ms());
}

std::vector<ConsumerStats> QueueProcess::consumer_stats() const {
  std::vector<ConsumerStats> all = holders();
  std::erase_if(all, [](const ConsumerStats& one) { return !one.is_consumer(); });
  return all;
}

void QueueProcess::on_inspect(const Inspect& letter) {
  if (letter.counts_as_use) watch_use();
  auto reply = reply_to<Inspected>(letter);
  reply->source_mark = mark_of(letter.source);
  if (going_) {
    reply->answer = Answer::kNotFound;
  } else if (is_unreadable()) {
    reply->answer = Answer::kDamaged;
  } else {
    put_stats(stats(), *reply);
  }
  links_.reply(letter.from, std::move(reply));
}

void QueueProcess::on_delete(const Delete& letter) {
  auto reply = reply_to<DeleteResult>(letter);
  if (going_) {
    // Somebody was first; but this one too hears of it when the queue is gone.
    reply->answer = Answer::kNotFound;
  } else if (letter.if_empty &&
             (state_.ready() > 0 || (is_at_least_once() && stats().messages_dlx > 0))) {
    reply->answer = Answer::kNotEmpty;
  } else if (letter.if_unused && consumers_.count() > 0) {
    reply->answer = Answer::kInUse;
  } else {
    reply->messages = state_.ready();
    remove_self(letter.by_operator ? DeletionCause::kOperator : DeletionCause::kClient);
  }
  if (going_) {
    removals_.owe(qid_, letter.from, std::move(reply));
  } else {
    links_.reply(letter.from, std::move(reply));
  }
}

// Publishes are still stored meanwhile, because the removal may turn out to be void.
void QueueProcess::remove_self(DeletionCause cause) {
  if (going_) return;
  going_ = true;
  look_at_publishes();
  removals_.start(record_, cause, [this] {
    going_ = false;
    look_at_publishes();
    changed(record_);  // restarts the timers and the deliveries
  });
  refuse_gets();
  if (rules_ == nullptr) return;
  if (rules_->head_timer != nullptr) rules_->head_timer->stop();
  if (rules_->unused_timer != nullptr) rules_->unused_timer->stop();
}

void QueueProcess::removed() {
  going_ = true;
  removals_.queue_removed(qid_);
  if (outbox_ != nullptr) outbox_->end(true);
  refuse_gets();
  // To whoever answers in the place of queues that are gone.
  for (LetterPtr& letter : std::exchange(early_, {})) {
    const runtime::Address from = letter->from;
    shard_.post(from, address_, std::move(letter));
  }
  reader_.reset();
  outbox_reader_.reset();
  released_.reset();
  if (store_ != nullptr) {
    store_->erase();
    backing_->confirms.settle_all(links_);
  } else if (keeps_) {
    stores_->remove_directory(stores_->directory_of(record_->vhost, record_->name, true));
  }
  for (auto& [address, link] : links_) {
    links_.flush(link);
    for (auto& [id, consumer] : link.consumers) {
      if (consumer->cancelled()) continue;
      auto cancelled = std::make_unique<Cancelled>(qid_);
      cancelled->consumer = id;
      // Together with the answer to whoever asked for the removal: a client that consumes from what
      // it deletes hears both, or neither if the node ends first.
      LetterPtr notice = std::move(cancelled);
      if (!removals_.owe_notice(qid_, address, notice)) {
        shard_.post(address_, address, std::move(notice));
      }
    }
  }
  for (EntryFifo& entries : empty_out()) discard_.add(std::move(entries));
}

std::vector<EntryFifo> QueueProcess::empty_out() {
  std::vector<EntryFifo> all = state_.take_all();
  EntryFifo handed_out;
  for (auto& [address, link] : links_) {
    for (auto& [id, consumer] : link.consumers) {
      if (!consumer->cancelled()) consumers_.remove(*consumer);
    }
    for (;;) {
      Unacked::Held held = unacked_.release_first(link);
      if (!held.entry) break;
      handed_out.push(std::move(held.entry));
    }
  }
  all.push_back(std::move(handed_out));
  links_.clear();
  return all;
}

void QueueProcess::turn_end() noexcept {
  if (rules_ != nullptr) continue_dropping();
  if (store_ != nullptr) store_->end_turn();
  if (stores_ != nullptr) look_at_backlog();
  links_.flush_all();
  unacked_.trim();
}

}  // namespace ringtail::queue
