#include "queue/mirror/joining.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/classic/features/row_times.h"
#include "queue/mirror/withdrawal_gate.h"

namespace ringtail::queue {

namespace {

// A copy that waits asks only so often while nothing leaves the queue.
constexpr std::uint64_t kAskIdleMs = 30'000;
// A catch-up below these sizes takes too little memory to be worth a slot.
constexpr std::uint64_t kSmallSyncMessages = 256;
constexpr std::uint64_t kSmallSyncBytes = std::uint64_t{16} * 1024;

Terms terms_of(std::uint64_t expires_at_ms, const store::StoreShard* stores) {
  if (expires_at_ms == kNoExpiration || stores == nullptr) return {};
  return Terms::expiring_at(stores->monotonic_of(expires_at_ms));
}

// From this number on the replica's messages may not be of the master's history; 0: all are.
std::uint64_t shared_with_master(const cluster::metadata::FormerReplica& replica) {
  if (replica.common_below <= 1) return replica.comparison.shared_below();
  return replica.comparison.shared_below() == 0
             ? replica.common_below
             : std::min(replica.comparison.shared_below(), replica.common_below);
}

// Whether the master has sent the very same.
bool is_among(const std::vector<Older::Message>& messages, const KeptMessage& one) {
  const auto at = std::lower_bound(messages.begin(), messages.end(), store::number_of(one.position),
                                   [](const Older::Message& each, std::uint64_t number) {
                                     return store::number_of(each.position) < number;
                                   });
  return at != messages.end() && at->position == one.position &&
         digest_of(*at->message) == digest_of(*one.message);
}

}  // namespace

void Joining::resume(Contents& contents) {
  const auto verified = resumption_ == nullptr ? Resumption::Verdict() : resumption_->verified();
  stop_resuming();
  resumption_ = std::make_unique<Resumption>(copy_, contents, verified);
  begin_behind_gap();
  at_.above = resumption_->length() - 1;
}

void Joining::stop_resuming() {
  if (resumption_ == nullptr) return;
  resumption_->roll_back();
  resumption_.reset();
  slot_.reset();
}

void Joining::end_resumption() {
  resumption_.reset();
  copy_.resumed.reset();
}

// MR20. True: it has dropped what has left the queue, and may fetch what is newer.
bool Joining::catch_up_in_place(Contents& contents) {
  if (resumption_->is_done()) return true;
  if (resumption_->holds_entries()) {
    slot_.reset();
  } else if (!acquire_slot(contents)) {
    return false;
  }
  resumption_->advance();
  at_.kept_messages = resumption_->kept_messages();
  return resumption_->is_done();
}

void Joining::epoch_began() {
  if (resumption_ != nullptr) resumption_->epoch_began();
  if (at_.step == Step::kAsked) at_.step = Step::kToAsk;
  request_.cancel();
  at_.answer.reset();
}

std::uint64_t Joining::tick_ms() const {
  if (!is_incomplete()) return 0;
  const bool awaits_slot = slot_ && !request_.is_pending() && slot_->is_waiting();
  return at_.waits || awaits_slot ? kMirrorAskAgainMs : kMirrorTickMs;
}

// MR21
void Joining::tick() {
  if (resumption_ != nullptr) resumption_->tick();
  if (!is_incomplete()) return;
  request_.tick();
  if (slot_ && request_.may_be_in_transit()) slot_->renew();
  if (!at_.waits) return;
  copy_.note_sync_progress();
  if (at_.step != Step::kAsked || request_.is_pending()) return;
  const std::uint64_t pause_ms = at_.moved ? kMirrorAskAgainMs : kAskIdleMs;
  if (copy_.now_ms() >= at_.asked_ms + pause_ms) at_.step = Step::kToAsk;
}

// Nobody has asked yet that it be brought what is older (ha-sync-mode: manual), and there is some.
bool Joining::is_to_wait() const {
  const auto& members = copy_.view().members;
  const auto own = std::find_if(members.begin(), members.end(),
                                [this](const auto& one) { return one.node == copy_.self.node; });
  return own != members.end() && own->waits && !at_.alone && at_.step < Step::kFetched;
}

// MR7
void Joining::go_on(Contents& contents) {
  if (!is_incomplete() || (resumption_ != nullptr && !catch_up_in_place(contents))) return;
  // Deduplication keys reach the disk with the messages of the last portion.
  store::StoreShard* const stores = copy_.services.stores;
  const store::Journal::Atomic atomic(stores == nullptr ? nullptr : &stores->journal());
  // What had happened to the queue when the master answered has happened here, too: what has left
  // it is known, and what leaves from here on is here.
  if (at_.answer != nullptr && copy_.applied.last() >= at_.answer->entry) {
    take_older(*std::exchange(at_.answer, nullptr), contents);
  }
  // A portion that is on its way is taken before it waits.
  if (is_to_wait() != at_.waits && (at_.waits || at_.step != Step::kAsked)) {
    at_.waits = !at_.waits;
    request_.cancel();
    if (at_.step == Step::kAsked) at_.step = Step::kToAsk;
  }
  if (at_.waits) {
    slot_.reset();
  } else if (at_.step == Step::kToAsk && !acquire_slot(contents)) {
    return;
  }
  if (!at_.waits && copy_.former != nullptr && !copy_.former->go_on()) return;
  if (at_.step == Step::kAsked) return;
  if (at_.step == Step::kToAsk) return ask(contents);
  if (at_.step == Step::kFetched) {
    // Its files would send such a message on again, under a number that its target discards.
    if (resumption_ != nullptr && !copy_.outbox.covers(copy_.resumed->outbox)) {
      return resumption_->fail("it has dead letters that the master does not know");
    }
    if (copy_.former != nullptr) return copy_.set_rest_aside();
    if (resumption_ != nullptr && at_.sent_octets <= kSmallSyncBytes) slot_.reset();
    if (!store_all(contents)) return copy_.ask_turn();
    at_.step = Step::kStored;
  }
  if (contents.disk().kept() < at_.position) return contents.disk().await();
  slot_.reset();
  // Admission drops the record of the former replica, so its fate is settled first.
  const auto* before = copy_.view().former_on(copy_.self.node);
  if (before != nullptr && before->comparison.pending()) return;
  if (before != nullptr && copy_.is_superseded(before->joined)) copy_.release_retained();
  if (copy_.services.stores != nullptr && copy_.services.stores->quarantines()) return;
  runtime::log(copy_.services.log.count(LoggedEvent::kSynchronised), "mirror",
               "the mirror of queue '{}' in vhost '{}' is synchronised: {} "
               "messages; {} were local, {} were transferred ({} bytes)",
               copy_.record->name, copy_.record->vhost, contents.size(), at_.kept_messages,
               at_.sent_messages, at_.sent_octets);
  copy_.member->completed();
  copy_.ask_turn();
}

// A returning mirror with few messages compares them and its rows without a slot. It needs one to
// fetch those that it has missed, whose sizes it does not know.
bool Joining::needs_slot(Contents& contents) const {
  if (resumption_ == nullptr || resumption_->verified().next == 0) return true;
  const std::uint64_t next = std::max(resumption_->verified().next, contents.next());
  const std::uint64_t missed = next - std::min(next, resumption_->length());
  if (contents.size() + missed > kSmallSyncMessages) return true;
  if (contents.tables().bytes() + at_.sent_octets > kSmallSyncBytes) return true;
  const bool fetches =
      resumption_->is_done() &&
      (at_.rows.is_done() || copy_.services.view.feature_level() < runtime::kDeliverySafetyLevel);
  return fetches && missed > 0;
}

// A mirror that waits for a slot reads nothing, and drops new messages that it has no room for.
bool Joining::acquire_slot(Contents& contents) {
  if (!copy_.member->matched()) return false;
  if (copy_.services.stores == nullptr || (!slot_ && !needs_slot(contents))) return true;
  if (!slot_) slot_.emplace(copy_.services.stores->sync_slots(), [this] { copy_.ask_turn(); });
  if (slot_->acquire()) return true;
  copy_.note_sync_progress();
  if (!contents.has_room()) contents.forget_new();
  return false;
}

// False: the rest another time.
bool Joining::store_all(Contents& contents) {
  const bool more = contents.store_some();
  at_.position = std::max(at_.position, contents.disk().take_published());
  if (more) return false;
  end_resumption();
  contents.disk().note_delivered(copy_.mark);
  store_letters(contents);
  contents.store_rows();
  await_removals(contents.store());
  at_.position = std::max(at_.position, contents.disk().take_published());
  return true;
}

// Its disk has the messages: which are on their way to other queues, and which came from others.
void Joining::store_letters(Contents& contents) const {
  for (const OutboxRun& run : copy_.outbox.runs()) contents.disk().outbox(run);
  for (const auto& [producer, state] : copy_.producers.all()) {
    if (producer.is_queue()) contents.disk().know_source(producer.queue(), state.applied);
  }
}

bool Joining::make_do(Contents& contents) {
  // Also in a complete mirror, if it was demoted while its node was starting.
  if (contents.next() == 0) contents.set_next(at_.above + 1);
  if (copy_.member->complete()) return true;
  end_resumption();
  if (at_.step < Step::kFetched && contents.new_from() != 0) {
    contents.tables().messages_removed(contents.stored_up_to() + 1, contents.new_from() - 1);
  }
  // It may know the keys of messages that it lacks. Their publishers must be able to resend them.
  if (at_.step < Step::kFetched && contents.tables().first_window_number() != 0) {
    contents.apply_row(
        {.table = SideTable::kWindowKeys, .revision = contents.next(), .persistent = true}, true);
  }
  const bool all = store_all(contents);
  copy_.applied.await(at_.position);
  if (!all) return false;
  contents.completed();
  copy_.member->completed();
  runtime::log(runtime::LogLevel::kWarning, "mirror",
               "queue '{}' in vhost '{}': no in-sync replica is left; this mirror is promoted "
               "with {} messages, and the others are lost (epoch {})",
               copy_.record->name, copy_.record->vhost, contents.size(), copy_.view().epoch);
  return true;
}

// --- asking -------------------------------------------------------------------------------------

// When it is sure of all that is new, and has room.
void Joining::ask(Contents& contents) {
  if (!copy_.member->matched()) return;
  if (!contents.has_room()) contents.forget_new();
  // What is on its way to the disk leaves memory, and makes another turn.
  if (!contents.has_room() || contents.is_paging_out()) return;
  MissingFields question;
  if (!at_.waits && !at_.rows.is_done() &&
      copy_.services.view.feature_level() >= runtime::kDeliverySafetyLevel) {
    at_.rows.ask(own_rows(contents), contents.new_from(), question);
  } else {
    question = question_for_messages(contents);
  }
  at_.step = Step::kAsked;
  at_.moved = false;
  at_.asked_ms = copy_.now_ms();
  copy_.ask_master(request_, std::move(question));
}

MissingFields Joining::question_for_messages(const Contents& contents) {
  MissingFields question;
  question.above = at_.above;
  question.claimed_up_to = std::numeric_limits<std::uint64_t>::max();
  // What is doubted is compared with all that the master has.
  at_.from = doubts_ && !at_.waits ? 0 : contents.new_from();
  question.from = at_.from;
  question.only_whether = at_.waits;
  question.has_rows = at_.rows.is_done();
  if (copy_.former != nullptr && !at_.waits) {
    Former::Claim claim = copy_.former->claim();
    question.claimed = std::move(claim.numbers);
    question.claimed_up_to = claim.up_to;
  }
  return question;
}

const SideTables& Joining::own_rows(Contents& contents) const {
  return (copy_.retained == nullptr ? contents : *copy_.retained->contents).tables();
}

void Joining::take_answer(std::unique_ptr<Older> letter, const Contents& contents) {
  if (!copy_.joins() || letter->epoch != copy_.member->view().epoch) return;
  if (resumption_ != nullptr && !resumption_->is_done()) {
    if (slot_) slot_->renew();
    return resumption_->take_answer(std::move(letter));
  }
  if (!request_.accept(letter->question, letter->already_sent)) return;
  if (at_.waits) {
    at_.alone = !letter->is_some_older && !lacks_new(contents);
    return;
  }
  MasterClock& clock = copy_.master_clock;
  clock.observe(letter->epoch, letter->clock_ms, copy_.wall_of(copy_.now_ms()));
  for (auto& one : letter->messages) one.expires_at_ms = clock.to_local(one.expires_at_ms);
  for (auto& one : letter->expiries) one.expires_at_ms = clock.to_local(one.expires_at_ms);
  for (SideRow& row : letter->side_rows) {
    translate_times(row, [&clock](std::uint64_t at_ms) { return clock.to_local(at_ms); });
  }
  at_.answer = std::move(letter);
}

// --- what it is brought -------------------------------------------------------------------------

// It has forgotten some of what it said that it had.
bool Joining::lacks_new(const Contents& contents) const {
  return contents.forgotten_up_to() >= std::max<std::uint64_t>(1, at_.from);
}

void Joining::take_older(Older& letter, Contents& contents) {
  at_.step = Step::kToAsk;
  if (slot_) slot_->renew();
  if (letter.purpose == Missing::Purpose::kRows) {
    return at_.rows.take(letter, own_rows(contents), contents);
  }
  if (!take_former(letter, contents)) return;
  if (copy_.former != nullptr) {
    copy_.set_aside(copy_.former->take_strangers(letter.up_to, [&letter](const KeptMessage& one) {
      return is_among(letter.messages, one);
    }));
  }
  take_messages(letter, contents);
  const bool lacks = lacks_new(contents);
  const std::uint64_t up_to =
      lacks && at_.from != 0 ? std::min(letter.up_to, at_.from - 1) : letter.up_to;
  contents.came_up_to(up_to);
  at_.position = std::max(at_.position, contents.disk().take_published());
  at_.above = up_to;
  if (letter.last && (!lacks || contents.forgotten_up_to() <= up_to)) take_last(letter, contents);
}

// With the last portion comes what the queue knows beside its messages.
void Joining::take_last(const Older& letter, Contents& contents) {
  for (const SideRow& row : letter.side_rows) contents.restore_row(row);
  for (const auto& [producer, applied, refused] : letter.producers) {
    copy_.producers.add_refused(producer, refused);
    copy_.producers.applied(producer, applied);
  }
  for (const OutboxRun& run : letter.outbox) copy_.outbox.add(run);
  for (const auto& [first, last] : contents.gone()) copy_.outbox.remove({first, last});
  copy_.mark = std::max(copy_.mark, letter.mark);
  copy_.had_consumers = copy_.had_consumers || letter.had_consumers;
  if (contents.next() == 0) contents.set_next(letter.next);
  at_.step = Step::kFetched;
  contents.completed();
}

// MR8. False: what it has and the master has are different things. It asks once more, and claims
// none of them.
bool Joining::take_former(const Older& letter, Contents& contents) {
  if (copy_.former == nullptr) return true;
  if (!copy_.former->agrees(letter.kept, letter.digest)) {
    runtime::log(runtime::LogLevel::kWarning, "mirror",
                 "queue '{}' in vhost '{}': messages {} to {} of this mirror differ from the "
                 "master's and are transferred again",
                 copy_.record->name, copy_.record->vhost, at_.above + 1, letter.up_to);
    copy_.former->doubt_up_to(letter.up_to);
    doubts_ = true;
    return false;
  }
  auto expiry = letter.expiries.begin();
  std::vector<KeptMessage> lost;
  const auto* before = copy_.view().former_on(copy_.self.node);
  const std::uint64_t shared_below = before == nullptr ? 0 : shared_with_master(*before);
  const auto others = [&](KeptMessage& one) {
    // MR15. Only a master that had the message can vouch for its removal.
    const bool unshared = shared_below != 0 && store::number_of(one.position) >= shared_below;
    if (copy_.has_lost || unshared) lost.push_back(std::move(one));
  };
  copy_.former->take_up_to(letter.up_to, letter.kept, others, [&](KeptMessage& one) {
    const std::uint64_t number = store::number_of(one.position);
    while (expiry != letter.expiries.end() && expiry->number < number) ++expiry;
    const bool expires = expiry != letter.expiries.end() && expiry->number == number;
    one.terms = terms_of(expires ? expiry->expires_at_ms : kNoExpiration, copy_.services.stores);
    ++at_.kept_messages;
    contents.insert(std::move(one));
  });
  copy_.set_aside(std::move(lost));
  return true;
}

void Joining::take_messages(Older& letter, Contents& contents) {
  for (Older::Message& one : letter.messages) {
    ++at_.sent_messages;
    at_.sent_octets += one.message->footprint();
    contents.insert(
        {std::move(one.message), one.position, terms_of(one.expires_at_ms, copy_.services.stores)});
  }
}

}  // namespace ringtail::queue
