#include "queue/classic/dispatcher.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/runtime/check.h"
#include "queue/classic/features/retry_delay.h"
#include "queue/common/requests.h"

namespace ringtail::queue {

namespace {

// RC4. Those that a session could repeat must count before it is told that they are committed.
std::size_t requeues_due_at_once(const QueueCore& core) {
  const bool counts = core.rules != nullptr && core.rules->counts_returns;
  return counts && core.record->has_replica_beside(core.address.node) ? kClaimedRequeuesMax : 0;
}

}  // namespace

Dispatcher::Dispatcher(QueueCore& core, QueueBacking& backing, DeadLetterSource& dead_letters,
                       HeadDropper& dropper)
    : core_(core),
      backing_(backing),
      dead_letters_(dead_letters),
      dropper_(dropper),
      consumers_(core.record->options.single_active_consumer,
                 core.record->type().preempts_active_consumer),
      progress_ms_(core.now_ms()) {}

Answer Dispatcher::availability() const {
  if (core_.going) return Answer::kNotFound;
  return backing_.is_unreadable() ? Answer::kDamaged : Answer::kOk;
}

// --- retries, groups and pauses -----------------------------------------------------------------

DeliveryGate& Dispatcher::make_gate() {
  if (gate_ == nullptr) gate_ = std::make_unique<DeliveryGate>(core_, dropper_);
  return *gate_;
}

void Dispatcher::configure(const QueueFeatures& features) {
  if (gate_ == nullptr && !features.retry && !features.groups && !features.paused) return;
  make_gate().configure(features, unacked_);
}

// On any queue, a consumer may have asked for the time of a retry.
void Dispatcher::tables_replaced() {
  if (gate_ != nullptr || core_.tables.bytes_of(SideTable::kAnnotations) == 0) return;
  core_.tables.snapshot([this](const SideRow& row) {
    if (row.table == SideTable::kDeliveryCounts && retry_time_in(row).requested) make_gate();
  });
}

void Dispatcher::dispatch_through_gate() {
  for (;;) {
    Consumer* const consumer = consumers_.next();
    if (gate_->advance(consumer != nullptr) != DeliveryGate::Next::kReady) return;
    if (consumer == nullptr || !backing_.may_deliver_next()) return;
    Terms terms;
    Entry entry = take_next(terms);
    gate_->taken(entry.position());
    deliver(*consumer, std::move(entry), terms, true);
  }
}

RetryTime Dispatcher::retry_time_of(const Unacked::Held& held, Return how,
                                    std::uint64_t wall_ms) const {
  const Position position = held.entry.position();
  const SideRow* const annotations = core_.tables.find(SideTable::kAnnotations, position);
  if (annotations != nullptr && core_.feature_source() != nullptr &&
      core_.services.outboxes.view().feature_level() >= runtime::kQueueFeaturesLevel) {
    const std::uint64_t asked_ms = core_.feature_source()->delivery_time_in(annotations->value);
    if (asked_ms > wall_ms) return {std::min(asked_ms, wall_ms + runtime::kRetryDelayMaxMs), true};
  }
  if (core_.rules == nullptr) return {};
  const std::optional<RetrySettings>& retry = core_.rules->features.retry;
  if (!retry || !delays_requeue(*retry, how.failed)) return {};
  const ReturnCount count = return_count(core_.tables, position, held.terms);
  const int failures = count.times - count.released - (how.released ? 1 : 0);
  const std::uint64_t delay_ms = retry_delay_ms(
      *retry, static_cast<std::uint32_t>(std::max(failures, 0)), core_.shard.env().rng().next());
  return {delay_ms == 0 ? 0 : wall_ms + delay_ms, false};
}

// --- delivering ---------------------------------------------------------------------------------

void Dispatcher::dispatch() {
  if (core_.going || core_.held || core_.awaits_claims || core_.is_suspended()) return;
  if (is_requeueing()) return;
  // As in RabbitMQ, a quorum queue drops no requeued message that a consumer can take at once.
  if (dropper_.is_over_limit() && core_.record->type().counts_deliveries &&
      !dead_letters_.is_full() && dropper_.drop_expired()) [[unlikely]] {
    deliver_ready();
    // The next delivery waits for its mark or its body, and QueueEvents::resume() follows.
    if (consumers_.next() != nullptr && !backing_.may_deliver_next()) return;
  }
  if (dropper_.drop_due()) deliver_ready();
}

void Dispatcher::deliver_ready() {
  if (gate_ != nullptr) [[unlikely]]
    return dispatch_through_gate();
  const QueueState& state = core_.state;
  while (state.can_take()) {
    Consumer* consumer = consumers_.next();
    if (consumer == nullptr || !backing_.may_deliver_next()) return;
    Terms terms;
    Entry entry = take_next(terms);
    deliver(*consumer, std::move(entry), terms, true);
    if (state.ready_expiring() != 0 && !dropper_.drop_expired()) return;
  }
}

Entry Dispatcher::take_next(Terms& terms) {
  Entry entry = core_.state.take(terms);
  if (core_.tables.has_message_rows()) [[unlikely]]
    terms.set_returns(return_count(core_.tables, entry.position(), terms).times);
  if (flags_.is_redelivered(entry.position(), entry.redelivered(), terms.returns())) {
    entry.mark_redelivered();
  } else {
    entry.clear_redelivered();
  }
  return entry;
}

void Dispatcher::deliver(Consumer& consumer, Entry entry, Terms terms, bool kept) {
  QueueCore& core = core_;
  ChannelLink& link = consumer.link();
  MessageRef changed;
  if (core.tables.has_message_rows()) [[unlikely]]
    changed = core.annotated(entry.message(), entry.position());
  consumers_.sent(consumer, (changed ? changed : entry.message())->footprint());
  count_delivery(consumer.no_ack() ? MessageEvent::kDeliverNoAck : MessageEvent::kDeliver, entry);
  order_.sent_to(consumer, entry.position());
  flags_.sent(entry.position());
  Delivery& delivery = core.links.add_delivery(link);
  delivery.consumer = consumer.id();
  delivery.position = entry.position();
  delivery.redelivered = entry.redelivered();
  if (consumer.numbered()) delivery.number = store::number_of(entry.position());
  if (terms.returns() != 0) {
    const ReturnCount count = reported_count(entry.position(), terms);
    delivery.delivery_count = count.times;
    delivery.released_count = count.released;
  }
  if (consumer.no_ack()) {
    progress_ms_ = link.sent_ms;
    core.end_turn_of(entry.position());
    if (kept) {
      backing_.removed(entry, terms);
    } else if (core.ring != nullptr) [[unlikely]] {
      backing_.passed(entry, terms);
    }
    delivery.message = entry.take_message();
  } else {
    delivery.message = entry.message();
    delivery.token = unacked_.hold(std::move(entry), terms, link, &consumer);
  }
  if (changed) [[unlikely]]
    delivery.message = std::move(changed);
}

void Dispatcher::count_delivery(MessageEvent event, const Entry& entry) {
  ++core_.counts[event];
  if (entry.redelivered()) ++core_.counts[MessageEvent::kRedeliver];
}

bool Dispatcher::counts_returns() const {
  return core_.rules != nullptr && core_.rules->counts_returns;
}

ReturnCount Dispatcher::reported_count(Position position, Terms terms) const {
  return counts_returns() ? return_count(core_.tables, position, terms) : ReturnCount();
}

std::uint64_t Dispatcher::consumer_timeout() const {
  return core_.rules == nullptr ? 0 : core_.rules->options.consumer_timeout_ms.value_or(0);
}

// With several lanes, messages are not delivered in the order of their numbers.
std::uint64_t Dispatcher::delivered_up_to() const {
  if (core_.state.lanes() > 1) return core_.last_number();
  return std::max(flags_.delivered_before(), store::number_of(order_.furthest()));
}

void Dispatcher::delivered_elsewhere(std::uint64_t number) {
  if (!flags_.flag_up_to(number) || backing_.store() == nullptr) return;
  // The journal notes it for the next start.
  for (std::size_t lane = 0; lane < core_.state.lanes(); ++lane) {
    backing_.store()->may_deliver(store::position_at(static_cast<std::uint8_t>(lane), number));
  }
}

// --- consumers ----------------------------------------------------------------------------------

void Dispatcher::handle(const Consume& letter) {
  auto reply = reply_to<ConsumeOk>(letter);
  reply->answer = availability();
  if (reply->answer == Answer::kOk && !consumers_.admits(letter.exclusive)) {
    reply->answer = Answer::kExclusiveUse;
  }
  reply->consumer_timeout_ms = consumer_timeout();
  if (reply->answer != Answer::kOk) return core_.links.reply(letter.from, std::move(reply));
  ChannelLink& link = core_.links.find_or_add(letter.from);
  const auto [at, added] =
      link.consumers.emplace(letter.consumer, std::make_unique<Consumer>(link, letter));
  if (!added) {
    RT_CHECK(letter.from.node != core_.shard.node(), "a consumer id that was used before");
    return core_.links.reply(letter.from, std::move(reply));
  }
  consumers_.begin_epoch(core_.record->latest_epoch());
  consumers_.add(*at->second, letter.priority, letter.exclusive,
                 core_.awaits_claims ? letter.rank : 0);
  reply->rank = at->second->rank();
  core_.links.reply(letter.from, std::move(reply));
  if (backing_.store() != nullptr) core_.ask_turn();  // to read for it
  dispatch();
}

void Dispatcher::handle(const Credit& letter) {
  ChannelLink* link = core_.links.find(letter.from);
  if (link == nullptr) return;
  const auto at = link->consumers.find(letter.consumer);
  if (at == link->consumers.end() || at->second->cancelled()) return;
  if (consumers_.credit(*at->second, letter)) {
    auto resumed = std::make_unique<Resumed>(core_.qid);
    resumed->consumer = letter.consumer;
    core_.links.reply(letter.from, std::move(resumed));
  }
  dispatch();
}

bool Dispatcher::cancel(const Cancel& letter) {
  ChannelLink* link = core_.links.find(letter.from);
  if (link == nullptr) return false;
  const auto at = link->consumers.find(letter.consumer);
  if (at == link->consumers.end() || at->second->cancelled()) return false;
  consumers_.remove(*at->second);
  if (at->second->unacked() == 0) link->consumers.erase(at);
  return true;
}

void Dispatcher::cancel_all(
    const std::function<void(const runtime::Address&, runtime::LetterPtr)>& notify) {
  for (auto& [address, link] : core_.links) {
    core_.links.flush(link);
    for (auto at = link.consumers.begin(); at != link.consumers.end();) {
      Consumer& consumer = *at->second;
      const bool cancelled = consumer.cancelled();
      if (!cancelled) {
        auto notice = std::make_unique<Cancelled>(core_.qid);
        notice->consumer = at->first;
        notify(address, std::move(notice));
        consumers_.remove(consumer);
      }
      at = !cancelled && consumer.unacked() == 0 ? link.consumers.erase(at) : std::next(at);
    }
  }
}

// --- gets ---------------------------------------------------------------------------------------

void Dispatcher::handle(const Get& letter) {
  answer_or_wait({letter.from, letter.request, letter.no_ack});
}

void Dispatcher::handle(const Take& letter) {
  if (gate_ != nullptr) gate_->begin_move(letter.from);
  answer_or_wait({letter.from, letter.request, false, std::max(letter.count, 1U),
                  letter.up_to == 0 ? core_.last_number() : letter.up_to});
}

bool Dispatcher::may_answer(const WaitingGet& get) {
  using Next = DeliveryGate::Next;
  if (is_requeueing()) return false;
  Next next = dropper_.drop_due() ? Next::kReady : Next::kLater;
  if (next == Next::kReady && gate_ != nullptr && get.batch == 0) next = gate_->advance(true);
  return next == Next::kNone || (next == Next::kReady && backing_.may_deliver_next()) ||
         dead_letters_.stops_deliveries();
}

void Dispatcher::answer_or_wait(const WaitingGet& get) {
  if (availability() != Answer::kOk || may_answer(get)) return answer(get);
  waiting_gets_.push_back(get);
  core_.ask_turn();  // to read the message
}

void Dispatcher::serve_gets() {
  std::size_t served = 0;
  while (served < waiting_gets_.size() && !core_.going && !core_.held && !core_.is_suspended() &&
         may_answer(waiting_gets_[served])) {
    answer(WaitingGet(waiting_gets_[served++]));
  }
  waiting_gets_.erase(waiting_gets_.begin(),
                      waiting_gets_.begin() + static_cast<std::ptrdiff_t>(served));
}

void Dispatcher::refuse_gets() {
  for (const WaitingGet& get : std::exchange(waiting_gets_, {})) answer(get);
}

void Dispatcher::drop_gets(const std::function<bool(const runtime::Address&)>& is_gone) {
  std::erase_if(waiting_gets_, [&is_gone](const WaitingGet& get) { return is_gone(get.from); });
  if (gate_ != nullptr) gate_->end_moves(is_gone);
}

void Dispatcher::answer(const WaitingGet& get) {
  const auto reply_with = [&](auto reply) {
    reply->request = get.request;
    reply->answer = availability();
    fill(get, *reply);
    if (backing_.store() != nullptr) core_.ask_turn();  // to read ahead, or page out
    core_.links.reply(get.from, std::move(reply));
  };
  if (get.batch == 0) return reply_with(std::make_unique<GetResult>(core_.qid));
  reply_with(std::make_unique<Taken>(core_.qid));
}

void Dispatcher::fill(const WaitingGet& get, GetResult& result) {
  if (result.answer != Answer::kOk) return;
  if (core_.state.ready() == 0 || dead_letters_.stops_deliveries() ||
      (gate_ != nullptr && !gate_->has_next())) {
    ++core_.counts[MessageEvent::kGetEmpty];
    return;
  }
  Terms terms;
  Entry entry = take_next(terms);
  if (gate_ != nullptr) gate_->taken(entry.position());
  dropper_.drop_expired();  // so that the reply does not count expired messages
  count_delivery(get.no_ack ? MessageEvent::kGetNoAck : MessageEvent::kGet, entry);
  order_.sent_to_get(entry.position());
  flags_.sent(entry.position());
  result.position = entry.position();
  result.epoch = core_.record->epoch();
  result.redelivered = entry.redelivered();
  result.delivery_count = reported_count(entry.position(), terms).times;
  result.message = core_.annotated(entry.message(), entry.position());
  result.messages_ready = core_.ready();
  result.consumer_timeout_ms = consumer_timeout();
  if (get.no_ack) {
    progress_ms_ = core_.now_ms();
    core_.end_turn_of(entry.position());
    backing_.removed(entry, terms);
  } else {
    ChannelLink& link = core_.links.find_or_add(get.from);
    link.sent_ms = core_.now_ms();
    result.token = unacked_.hold(std::move(entry), terms, link, nullptr);
  }
}

void Dispatcher::fill(const WaitingGet& take, Taken& batch) {
  constexpr std::size_t kBatchBytes = std::size_t{4} * 1024 * 1024;
  const QueueState& state = core_.state;
  batch.up_to = take.up_to;
  batch.messages_ready = state.ready();
  if (batch.answer == Answer::kOk && dead_letters_.stops_deliveries()) {
    batch.answer = Answer::kUnavailable;
  }
  if (batch.answer != Answer::kOk) return;
  ChannelLink& link = core_.links.find_or_add(take.from);
  link.moves = true;
  link.sent_ms = core_.now_ms();
  std::size_t bytes = 0;
  bool older_behind = false;
  while (batch.deliveries.size() + batch.passed < take.batch && bytes < kBatchBytes &&
         state.can_take() && backing_.may_deliver_next()) {
    const bool newer = store::number_of(state.front().position()) > take.up_to;
    older_behind =
        newer && (older_behind || has_older_ready(state, backing_.store(), take.up_to + 1));
    batch.finished = newer && !older_behind;
    if (batch.finished) return;
    Terms terms;
    Entry entry = take_next(terms);
    order_.sent_to_get(entry.position());
    flags_.sent(entry.position());
    bytes += entry.message()->footprint();
    Delivery delivery{.message = core_.annotated(entry.message(), entry.position())};
    delivery.token = unacked_.hold(std::move(entry), terms, link, nullptr);
    if (newer) {
      ++batch.passed;
    } else {
      ++core_.counts[MessageEvent::kGet];
      batch.deliveries.push_back(std::move(delivery));
    }
    if (!dropper_.drop_expired()) break;
  }
  batch.finished = state.ready() == 0;
}

// The head of a lane is older than all behind it.
bool has_older_ready(const QueueState& state, const store::QueueStore* store,
                     std::uint64_t number) {
  for (std::size_t at = 0; at < state.lanes(); ++at) {
    const auto lane = static_cast<std::uint8_t>(at);
    if (state.paged(lane) > 0 &&
        (number == 0 || store->loader().next_to_load(lane).value_or(0) < number)) {
      return true;
    }
  }
  bool found = false;
  state.visit_above(0, [&](const Entry& entry, Terms, Whereabouts) {
    found = found || number == 0 || store::number_of(entry.position()) < number;
    return false;
  });
  return found;
}

// --- settling -----------------------------------------------------------------------------------

void Dispatcher::handle(const Ack& letter) {
  ChannelLink* link = core_.links.find(letter.from);
  if (link == nullptr) return;
  progress_ms_ = core_.now_ms();
  for (const DeliveryToken token : letter.tokens) {
    Unacked::Held held = unacked_.release(token, *link);
    if (!held.entry) continue;
    if (letter.rejected) {
      dead_letters_.die(DeathReason::kRejected, std::move(held.entry), held.terms);
    } else {
      core_.end_turn_of(held.entry.position());
      backing_.removed(held.entry, held.terms);
      ++core_.counts[MessageEvent::kAck];
    }
    delivery_ended(held.consumer);
  }
  settled();
}

void Dispatcher::handle(const Requeue& letter) {
  ChannelLink* link = core_.links.find(letter.from);
  if (link == nullptr) return;
  const RequeueCause cause{letter.redelivered, letter.released, letter.returned};
  const std::span<const DeliveryToken> tokens = letter.tokens;
  const std::size_t now =
      std::min(tokens.size(), std::max(kRequeuesPerSlice, requeues_due_at_once(core_)));
  for (const DeliveryToken token : tokens.first(now)) {
    Unacked::Held held = unacked_.release(token, *link);
    if (held.entry) requeue(held, *link, cause);
  }
  if (now < tokens.size()) {
    requeues_.add(*link, tokens.subspan(now), cause);
    core_.ask_turn();
  }
  settled();
}

void Dispatcher::requeue(Unacked::Held& held, const ChannelLink& link, RequeueCause cause) {
  const Position position = held.entry.position();
  if (cause.channel_gone && link.moves) {
    const Terms terms = without_stored_count(core_.tables, position, held.terms);
    core_.state.put_back(std::move(held.entry), terms, false);
  } else if (cause.redelivered) {
    take_back(held, {cause.released, !cause.released && !cause.returned});
  } else {
    // It never reached the client, so it was no delivery.
    --core_.counts[MessageEvent::kDeliver];
    if (held.entry.redelivered()) --core_.counts[MessageEvent::kRedeliver];
    const bool mark = order_.overtaken(link, position);
    if (mark) flags_.keep_mark(position);
    core_.state.put_back(std::move(held.entry), held.terms, mark);
  }
  if (!cause.channel_gone) delivery_ended(held.consumer);
}

void Dispatcher::requeue_slice() {
  requeues_left_ -=
      requeues_.take(unacked_, requeues_left_, std::bind_front(&Dispatcher::requeue, this));
  if (requeues_left_ < kRequeuesPerSlice) core_.ask_turn();
}

bool Dispatcher::continue_requeues() {
  requeues_left_ = kRequeuesPerSlice;
  if (!is_requeueing()) return false;
  requeue_slice();
  return !is_requeueing();
}

void Dispatcher::finish_requeues() {
  requeues_.take(unacked_, SIZE_MAX, std::bind_front(&Dispatcher::requeue, this));
  core_.ask_turn();
}

void Dispatcher::handle(const Annotate& letter) {
  ChannelLink* const link = core_.links.find(letter.from);
  const UnackedSlot* const slot = link == nullptr ? nullptr : unacked_.find(letter.token, *link);
  if (slot == nullptr || core_.going) return;
  if (auto row = annotations_row(core_.tables, slot->entry, letter.annotations,
                                 core_.services.outboxes.router().annotator())) {
    return backing_.write_row(std::move(*row));
  }
  // The settlement that follows finds no delivery, so it cannot dead-letter the message.
  Unacked::Held held = unacked_.release(letter.token, *link);
  auto notice = std::make_unique<Cancelled>(core_.qid);
  notice->annotations_refused = true;
  core_.links.reply(letter.from, std::move(notice));
  flags_.keep_mark(held.entry.position());
  core_.state.put_back(std::move(held.entry), held.terms, true);
  delivery_ended(held.consumer);
  settled();
}

void Dispatcher::handle(const CommitSettlements& letter) {
  auto reply = reply_to<SettlementsCommitted>(letter);
  reply->epoch = letter.epoch;
  core_.shard.post(core_.address, letter.from, std::move(reply));
}

void Dispatcher::handle(const Reclaim& letter) {
  if (!letter.last) return;
  auto refusal = std::make_unique<Reclaimed>(letter.qid);
  refusal->epoch = letter.epoch;
  core_.links.reply(letter.from, std::move(refusal));
}

void Dispatcher::reclaim(Entry entry, Terms terms, const Claim& claim,
                         const runtime::Address& channel) {
  const std::uint16_t returns = return_count(core_.tables, entry.position(), terms).times;
  if (claim.is_requeue() && (!counts_returns() || returns > claim.delivery_count)) {  // RC4
    return core_.state.put_back(std::move(entry), terms, true);
  }
  // A requeue that preceded this delivery may not have been committed.
  terms.set_returns(std::max(returns, claim.delivery_count));
  if (gate_ != nullptr && (claim.held || claim.is_requeue())) gate_->adopt(entry);  // RC5
  ChannelLink& link = core_.links.find_or_add(channel);
  link.sent_ms = core_.now_ms();
  unacked_.hold_reclaimed(std::move(entry), terms, link);
}

void Dispatcher::take_back(Unacked::Held& held, Return how) {
  held.terms.count_return();
  const Position position = held.entry.position();
  const bool only_failures = core_.rules != nullptr && core_.rules->features.limits_only_failures;
  if (only_failures) how.released = !how.failed;
  const ReturnCount count =
      only_failures ? count_failures(core_.tables, position, held.terms, how.failed)
                    : count_after_requeue(core_.tables, position, held.terms, how.released);
  const std::uint16_t spent = !only_failures ? count.times : how.failed ? count.failures() : 0;
  if (core_.rules != nullptr && spent > core_.rules->delivery_limit) {
    return dead_letters_.die(DeathReason::kDeliveryLimit, std::move(held.entry), held.terms);
  }
  if (held.terms.returns() > kLoopRequeues) core_.make_rules().looping.add(core_.now_ms());
  const bool may_wait = gate_ != nullptr || core_.tables.has_message_rows();
  const std::uint64_t wall_ms = may_wait ? core_.shard.env().clock().wall_ms() : 0;
  const RetryTime retry = may_wait ? retry_time_of(held, how, wall_ms) : RetryTime();
  if (counts_returns() || retry.wall_ms != 0) {
    backing_.write_row(requeue_row(core_.tables, held.entry, count,
                                   core_.services.outboxes.view().feature_level(), retry));
  }
  if (retry.wall_ms != 0) {
    return make_gate().delay(std::move(held.entry), held.terms, retry.wall_ms - wall_ms);
  }
  if (held.terms.returns() > kReturnsInPlace && defers_repeated_returns(core_)) {
    return make_gate().defer(std::move(held.entry), held.terms);
  }
  core_.state.put_back(std::move(held.entry), held.terms, true);
}

void Dispatcher::delivery_ended(Consumer* consumer) {
  if (consumer == nullptr) return;
  consumers_.settled(*consumer);
  if (consumer->cancelled() && consumer->unacked() == 0) {
    consumer->link().consumers.erase(consumer->id());
  }
}

void Dispatcher::settled() {
  // The end of the turn frees unused slots, and reads the bodies of messages that came back.
  if (unacked_.count() == 0 || backing_.released() != nullptr) core_.ask_turn();
  dispatch();
}

// All consumers go before the first message comes back, so that it is not sent to one of them.
bool Dispatcher::forget(std::span<ChannelLink* const> channels, bool may_claim) {
  bool had_consumers = false;
  for (ChannelLink* link : channels) {
    for (auto& [id, consumer] : link->consumers) {
      if (consumer->cancelled()) continue;
      consumers_.remove(*consumer);
      had_consumers = true;
    }
  }
  for (ChannelLink* link : channels) {
    std::size_t due = may_claim && !requeues_.has(*link) ? requeues_due_at_once(core_) : 0;
    for (; due > 0 && !link->held.empty(); --due) {
      Unacked::Held held = unacked_.release_first(*link);
      requeue(held, *link, {.channel_gone = true});
    }
    requeues_.add_channel(core_.links.detach(*link));
  }
  requeue_slice();
  return had_consumers;
}

EntryFifo Dispatcher::take_unacked() {
  EntryFifo entries;
  requeues_.take(unacked_, SIZE_MAX, [&entries](Unacked::Held& held, const auto&, RequeueCause) {
    entries.push(std::move(held.entry));
  });
  for (auto& [address, link] : core_.links) {
    for (auto& [id, consumer] : link.consumers) {
      if (!consumer->cancelled()) consumers_.remove(*consumer);
    }
    for (;;) {
      Unacked::Held held = unacked_.release_first(link);
      if (!held.entry) break;
      entries.push(std::move(held.entry));
    }
  }
  core_.links.clear();
  return entries;
}

}  // namespace ringtail::queue
