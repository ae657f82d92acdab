#include "queue/classic/admission.h"

#include <algorithm>
#include <set>
#include <utility>

#include "queue/store/backup_page.h"

namespace ringtail::queue {

// --- a whole request ----------------------------------------------------------------------------

bool Admission::is_fenced(const Publish& letter) const {
  if (core_.is_frozen()) return true;
  if (letter.is_from_backup() || !core_.record->single_writer()) return false;
  const Consumer* const writer = consumers_.exclusive();
  return writer == nullptr || writer->link().address != letter.from;
}

// After damage the mark may cover letters that were never stored, so repeats are held back too.
bool Admission::hold_back(Publish& letter, std::uint64_t mark, InFlight in_flight) {
  // SB4. The source may not know yet that the vhost is frozen, and would drop what is rejected.
  const bool must_wait = core_.is_frozen() && letter.source != Qid{} && !letter.is_from_backup();
  if (!letter.waits && !must_wait) return false;
  const bool open =
      mark >= letter.after && !core_.going && !core_.is_frozen() && !backing_.refuses_writes();
  std::size_t taken = 0;
  for (; open && taken < letter.messages.size(); ++taken) {
    if (letter.first_number + taken <= mark) continue;
    const Message& message = *letter.messages[taken];
    if (reason_against({letter}, message, Key::kNew, in_flight) != Reason::kNone) break;
    ++in_flight.messages;
    in_flight.bytes += message.body_size();
  }
  if (taken == letter.messages.size()) return false;
  auto answer = std::make_unique<Settled>(core_.qid);
  answer->held_from = letter.first_number + taken;
  core_.links.reply(letter.from, std::move(answer));
  letter.messages.resize(taken);
  return taken == 0;
}

bool Admission::screen(Publish& letter, ChannelLink& link) {
  if (!is_fenced(letter)) {
    if (letter.source != Qid{} && drop_duplicates(letter)) return false;
    const auto persistent = [](const MessageRef& message) { return message->traits().persistent; };
    if (!backing_.refuses_writes() || std::ranges::none_of(letter.messages, persistent)) {
      return true;
    }
  }
  for (std::size_t at = 0; at < letter.messages.size(); ++at) {
    link.rejected.push_back(letter.first_number + at);
  }
  return false;
}

bool Admission::drop_duplicates(Publish& letter) {
  const std::uint64_t up_to = letter.first_number + letter.messages.size() - 1;
  const auto known = sources_.find(letter.source);
  // A master has already asked its Producers, which are replicated.
  if (core_.ring == nullptr && known != sources_.end() && letter.first_number <= known->second) {
    const std::uint64_t repeats = std::min(up_to, known->second) - letter.first_number + 1;
    letter.messages.erase(letter.messages.begin(),
                          letter.messages.begin() + static_cast<std::ptrdiff_t>(repeats));
    letter.first_number += repeats;
    if (backing_.store() != nullptr) backing_.store()->published_again();
    if (letter.messages.empty()) return true;
  }
  begin_source(letter.source, up_to);
  return false;
}

// --- one message --------------------------------------------------------------------------------

bool Admission::is_over_limit(const Publish& letter, const Message& message,
                              InFlight in_flight) const {
  if (letter.source != Qid{} && core_.record->exempts_forwarded(message.format())) return false;
  if (store::is_key_carrier(message)) return false;
  return exceeds_limit(letter.source,
                       {in_flight.messages + 1, in_flight.bytes + message.body_size()});
}

// A queue's waiting dead letters must not keep themselves out if it is their target.
bool Admission::exceeds_limit(Qid source, InFlight added) const {
  const Outbox* const outbox = dead_letters_.outbox();
  if (dead_letters_.is_at_least_once() && outbox != nullptr && source != core_.qid) {
    added.messages += outbox->messages();
    added.bytes += outbox->body_bytes();
  }
  return core_.ready() + added.messages > core_.rules->max_length ||
         core_.ready_bytes() + added.bytes > core_.rules->max_bytes;
}

bool Admission::is_full() const {
  return core_.rules != nullptr && core_.rules->refuses && exceeds_limit(Qid{}, {1, 1});
}

void Admission::refuse(ChannelLink& link, std::uint64_t number, const Message& message,
                       Reason reason) {
  Rules* const rules = core_.rules.get();
  if (reason == Reason::kKeyInQueue && rules->options.dead_letter_exchange) {
    dead_letters_.send_refused(message);
  }
  link.rejected.push_back(number);
  const bool counts_as_overflow =
      reason == Reason::kDiskFailed || reason == Reason::kOverLimit || reason == Reason::kFiltered;
  if (!counts_as_overflow || rules == nullptr) return;
  if (rules->refuses) rules->rejected.add(core_.now_ms());
  if (rules->options.overflow == cluster::metadata::Overflow::kRejectPublishDlx) {
    dead_letters_.send_refused(message);
  }
}

// --- deduplication ------------------------------------------------------------------------------

void Admission::set_deduplication(const std::optional<DeduplicationSettings>& settings) {
  if (deduplicator_ == nullptr) {
    if (!settings) return;
    deduplicator_ = std::make_unique<Deduplicator>(core_, backing_, dead_letters_);
  }
  deduplicator_->configure(settings);
}

// A window that is no longer wanted needs a deduplicator to remove it.
void Admission::tables_replaced() {
  if (deduplicator_ == nullptr && core_.tables.first_window_number() != 0) {
    deduplicator_ = std::make_unique<Deduplicator>(core_, backing_, dead_letters_);
  }
  if (deduplicator_ != nullptr) deduplicator_->reload();
}

// --- other queues that send their dead letters here ---------------------------------------------

std::uint64_t Admission::mark_of(Qid source) const {
  const auto known = sources_.find(source);
  return known == sources_.end() ? 0 : known->second;
}

void Admission::know_source(Qid source, std::uint64_t up_to) {
  std::uint64_t& known = sources_[source];
  known = std::max(known, up_to);
  if (sources_.size() > sources_max_) forget_deleted_sources();
}

void Admission::begin_source(Qid source, std::uint64_t up_to) {
  know_source(source, up_to);
  if (core_.keeps) backing_.make_store().journal().begin_source(source, up_to);
}

void Admission::forget_source(Qid source) {
  sources_.erase(source);
  if (backing_.store() != nullptr) backing_.store()->journal().forget_source(source);
}

// A source that is deleted says so, unless it cannot reach this node then.
void Admission::forget_deleted_sources() {
  std::set<Qid> gone;
  for (const auto& [source, up_to] : sources_) gone.insert(source);
  core_.services.outboxes.view().for_each_queue(
      [&gone](const auto& queue) { gone.erase(queue->qid); });
  for (const Qid source : gone) forget_source(source);
  sources_max_ = std::max(sources_max_, 2 * sources_.size());
}

}  // namespace ringtail::queue
