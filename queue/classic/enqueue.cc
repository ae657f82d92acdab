#include "queue/classic/enqueue.h"

#include <algorithm>
#include <utility>

#include "queue/common/persistence.h"
#include "queue/store/backup_page.h"

namespace ringtail::queue {

namespace {

bool is_plain(const QueueParts& queue) {
  const QueueCore& core = queue.core;
  return (core.rules == nullptr || !core.rules->looks_at_publishes()) &&
         !queue.admission.has_filter() && !queue.dead_letters.is_full() && !core.going &&
         !core.state.by_time() && queue.dispatcher.gate() == nullptr;
}

// Enqueues up to the first message that expires, and returns how many those were.
template <bool kKeeps>
std::size_t enqueue_plain(QueueParts& queue, std::vector<MessageRef>& messages) {
  QueueState& state = queue.core.state;
  auto message = messages.begin();
  const auto has_next = [&] {
    return message != messages.end() && (*message)->traits().expiration_ms == kNoExpiration;
  };
  const auto is_kept = [&] { return kKeeps && (*message)->traits().persistent; };
  if (state.ready() == 0 && !queue.dispatcher.is_requeueing()) {
    // Nothing is overtaken, so what a consumer can take now need not be queued first.
    for (; has_next(); ++message) {
      Consumer* const consumer = queue.dispatcher.consumers().next();
      if (consumer == nullptr) break;
      const bool kept = is_kept() && !consumer->no_ack();
      if (kept) queue.backing.keep(*message, 0, Terms(), true);
      queue.dispatcher.deliver(*consumer, state.pass(std::move(*message)), Terms(), kept);
    }
  }
  for (; has_next(); ++message) {
    if (is_kept()) queue.backing.keep(*message, 0, Terms(), false);
    state.push(std::move(*message));
  }
  return static_cast<std::size_t>(message - messages.begin());
}

// The disk and the mirrors must know its number, or they would drop the keys that it has brought.
void consume_key_carrier(QueueParts& queue, MessageRef carrier, Terms terms) {
  if (queue.core.is_kept(*carrier)) queue.backing.keep(carrier, 0, terms, false);
  queue.backing.removed(queue.core.state.pass(std::move(carrier), 0), terms);
}

// `may_pass`: a consumer may get the message before the disk has it.
void enqueue(QueueParts& queue, MessageRef message, Terms terms, bool may_pass) {
  QueueCore& core = queue.core;
  if (store::is_key_carrier(*message)) [[unlikely]]
    return consume_key_carrier(queue, std::move(message), terms);
  const std::uint8_t priority = priority_level(core.record->options, *message);
  if (may_pass && core.state.ready() == 0 && !queue.dead_letters.is_full() && !core.going) {
    Consumer* const consumer = queue.dispatcher.consumers().next();
    if (consumer != nullptr &&
        (core.ring == nullptr || core.ring->may_deliver(core.state.next_number())) &&
        queue.dispatcher.lets_pass(*message)) {
      // A restart drops the key of a message whose number the disk does not know.
      const bool kept = queue.admission.deduplicator() != nullptr ||
                        (core.is_kept(*message) && !consumer->no_ack());
      if (kept && core.is_kept(*message)) queue.backing.keep(message, priority, terms, true);
      return queue.dispatcher.deliver(*consumer, core.state.pass(std::move(message), priority),
                                      terms, kept);
    }
  }
  if (core.is_kept(*message)) queue.backing.keep(message, priority, terms, false);
  core.state.push(std::move(message), terms, priority);
  if (core.rules == nullptr) return;
  const bool dropped = queue.dropper.is_over_limit();
  if (dropped) queue.dropper.drop_over_limit();
  // A new head that has expired must go before the next message needs its room.
  if (dropped || core.state.ready() == 1) queue.dropper.drop_expired();
}

void begin_batch(QueueParts& queue, std::size_t messages) {
  if (queue.core.rules == nullptr) return;
  queue.dropper.allow(messages);
  queue.dropper.drop_due();
}

void end_batch(QueueParts& queue) {
  // A mark of deliveries is a journal record of its own.
  if (queue.backing.store() != nullptr) queue.backing.store()->end_publish();
  queue.dispatcher.dispatch();
}

void enqueue_each(QueueParts& queue, Publish& letter, ChannelLink& link, std::size_t from) {
  QueueCore& core = queue.core;
  core.make_rules();
  begin_batch(queue, letter.messages.size() - from);
  // Another queue sends its dead letter again if this one's disk lacks it after a crash, so no
  // consumer may get it before it is written.
  const bool may_pass = !core.keeps || letter.source == Qid{};
  Deduplicator* const keys = queue.admission.deduplicator();
  const store::Journal::Atomic atomic(keys == nullptr ? nullptr : core.journal());
  for (std::size_t at = from; at < letter.messages.size(); ++at) {
    MessageRef& message = letter.messages[at];
    const Admission::Verdict verdict = queue.admission.judge({letter}, at, link, {});
    if (verdict == Admission::Verdict::kDuplicate && queue.backing.store() != nullptr) {
      queue.backing.store()->published_again();
    }
    if (verdict != Admission::Verdict::kAccepted) {
      --core.counts[MessageEvent::kPublish];
      continue;
    }
    if (keys != nullptr) {
      keys->accept(*message, core.next_position(*message));
      if (keys->has_message_rows()) keys->store(keys->take_rows());
    }
    const Terms terms = terms_of_new(core, *message);
    enqueue(queue, std::move(message), terms, may_pass);
  }
  if (keys != nullptr) keys->store(keys->take_rows());
  end_batch(queue);
}

}  // namespace

void publish(QueueParts& queue, Publish& letter) {
  QueueCore& core = queue.core;
  Admission& admission = queue.admission;
  if ((letter.waits || core.is_frozen()) && core.ring == nullptr &&
      admission.hold_back(letter, admission.mark_of(letter.source), {})) {
    return;
  }
  apply_persistence(*core.record, letter.messages);
  ChannelLink& link = core.links.find_or_add(letter.from);
  const std::uint64_t from = letter.first_number;
  const std::uint64_t up_to = from + letter.messages.size() - 1;
  if (admission.screen(letter, link)) {
    core.counts[MessageEvent::kPublish] += letter.messages.size();
    std::size_t done = 0;
    if (is_plain(queue)) {
      if (!core.keeps) {
        done = enqueue_plain<false>(queue, letter.messages);
      } else if (letter.source == Qid{}) {
        done = enqueue_plain<true>(queue, letter.messages);
      }
    }
    if (done < letter.messages.size()) [[unlikely]]
      enqueue_each(queue, letter, link, done);
  }
  queue.backing.settle_publishes(link, from, up_to);
}

void publish_committed(QueueParts& queue, std::vector<MessageRef>& messages,
                       std::span<const Terms> terms, std::vector<SideRow> keys) {
  queue.meter.sample();
  const store::Journal::Atomic atomic(keys.empty() ? nullptr : queue.core.journal());
  // First, because a message may leave at once, and takes its rows along.
  if (!keys.empty()) queue.admission.deduplicator()->store(std::move(keys));
  queue.core.counts[MessageEvent::kPublish] += messages.size();
  if (!terms.empty()) queue.core.make_rules();
  begin_batch(queue, messages.size());
  for (std::size_t at = 0; at < messages.size(); ++at) {
    enqueue(queue, std::move(messages[at]), terms.empty() ? Terms() : terms[at], true);
  }
  end_batch(queue);
  queue.core.ask_turn();
}

void add_copies(QueueParts& queue, std::vector<CopiedMessage>& messages) {
  if (queue.core.ring == nullptr) return enqueue_copies(queue, messages);
  queue.core.ring->append_copies(messages);
}

void enqueue_copies(QueueParts& queue, std::vector<CopiedMessage>& messages) {
  QueueCore& core = queue.core;
  queue.meter.sample();
  core.make_rules();
  for (CopiedMessage& one : messages) {
    core.state.restore_next(one.number);
    if (!store::is_key_carrier(*one.message)) ++core.counts[MessageEvent::kPublish];
    enqueue(queue, std::move(one.message), one.terms, false);
  }
  end_batch(queue);
  core.ask_turn();
}

Terms terms_of_new(QueueCore& core, const Message& message) {
  const std::uint64_t own_ms = message.traits().expiration_ms;
  if (core.rules == nullptr && own_ms == kNoExpiration) return {};
  const std::uint64_t ttl_ms = std::min(core.make_rules().ttl_ms, own_ms);
  if (core.record->delays) {
    // Rather a part of a millisecond late than early: now_ms() may be one turn old.
    const std::uint64_t next_ms = core.shard.env().clock().monotonic_ns() / 1'000'000 + 1;
    return Terms::expiring_at(next_ms + (own_ms == kNoExpiration ? 0 : own_ms));
  }
  if (ttl_ms == kNoExpiration) return {};
  const std::uint64_t now = core.now_ms();
  return Terms::expiring_at(now + std::min(ttl_ms, ~now));
}

}  // namespace ringtail::queue
