// Publishes, and what else is asked of a mirrored queue's master: on their way into the ring, and
// out of it.
#include <algorithm>
#include <utility>

#include "cluster/metadata/views/queue_view.h"
#include "queue/common/persistence.h"
#include "queue/common/requests.h"
#include "queue/mirror/master.h"

namespace ringtail::queue {

using runtime::Address;
using runtime::letter_cast;
using runtime::LetterPtr;

namespace {

// An entry of a turn that has more is followed by another one.
constexpr std::size_t kBatchOctets = 512U << 10;
// Less than this for each idle queue is not worth a ring entry.
constexpr std::uint64_t kAnnouncedBurstBytes = 16 * 1024;

void count_unannounced(const PublishesUnderWay::Batch& applied, std::uint64_t& bytes) {
  for (const MessageRef& message : applied.messages) {
    if (bytes >= kAnnouncedBurstBytes) return;
    bytes += message->footprint();
  }
}

}  // namespace

Producer Master::producer_of(const Address& channel) const {
  const auto record = copy_.services.view.node(channel.node);
  return {channel, record == nullptr ? 0 : record->process};
}

// Nobody has to be asked, and nothing is under way to anybody.
bool Master::is_alone() const {
  return is_only_copy() && under_way_.empty() && settling_.empty() && noting_.empty() &&
         writer_.empty();
}

// --- letters ------------------------------------------------------------------------------------

void Master::handle(LetterPtr letter) {
  if (letter->kind == kPublish) return take_publish(std::move(letter));
  const bool awaits_commit =
      letter->kind == kCommitSettlements ||
      (letter->kind == kInspect && letter_cast<Inspect>(*letter).awaits_acks);
  if (awaits_commit && !is_alone()) {
    // The acknowledgements are committed when the next entry is.
    auto& barrier = under_way_.begin(letter->from, Producer(), 0);
    barrier.since_ms = copy_.now_ms();
    barrier.behind.push_back(std::move(letter));
    announcement_due_ = true;
    return copy_.ask_turn();
  }
  if (auto* ahead = ahead_of(*letter)) return ahead->behind.push_back(std::move(letter));
  act_on(std::move(letter));
}

// MR3. What `letter` has to wait for: who publishes and then asks is told of what he published, and
// what a channel has published last is owed until it is committed.
PublishesUnderWay::Batch* Master::ahead_of(const runtime::Letter& letter) {
  const bool waits = letter.kind == kGet || letter.kind == kPurge || letter.kind == kInspect ||
                     letter.kind == kDelete || letter.kind == kChannelGone;
  if (under_way_.empty() || !waits) return nullptr;
  const Producer producer = letter.kind == kChannelGone
                                ? producer_of(static_cast<const ChannelGone&>(letter))
                                : producer_of(letter.from);
  const Producers::State* known = copy_.producers.find(producer);
  if (known == nullptr || known->applied == known->taken) return nullptr;
  return under_way_.last_of(producer);
}

void Master::act_on(LetterPtr letter) {
  if (letter->kind == kWithdraw && (too_few_ || !lease_.holds())) {
    auto reply = reply_to<Withdrawn>(letter_cast<Withdraw>(*letter));
    reply->answer = Answer::kUnavailable;
    return queue_.links().reply(letter->from, std::move(reply));
  }
  if (letter->kind == kChannelGone && !letter_cast<ChannelGone>(*letter).may_repeat) {
    const Producer producer = producer_of(letter_cast<ChannelGone>(*letter));
    if (copy_.producers.find(producer) != nullptr) {
      copy_.producers.forget(producer);
      if (!is_alone()) writer_.producer_gone(producer);
      copy_.ask_turn();
    }
  }
  if (letter->kind == kConsume && copy_.record->auto_delete && !copy_.had_consumers) {
    copy_.had_consumers = true;
    if (!is_alone()) writer_.consumed();
    copy_.ask_turn();
  }
  if (letter->kind == kInspect) {
    const Qid source = letter_cast<Inspect>(*letter).source;
    const Producers::State* const known = copy_.producers.find(Producer::of_queue(source));
    if (source != Qid{} && known != nullptr) queue_.admission().know_source(source, known->applied);
  }
  process_->receive(std::move(letter));
}

// --- publishing ---------------------------------------------------------------------------------

// MR3. What is missing before it was settled elsewhere, or refused by its channel.
void Master::take_publish(LetterPtr letter) {
  auto& publish = letter_cast<Publish>(*letter);
  if (publish.messages.empty()) return;
  if (publish.source != Qid{} && (too_few_ || !withheld_.empty())) {
    withheld_.push_back(std::move(letter));
    return copy_.ask_turn();
  }
  const Producer producer = producer_of(publish);
  const Producers::State& known = copy_.producers.at(producer);
  if (queue_.admission().hold_back(publish, known.taken, in_flight())) return;
  const std::size_t skip = take_repeats(publish, known);
  if (skip == publish.messages.size()) return copy_.ask_turn();
  // Only take_new() records what is refused, for the channel that sends it again.
  if (!is_alone() || too_few_ || !gate_.is_open() || !deferred_.empty() ||
      queue_.admission().may_refuse()) {
    take_new(publish, producer, skip);
    return copy_.ask_turn();
  }
  publish.messages.erase(publish.messages.begin(),
                         publish.messages.begin() + static_cast<std::ptrdiff_t>(skip));
  publish.first_number += skip;
  copy_.producers.applied(producer, publish.first_number + publish.messages.size() - 1);
  process_->receive(std::move(letter));
}

// A channel hears that its publishes are refused; a dead letter would be lost.
void Master::take_withheld() {
  if (too_few_) return;
  for (const Settling& one : std::exchange(deferred_, {})) settling_.push_back(Settling(one));
  for (LetterPtr& letter : std::exchange(withheld_, {})) take_publish(std::move(letter));
}

// How many of its messages came before. They are settled with what has come since.
std::size_t Master::take_repeats(const Publish& letter, const Producers::State& known) {
  if (letter.first_number > known.taken) return 0;
  const auto repeats = static_cast<std::size_t>(
      std::min<std::uint64_t>(letter.messages.size(), known.taken - letter.first_number + 1));
  ChannelLink& link = queue_.links().find_or_add(letter.from);
  const std::uint64_t up_to = letter.first_number + repeats - 1;
  for (const std::uint64_t number : known.refused) {
    if (number >= letter.first_number && number <= up_to) {
      link.rejected.push_back(number);
    }
  }
  const gm::Number last = copy_.member->log().last().number + (writer_.empty() ? 0 : 1);
  settling_.push_back({last, true, letter.from, up_to, letter.first_number, letter.source != Qid{},
                       copy_.now_ms()});
  return repeats;
}

void Master::take_new(Publish& letter, const Producer& producer, std::size_t skip) {
  ChannelLink& link = queue_.links().find_or_add(letter.from);
  Admission& admission = queue_.admission();
  apply_persistence(*copy_.record, letter.messages);
  Published change;
  change.producer = producer;
  change.first = letter.first_number + skip;
  change.up_to = letter.first_number + letter.messages.size() - 1;
  auto& batch = under_way_.begin(letter.from, producer, change.up_to);
  batch.first = change.first;
  batch.since_ms = copy_.now_ms();
  change.messages.reserve(letter.messages.size() - skip);
  batch.messages.reserve(letter.messages.size() - skip);
  const store::StoreShard* const stores = copy_.services.stores;
  const Admission::Request request{.letter = letter,
                                   .replicated = true,
                                   .fenced = admission.is_fenced(letter),
                                   .below_minimum = too_few_};
  Deduplicator* const keys = admission.deduplicator();
  for (std::size_t at = skip; at < letter.messages.size(); ++at) {
    const Admission::Verdict verdict = admission.judge(request, at, link, in_flight());
    if (verdict == Admission::Verdict::kDuplicate) batch.has_duplicates = true;
    if (verdict == Admission::Verdict::kRefused) change.refused.push_back(letter.first_number + at);
    if (verdict != Admission::Verdict::kAccepted) continue;
    MessageRef& message = letter.messages[at];
    if (keys != nullptr)
      keys->accept(*message, queue_.position_of(*message, under_way_.messages()));
    const Terms terms = queue_.terms_of_new(*message);
    const bool expires = terms.expires() && stores != nullptr;
    writes_expiries_ |= expires;
    change.messages.push_back(
        {message, expires ? stores->wall_of(terms.expires_at_ms()) : kNoExpiration});
    under_way_.add(batch, std::move(message), terms);
  }
  writer_.publish(change);
  if (keys != nullptr) batch.keys = keys->take_rows();
  writes_expiries_ |= !batch.keys.empty();
  for (const SideRow& row : batch.keys) writer_.side_row(row, copy_.services.view.feature_level());
  copy_.producers.took(producer, change.up_to, change.refused);
  if (writer_.size() > kBatchOctets) flush_batch();
}

void Master::append_copies(std::vector<CopiedMessage>& messages) {
  for (auto one = messages.begin(); one != messages.end();) {
    Published change;
    auto& batch = under_way_.begin(runtime::Address(), Producer(), 0);
    batch.since_ms = copy_.now_ms();
    for (std::size_t octets = 0; one != messages.end() && octets < kBatchOctets; ++one) {
      const bool expires = one->terms.expires();
      writes_expiries_ |= expires;
      octets += one->message->footprint();
      change.numbers.push_back(one->number);
      change.messages.push_back(
          {one->message,
           expires ? copy_.services.stores->wall_of(one->terms.expires_at_ms()) : kNoExpiration});
      under_way_.add(batch, std::move(*one), queue_.next_number());
    }
    writer_.publish(change);
    flush_batch();
  }
  copy_.ask_turn();
}

// The gathered changes become an entry of the log.
void Master::flush_batch() {
  if (writer_.empty() && !marks_.due() && !announcement_due_) return;
  announcement_due_ = false;
  unannounced_bytes_ = 0;
  const std::uint64_t next = queue_.next_number() + under_way_.messages_in_log();
  // Who consumes gets what is published here as soon as it is committed.
  if (queue_.has_consumers()) {
    marks_.want(queue_.next_number() + under_way_.messages() + DeliveryMarks::kStep);
  }
  gm::Entry made = writer_.finish(next, marks_.wanted(), queue_.next_number());
  made.arrived_ms = copy_.now_ms();
  if (std::exchange(writes_expiries_, false)) made.origin_clock_ms = copy_.wall_of(made.arrived_ms);
  const gm::Number entry = copy_.member->append(std::move(made)).number;
  under_way_.enter(entry);
  for (std::size_t at = noting_.size(); at-- > 0 && noting_[at].entry == 0;) {
    noting_[at].entry = entry;
  }
  marks_.enter(entry);
}

// --- what is committed --------------------------------------------------------------------------

bool Master::slaves_hold_burst() const {
  return unannounced_bytes_ >= kAnnouncedBurstBytes && copy_.view().members.size() > 1;
}

// MR1
void Master::apply(gm::Number entry) {
  const std::uint64_t before = std::exchange(copy_.mark, marks_.committed(entry, copy_.mark));
  while (under_way_.has_committed(entry)) {
    PublishesUnderWay::Batch one = under_way_.take_first();
    if (one.up_to == 0) {
      if (!one.copies.empty()) queue_.enqueue(one.copies);
      for (LetterPtr& letter : one.behind) act_on(std::move(letter));
      continue;
    }
    const std::uint64_t first = one.messages.empty() && !one.has_duplicates ? 0 : one.first;
    if (one.producer.is_queue()) queue_.admission().begin_source(one.producer.queue(), one.up_to);
    count_unannounced(one, unannounced_bytes_);
    queue_.enqueue(one.messages, one.terms, std::move(one.keys));
    // It may have gone meanwhile.
    if (copy_.producers.find(one.producer) != nullptr) {
      copy_.producers.applied(one.producer, one.up_to);
    }
    // The original of a duplicate is in this entry or an earlier one, and may be persistent.
    const bool kept = (one.persistent || one.has_duplicates) && copy_.record->durable;
    settling_.push_back(
        {entry, kept, one.channel, one.up_to, first, one.producer.is_queue(), one.since_ms});
    for (LetterPtr& letter : one.behind) act_on(std::move(letter));
  }
  for (Noting& one : noting_) {
    if (one.entry == 0 || one.entry > entry) break;
    if (std::exchange(one.applied, true)) continue;
    copy_.outbox.add(one.run);
    queue_.store_run(one.run);
  }
  copy_.applied.await(queue_.take_published());
  if (copy_.mark > before) queue_.resume();
}

// MR2, MR11. Where this is the only copy, its own disk is all that is waited for, and the process
// knows that one.
void Master::settle() {
  if (settling_.empty() || (is_sole_ && !lease_.holds())) return;
  // The only copy must not wait here: MirroredQueue::release() needs it to settle within one call.
  if (!is_only_copy() && queue_.delays_confirms()) return;
  while (!settling_.empty()) {
    const Settling& first = settling_.front();
    if (first.entry > copy_.member->committed()) return;
    if (first.first != 0 && too_few_) {
      refuse_below_minimum(first);
    } else if (first.first != 0 && !gate_.admits(first.kept, queue_.store())) {
      return;
    } else if (is_only_copy()) {
      queue_.settle_when_kept(first.channel, first.up_to, copy_.applied.awaited());
    } else {
      if (first.kept && first.entry > copy_.member->kept()) return;
      queue_.links().settle(first.channel, first.up_to);
    }
    settling_.pop_front();
  }
}

void Master::describe(FlowFacts& facts, std::uint64_t now_ms) const {
  const std::uint64_t since_ms = std::min(settling_.empty() ? now_ms : settling_.front().since_ms,
                                          under_way_.empty() ? now_ms : under_way_.since_ms());
  facts.confirm_wait_ms = std::max(facts.confirm_wait_ms, now_ms - since_ms);
  facts.replicas = copy_.replica_lags();
  if (copy_.member == nullptr) return;
  const gm::Member& member = *copy_.member;
  facts.log = {.last = member.log().last().number,
               .committed = member.committed(),
               .applied = member.applied(),
               .released = std::max<std::uint64_t>(member.log().first_kept(), 1) - 1};
}

// MR18. The messages stay in the queue, but their publisher must not rely on that.
void Master::refuse_below_minimum(const Settling& publishes) {
  if (publishes.dead_letters) return deferred_.push_back(publishes);
  queue_.links().reject(publishes.channel, publishes.first, publishes.up_to);
}

// MR13. Another master goes on with them, and this one's disk is not the only one that knows, where
// there are others.
void Master::let_letters_go() {
  if (noting_.empty() || (is_sole_ && !lease_.holds())) return;
  // MR17. A replica that replaced this master would send them again, under other numbers.
  if (gate_.is_provisional() && !gate_.admits(true, queue_.store())) return;
  while (!noting_.empty() && noting_.front().applied) {
    const Noting& first = noting_.front();
    const bool is_replicated = !is_only_copy();
    // An election compares lengths, and could choose a replica that does not know of them.
    if (is_replicated && copy_.record->durable && first.entry > copy_.member->kept_by_all()) return;
    queue_.release_run(first.run.first, is_replicated);
    noting_.pop_front();
  }
}

}  // namespace ringtail::queue
