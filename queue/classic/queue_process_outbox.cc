// A queue and its dead letters, on both sides: those that leave it go through its outbox
// (outbox.h), those that come to it are known by their numbers.
#include <algorithm>
#include <utility>

#include "queue/classic/queue_process.h"

namespace ringtail::queue {

using store::JournalPosition;

// --- leaving ------------------------------------------------------------------------------------

bool QueueProcess::has_targets(DeathReason reason, const Message& message, bool waits) {
  const bool has_exchange = rules_ != nullptr && rules_->options.dead_letter_exchange.has_value();
  if (!record_->internal()) {  // where messages do not die, but leave in their time
    DeathCounts& deaths = outboxes_.deaths(*record_);
    ++(has_exchange ? deaths.dead_lettered : deaths.dropped)[static_cast<std::size_t>(reason)];
  }
  if (!has_exchange) return false;
  const bool routed = route(reason, message, waits);
  if (!routed && !waits) rules_->unrouted.add(now_ms());
  return routed;
}

bool QueueProcess::route(DeathReason reason, const Message& message, bool waits) {
  DeadLetter& letter = outboxes_.letter();
  letter.waits = waits;
  letter.message = {};
  letter.targets.clear();
  outboxes_.router().route(record_, rules_->options, reason, message, letter);
  return !letter.targets.empty();
}

void QueueProcess::die(DeathReason reason, Entry entry, Terms terms) {
  const bool waits = released_ != nullptr && rules_ != nullptr &&
                     rules_->options.dead_letter_exchange.has_value() &&
                     (entry.message()->body_released() || !released_->dying().empty());
  if (!waits) return dead_letter(reason, std::move(entry), terms);
  released_->add_dying({std::move(entry), terms, reason});
  shard_.flush_batches_at_turn_end(*this);
}

void QueueProcess::dead_letter(DeathReason reason, Entry entry, Terms terms) {
  const bool waits = is_at_least_once() && rules_->options.dead_letter_exchange.has_value();
  if (!has_targets(reason, *annotated(entry.message(), entry.position()), waits) && !waits) {
    return gone(entry, terms);
  }
  const bool noted = ring_ != nullptr || is_kept(*entry.message());
  outbox().add(std::move(entry), terms, reason, outboxes_.letter(), noted);
  look_at_publishes();
}

// One that the queue refuses: whoever published it hears that, so that it may be lost.
void QueueProcess::die_outside(DeathReason reason, const Message& message) {
  if (outbox_is_busy() || !has_targets(reason, message, false)) return;
  if (!outbox().has_room_for(outboxes_.letter())) return;
  outbox().add(Entry(), Terms(), reason, outboxes_.letter(), false);
  look_at_publishes();
}

Outbox& QueueProcess::outbox() {
  OutboxOwner& owner = *this;
  if (outbox_ == nullptr) {
    outbox_ = std::make_unique<Outbox>(outboxes_, *record_, owner);
    outbox_->set_at_least_once(is_at_least_once());
  }
  return *outbox_;
}

bool QueueProcess::note_outbox(const OutboxRun& run) {
  if (ring_ != nullptr && ring_->note_outbox(run)) return true;
  if (!keeps_) return false;
  const JournalPosition position = make_store().outbox(run);
  if (!store_->failure().ok()) return false;  // it forgets nothing, either
  backing_->outbox_runs.emplace_back(position, run.first);
  return true;
}

// `all`: nothing more ever will be.
void QueueProcess::outbox_kept(bool all) {
  if (backing_ == nullptr || backing_->outbox_runs.empty()) return;
  auto& runs = backing_->outbox_runs;
  while (!runs.empty() && (all || runs.front().first <= store_->kept())) {
    outbox_->kept(runs.front().second);
    runs.pop_front();
  }
  if (!runs.empty()) store_->await();
}

void QueueProcess::outbox_is_safe(std::uint64_t first) {
  if (outbox_ != nullptr) outbox_->kept(first);
}

void QueueProcess::outbox_is_noted(std::uint64_t first) {
  if (store_ == nullptr || !store_->failure().ok()) return outbox_is_safe(first);
  backing_->outbox_runs.emplace_back(store_->appended(), first);
  store_->await();
}

void QueueProcess::store_outbox(const OutboxRun& run) {
  if (!keeps_) return;
  make_store().outbox(run);
  store_->published_again();
}

void QueueProcess::left_outbox(const store::CountedMessage& message) {
  if (!record_->internal()) ++outboxes_.deaths(*record_).arrived;
  forwarded_up_to_ = std::max(forwarded_up_to_, store::number_of(message.position));
  resumed_letters_.erase(message.position);
  annotations_.erase(message.position);
  if (ring_ != nullptr) ring_->removed(message);
  if (store_ == nullptr) return;
  store_->removed(message.position, message.facts);
  shard_.flush_batches_at_turn_end(*this);
}

std::optional<std::uint64_t> QueueProcess::write_for_outbox(std::uint64_t wanted) {
  if (stores_ == nullptr || going_ || !make_store().failure().ok()) return std::nullopt;
  if (store_->written() < wanted) store_->write_some();
  return store_->written();
}

void QueueProcess::read_for_outbox(std::vector<Position> positions) {
  if (store_ == nullptr) return;
  if (outbox_reader_ == nullptr) outbox_reader_ = std::make_unique<store::ScatteredReader>(*store_);
  outbox_reader_->read(std::move(positions), [this](std::vector<store::StoredMessage>& messages) {
    outbox_->page_in(messages);
  });
}

MessageRef QueueProcess::letter_of(const MessageRef& dead, Position position, DeathReason reason) {
  return outboxes_.router().make_again(*record_, rules().options, reason,
                                       *annotated(dead, position));
}

const DeadLetter* QueueProcess::route_again(const Entry& dead, DeathReason reason) {
  const bool routed = rules().options.dead_letter_exchange.has_value() &&
                      route(reason, *annotated(dead.message(), dead.position()), true);
  return routed ? &outboxes_.letter() : nullptr;
}

void QueueProcess::outbox_moved() {
  look_at_publishes();
  dispatch();
  serve_gets();
}

bool QueueProcess::is_stopped() const {
  if (outbox_ == nullptr || !outbox_->is_stuck()) return false;
  return outbox_->is_full() || (state_.can_take() && state_.front_terms().expired(now_ms()));
}

// --- a restart ----------------------------------------------------------------------------------

void QueueProcess::visit_outbox(const std::function<void(const OutboxRun&)>& visit) const {
  if (outbox_ != nullptr) outbox_->visit_runs(visit);
}

bool QueueProcess::resume_outbox(MessageRef& message, Position position, Terms terms) {
  if (outbox_ == nullptr || !outbox_->awaits(position)) return false;
  resumed_letters_.insert(position);
  if (outbox_->is_busy() && store::number_of(position) <= written()) {
    outbox_->resume_paged({position, store::facts_of(*message, terms)}, terms);
  } else {
    outbox_->resume(Entry(message, position, true), terms);
  }
  return true;
}

// Where nothing is left on the disk alone, what it still waits for is nowhere.
void QueueProcess::look_at_outbox() {
  if (outbox_ == nullptr) return;
  for (std::size_t at = 0; at < state_.lanes(); ++at) {
    const auto lane = static_cast<std::uint8_t>(at);
    if (state_.paged(lane) == 0) {
      outbox_->resume_without(store::position_at(lane, store::kNumberMask));
    }
  }
  if (!held_ && !outbox_->awaits()) receive_early();
}

// --- coming -------------------------------------------------------------------------------------

std::uint64_t QueueProcess::mark_of(Qid source) const {
  const auto known = sources_.find(source);
  return known == sources_.end() ? 0 : known->second;
}

// After damage the mark may cover letters that were never stored, so repeats are held back too.
bool QueueProcess::hold_back(Publish& letter, std::uint64_t mark, std::uint64_t held,
                             std::uint64_t held_bytes) {
  if (!letter.waits) return false;
  const bool open = mark >= letter.after && !going_ && (!keeps_ || damage().ok());
  std::size_t taken = 0;
  for (; open && taken < letter.messages.size(); ++taken) {
    if (letter.first_number + taken <= mark) continue;
    const Message& message = *letter.messages[taken];
    if (would_refuse(letter, message, held, held_bytes)) break;
    ++held;
    held_bytes += message.body_size();
  }
  if (taken == letter.messages.size()) return false;
  auto answer = std::make_unique<Settled>(qid_);
  answer->held_from = letter.first_number + taken;
  links_.reply(letter.from, std::move(answer));
  letter.messages.resize(taken);
  return taken == 0;
}

bool QueueProcess::drop_repeats(Publish& letter) {
  const std::uint64_t up_to = letter.first_number + letter.messages.size() - 1;
  const auto known = sources_.find(letter.source);
  // Of a mirrored queue its members know better.
  if (ring_ == nullptr && known != sources_.end() && letter.first_number <= known->second) {
    const std::uint64_t repeats = std::min(up_to, known->second) - letter.first_number + 1;
    letter.messages.erase(letter.messages.begin(),
                          letter.messages.begin() + static_cast<std::ptrdiff_t>(repeats));
    letter.first_number += repeats;
    if (store_ != nullptr) store_->published_again();
    if (letter.messages.empty()) return true;
  }
  begin_source(letter.source, up_to);
  return false;
}

void QueueProcess::begin_source(Qid source, std::uint64_t up_to) {
  know_source(source, up_to);
  if (keeps_) make_store().begin_source(source, up_to);
}

void QueueProcess::know_source(Qid source, std::uint64_t up_to) {
  std::uint64_t& known = sources_[source];
  known = std::max(known, up_to);
  if (sources_.size() > sources_max_) forget_gone_sources();
}

// Who is gone says so, unless this node could not be reached then.
void QueueProcess::forget_gone_sources() {
  std::set<Qid> gone;
  for (const auto& [source, up_to] : sources_) gone.insert(source);
  outboxes_.view().for_each_queue([&gone](const auto& queue) { gone.erase(queue->qid); });
  for (const Qid source : gone) forget_source(source);
  sources_max_ = std::max(sources_max_, 2 * sources_.size());
}

void QueueProcess::forget_source(Qid source) {
  sources_.erase(source);
  if (store_ != nullptr) store_->forget_source(source);
}

}  // namespace ringtail::queue
