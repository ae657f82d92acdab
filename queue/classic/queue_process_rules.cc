// A queue's work by rule: what it refuses, drops and dead-letters, and its own end when nobody uses
// it. A plain queue comes here only for messages that expire.
//
// The rules act on the head, the message that would be delivered next. What is over a limit goes
// before what has expired. A long backlog (a policy made the limit smaller, a million messages
// expire at once) is dropped in portions; until it is done nothing is handed out.
#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "queue/classic/priorities.h"
#include "queue/classic/queue_process.h"

namespace ringtail::queue {

using cluster::metadata::Overflow;
using cluster::metadata::QueueOptions;
using cluster::metadata::QueueRecord;

namespace {

constexpr std::uint64_t kAskAgainMs = 50;
constexpr std::uint64_t kLeftOverMs = 500;

// Of a policy only limits concern a queue that delays, and above these it refuses: what it has let
// in is delivered when it is due.
QueueOptions options_of_delays(const QueueRecord& record, const QueueOptions& asked) {
  QueueOptions options;
  options.max_length = asked.max_length;
  options.max_length_bytes = asked.max_length_bytes;
  options.overflow = Overflow::kRejectPublish;
  options.dead_letter_exchange = std::string(record.delayed_exchange());
  return options;
}

// No policy may drop MQTT state or change where it goes.
QueueOptions options_of_mqtt_state(const QueueRecord& record) {
  QueueOptions options;
  options.expires_ms = record.options.expires_ms;
  if (record.name != cluster::metadata::kRetainedQueue)
    options.dead_letter_exchange = std::string();
  return options;
}

}  // namespace

std::uint64_t QueueProcess::now_ms() const { return shard_.env().clock().monotonic_ms(); }

Rules& QueueProcess::rules() {
  if (rules_ == nullptr) rules_ = std::make_unique<Rules>();
  return *rules_;
}

void QueueProcess::changed(std::shared_ptr<const QueueRecord> record) {
  owner_.check();
  RT_CHECK(record->qid == qid_, "the record of another queue");
  record_ = std::move(record);
  if (going_) return;
  apply_options();
  dispatch();
  if (store_ != nullptr) shard_.flush_batches_at_turn_end(*this);  // a limit may need the head
}

void QueueProcess::apply_options() {
  QueueOptions options = cluster::metadata::merged(record_->options, record_->policy.get());
  // Its copies are the ring's affair: a mirrored queue may be a plain one.
  options.mirrors.reset();
  options.min_in_sync.reset();
  if (record_->delays) options = options_of_delays(*record_, options);
  if (record_->holds_mqtt_state()) options = options_of_mqtt_state(*record_);
  if (rules_ == nullptr && options == QueueOptions()) return;
  rules().set(std::move(options));
  apply_dead_letter_strategy();
  look_at_publishes();
  if (rules_->unused_timer != nullptr) rules_->unused_timer->stop();
  rules_->unused_running = false;
  watch_use();
}

// With drop-head, a limit could not bound the dead letters that wait.
void QueueProcess::apply_dead_letter_strategy() {
  const bool wanted = !record_->internal() && outboxes_.router().is_at_least_once(*record_);
  const bool conflict = wanted && rules_->drops_head;
  if (!std::exchange(rules_->strategy_conflict_logged, conflict) && conflict) {
    runtime::log(
        runtime::LogLevel::kWarning, "queue",
        "queue '{}' in vhost '{}' falls back to the dead letter strategy at-most-once: with "
        "a length limit, at-least-once needs overflow 'reject-publish', not 'drop-head'",
        record_->name, record_->vhost);
  }
  rules_->at_least_once = wanted && !conflict;
  if (outbox_ != nullptr) outbox_->set_at_least_once(rules_->at_least_once);
}

void QueueProcess::look_at_publishes() {
  plain_ = (rules_ == nullptr || !rules_->looks_at_publishes()) && !outbox_is_full() &&
           !record_->delays && !going_;
}

// --- publishing ---------------------------------------------------------------------------------

void QueueProcess::set_admission(std::function<bool(const Message&)> admits) {
  rules().admits = std::move(admits);
  look_at_publishes();
}

void QueueProcess::publish_by_rules(Publish& letter, ChannelLink& link, std::size_t from) {
  Rules& rule = rules();
  // Who publishes much may drop much: a full queue keeps up with what comes.
  rule.drops_left += letter.messages.size() - from;
  drop_by_rules();
  // What another queue has let go comes again if this one's disk does not know it after a crash:
  // no consumer gets it before that.
  const bool may_pass = !keeps_ || letter.source == Qid{};
  for (std::size_t at = from; at < letter.messages.size(); ++at) {
    MessageRef& message = letter.messages[at];
    if ((rule.refuses && would_pass_limit(letter, 1, message->body_size()) &&
         may_refuse(letter, *message)) ||
        (rule.admits && !rule.admits(*message))) {
      refuse(std::move(message), link, letter.first_number + at);
    } else {
      const Terms terms = terms_of(*message);
      enqueue(std::move(message), terms, may_pass);
    }
  }
  if (store_ != nullptr) store_->end_publish();
  dispatch();
}

// An MQTT message that comes from its publisher's session has been acknowledged already.
bool QueueProcess::may_refuse(const Publish& letter, const Message& message) const {
  return letter.source == Qid{} || message.format() != Format::kMqtt ||
         !record_->name.starts_with(cluster::metadata::kMqttSubscriptionPrefix);
}

// A queue's waiting dead letters must not keep themselves out if it is their target.
bool QueueProcess::would_pass_limit(const Publish& letter, std::uint64_t messages,
                                    std::uint64_t bytes) const {
  if (rules_->at_least_once && outbox_ != nullptr && letter.source != qid_) {
    messages += outbox_->messages();
    bytes += outbox_->body_bytes();
  }
  return state_.ready() + messages > rules_->max_length ||
         state_.ready_bytes() + bytes > rules_->max_bytes;
}

void QueueProcess::refuse(MessageRef message, ChannelLink& link, std::uint64_t number) {
  --counts_[MessageEvent::kPublish];
  link.rejected.push_back(number);
  if (rules_->refuses) rules_->rejected.add(now_ms());
  if (rules_->options.overflow == Overflow::kRejectPublishDlx) {
    die_outside(DeathReason::kMaxLength, *message);
  }
}

void QueueProcess::enqueue(MessageRef message, Terms terms, bool may_pass) {
  const std::uint8_t priority = priority_level(record_->options, *message);
  if (may_pass && state_.ready() == 0 && !outbox_is_full() && !going_) {
    Consumer* const consumer = consumers_.next();
    if (consumer != nullptr && (ring_ == nullptr || ring_->may_deliver(state_.next_number()))) {
      const bool kept = is_kept(*message) && !consumer->no_ack();
      if (kept) keep(*message, priority, terms, true);
      deliver(*consumer, state_.pass(std::move(message), priority), terms, kept);
      return;
    }
  }
  if (is_kept(*message)) keep(*message, priority, terms, false);
  state_.push(std::move(message), terms, priority);
  if (rules_ == nullptr) return;
  const bool dropped = over_limit();
  if (dropped) drop_over_limit();
  // The head is another one: before the next message comes, since it may take up a limit's room.
  if ((dropped || state_.ready() == 1) && state_.ready_expiring() != 0) expire_head();
}

Terms QueueProcess::terms_of(const Message& message) const {
  if (record_->delays) return Terms::expiring_at(due_ms(message));
  const std::uint64_t ttl = std::min(rules_->ttl_ms, message.traits().expiration_ms);
  if (ttl == kNoExpiration) return {};
  const std::uint64_t now = now_ms();
  return Terms::expiring_at(now + std::min(ttl, ~now));
}

// --- dropping -----------------------------------------------------------------------------------

bool QueueProcess::over_limit() const {
  return rules_->drops_head &&
         (state_.ready() > rules_->max_length || state_.ready_bytes() > rules_->max_bytes);
}

bool QueueProcess::drop_by_rules() {
  if (rules_ == nullptr) return true;
  if (outbox_is_full()) return false;  // outbox_moved() goes on
  return drop_over_limit() && (state_.ready_expiring() == 0 || expire_head());
}

bool QueueProcess::drop_over_limit() {
  while (over_limit()) {
    if (outbox_is_busy()) return true;     // it may be handed out as well
    if (!state_.can_take()) return false;  // when it is here again
    if (!drop_head(DeathReason::kMaxLength)) return false;
  }
  return true;
}

bool QueueProcess::expire_head() {
  const std::uint64_t now = now_ms();
  while (state_.can_take()) {
    const Terms terms = state_.front_terms();
    if (!terms.expired(now)) {
      if (terms.expires()) watch_head(terms.expires_at_ms(), now);
      return true;
    }
    // A client may have bound a queue meanwhile.
    if (record_->delays && !outboxes_.knows_all_bindings()) {
      watch_head(now + kAskAgainMs, now);
      return true;
    }
    if (!drop_head(DeathReason::kExpired)) return false;
  }
  return true;
}

bool QueueProcess::drop_head(DeathReason reason) {
  if (outbox_is_busy()) return false;       // outbox_moved() goes on
  shard_.flush_batches_at_turn_end(*this);  // for the next round's portion
  if (rules_->drops_left == 0) {
    rules_->unfinished = true;
    return false;
  }
  --rules_->drops_left;
  if (reason == DeathReason::kMaxLength) rules_->dropped.add(now_ms());
  Terms terms;
  Entry entry = take_first(terms);
  die(reason, std::move(entry), terms);
  return true;
}

void QueueProcess::continue_dropping() {
  Rules& rule = *rules_;
  rule.drops_left = kDropsPerRound;
  if (!rule.unfinished) return;
  rule.unfinished = false;
  dispatch();
  serve_gets();
}

void QueueProcess::watch_head(std::uint64_t time_ms, std::uint64_t now) {
  Rules& rule = *rules_;
  // Rather once too early than once more for every message.
  if (rule.head_due_ms <= time_ms) return;
  if (rule.head_timer == nullptr) {
    rule.head_timer = shard_.env().timers().make([this] {
      rules_->head_due_ms = Rules::kNone;
      dispatch();
    });
  }
  rule.head_due_ms = time_ms;
  rule.head_timer->start(time_ms - now);
}

bool QueueProcess::may_return(Terms& terms) const {
  terms.count_return();
  return rules_ == nullptr || terms.returns() <= rules_->delivery_limit;
}

FlowFacts QueueProcess::flow_facts() const {
  const std::uint64_t now = now_ms();
  FlowFacts facts;
  if (state_.ready() + unacked_.count() > 0) facts.stalled_ms = now - progress_ms_;
  std::uint64_t unsettled_since = ring_ == nullptr ? now : ring_->unsettled_since_ms(now);
  if (backing_ != nullptr) {
    unsettled_since = std::min(unsettled_since, backing_->confirms.since_ms(now));
  }
  facts.confirm_wait_ms = now - unsettled_since;
  facts.expiring = state_.ready_expiring() != 0;
  facts.had_consumer = consumers_.had_any();
  facts.damaged = !damage().ok();
  facts.stopped = is_stopped();
  if (outbox_ != nullptr) facts.blocked_targets = outbox_->blocked_targets(now);
  if (rules_ == nullptr) return facts;
  facts.full = rules_->refuses && would_pass_limit(Publish(qid_), 1, 1);
  facts.expiring = facts.expiring || rules_->ttl_ms != Rules::kNone;
  facts.rejected = rules_->rejected.summary(now);
  facts.dropped = rules_->dropped.summary(now);
  facts.unrouted = rules_->unrouted.summary(now);
  return facts;
}

// --- the unused queue ---------------------------------------------------------------------------

void QueueProcess::watch_use() {
  if (rules_ == nullptr || rules_->unused_ms == Rules::kNone || going_) return;
  Rules& rule = *rules_;
  rule.last_used_ms = now_ms();
  if (rule.unused_running || consumers_.count() > 0) return;
  if (rule.unused_timer == nullptr) {
    rule.unused_timer = shard_.env().timers().make([this] { look_at_use(); });
  }
  rule.unused_running = true;
  rule.unused_timer->start(rule.unused_ms);
}

void QueueProcess::look_at_use() {
  Rules& rule = *rules_;
  rule.unused_running = false;
  if (going_ || consumers_.count() > 0) return;  // the last one's end is the next use
  const std::uint64_t unused = now_ms() - rule.last_used_ms;
  if (unused >= rule.unused_ms && !publish_left_over()) {
    remove_self(cluster::metadata::DeletionCause::kExpired);
    return;
  }
  rule.unused_running = true;
  rule.unused_timer->start(unused < rule.unused_ms ? rule.unused_ms - unused : kLeftOverMs);
}

// An MQTT session that expires may have accepted messages that it has not published.
bool QueueProcess::publish_left_over() {
  if (!record_->holds_mqtt_state() || is_unreadable()) return false;
  const bool any = state_.ready() > 0 || (outbox_ != nullptr && !outbox_->empty());
  while (!held_ && state_.can_take() && drop_head(DeathReason::kExpired)) {
  }
  return any;
}

}  // namespace ringtail::queue
