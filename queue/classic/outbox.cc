#include "queue/classic/outbox.h"

#include <algorithm>
#include <limits>
#include <memory>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "queue/store/queue_store.h"

namespace ringtail::queue {

using cluster::metadata::QueueRecord;
using runtime::Qid;

namespace {

// As much goes in one letter.
constexpr std::size_t kLetterBytes = runtime::kPublishWindowBytes / 16;

// The pause before a full target is tried again doubles from the first to the second.
constexpr std::uint64_t kRetryMinMs = 10;
constexpr std::uint64_t kRetryMaxMs = 1000;
// Letters without targets are routed again at most this often, and this many in a round.
constexpr std::uint64_t kRoutingMs = 500;
constexpr std::size_t kRoutingPortion = 512;

bool goes_on(const OutboxRun& run, std::uint64_t number, DeathReason reason,
             const std::vector<const QueueRecord*>& targets) {
  if (run.is_end() || run.first + run.positions.size() != number || run.reason != reason) {
    return false;
  }
  if (targets.empty()) return run.targets.front().qid == kNoTarget;
  return std::equal(run.targets.begin(), run.targets.end(), targets.begin(), targets.end(),
                    [](const OutboxTarget& target, const QueueRecord* queue) {
                      return target.qid == queue->qid;
                    });
}

// Replaces each key by `renumbered(key)`, which must keep their order.
template <typename Map, typename Function>
void replace_keys(Map& map, const Function& renumbered) {
  Map result;
  while (!map.empty()) {
    auto node = map.extract(map.begin());
    node.key() = renumbered(node.key());
    result.insert(result.end(), std::move(node));
  }
  map = std::move(result);
}

store::CountedMessage counted(const Entry& entry, Terms terms) {
  return {entry.position(), store::facts_of(*entry.message(), terms)};
}

}  // namespace

// --- the outbox ---------------------------------------------------------------------------------

Outbox::Outbox(Outboxes& shared, const QueueRecord& queue, OutboxOwner& owner)
    : shared_(shared),
      owner_(owner),
      queue_(queue.qid),
      vhost_(queue.vhost),
      name_(queue.name),
      address_(shared.shard_.add(*this)) {
  shared_.all_[queue_] = this;
}

Outbox::~Outbox() {
  shared_.bytes_ -= bytes_;
  shared_.paged_ -= paged_.size();
  for (const auto& [target, line] : lines_) shared_.lines_.erase({target, queue_});
  shared_.all_.erase(queue_);
  shared_.shard_.remove(address_.actor);
}

std::size_t Outbox::Letter::weight() const {
  return sizeof(Letter) + (message ? message->footprint() : 0) +
         (entry ? entry.message()->footprint() : 0);
}

void Outbox::add(Entry entry, Terms terms, DeathReason reason, const DeadLetter& letter,
                 bool noted) {
  if (entry) count_in(entry.message()->body_size());
  issue({std::move(entry), terms, {}, reason, noted}, letter);
}

void Outbox::issue(Letter letter, const DeadLetter& dead) {
  reserve_numbers(letter.noted);
  const std::uint64_t number = numbers_.take();
  if (letter.noted) note(number, letter.entry.position(), letter.reason, dead);
  for (const QueueRecord* target : dead.targets) line_to(*target).owed.push_back(number);
  if (dead.targets.empty()) unrouted().owed.push_back(number);
  if (dead.targets.size() > 1 && dead.message) dead.message->note_fan_out();
  letter.message = dead.message;
  letter.missing = std::max(static_cast<std::uint32_t>(dead.targets.size()), 1U);
  insert(number, std::move(letter));
  go_on();
}

void Outbox::set_at_least_once(bool at_least_once) {
  if (std::exchange(at_least_once_, at_least_once) == at_least_once) return;
  go_on();
  const auto waiting = lines_.find(kNoTarget);
  if (at_least_once || waiting == lines_.end() || waiting->second.owed.empty()) return;
  runtime::log(runtime::LogLevel::kWarning, "queue",
               "queue '{}' in vhost '{}' no longer dead-letters at least once: {} dead letters "
               "without a target are dropped",
               name_, vhost_, waiting->second.owed.size());
}

void Outbox::count_in(std::uint64_t body_size) {
  ++messages_;
  body_bytes_ += body_size;
}

void Outbox::count_out(std::uint64_t body_size) {
  --messages_;
  body_bytes_ -= body_size;
}

OutboxNumbers& Outbox::numbers() {
  const cluster::metadata::View& view = shared_.view_;
  numbers_.begin(view.log_index(), view.feature_level() >= runtime::kLossProtectionLevel);
  return numbers_;
}

void Outbox::reserve_numbers(bool noted) {
  if (const auto end = numbers().reserve(noted)) runs_.emplace_back().first = *end;
}

// A target that has a letter under its old number gets it twice, so answers that can be expected
// are awaited first.
void Outbox::renumber() {
  for (const auto& [target, line] : lines_) {
    if (line.awaits_answer() && !is_stalled(line)) return watch_progress();
  }
  renumbering_due_ = false;
  std::vector<std::uint64_t> before;
  before.reserve(letters_.size() + paged_.size());
  for (const auto& [number, letter] : letters_) before.push_back(number);
  for (const auto& [number, letter] : paged_) before.push_back(number);
  if (before.empty()) return;
  std::sort(before.begin(), before.end());
  reserve_numbers(false);
  const std::uint64_t first = numbers_.take(before.size());
  const auto renumbered = [&before, first](std::uint64_t number) {
    const auto at = std::lower_bound(before.begin(), before.end(), number);
    return first + static_cast<std::uint64_t>(at - before.begin());
  };
  for (auto& [position, number] : reading_) {
    number = paged_.contains(number) ? renumbered(number) : 0;
  }
  replace_keys(letters_, renumbered);
  replace_keys(paged_, renumbered);
  for (auto& [target, line] : lines_) {
    for (std::uint64_t& number : line.owed) number = renumbered(number);
    if (line.sent > 0) line.reopen();
  }
  visit_runs([this](const OutboxRun& run) {
    if (!run.is_end()) runs_.push_back(run);
  });
}

void Outbox::insert(std::uint64_t number, Letter letter) {
  const std::size_t weight = letter.weight();
  bytes_ += weight;
  shared_.bytes_ += weight;
  letters_.emplace_hint(letters_.end(), number, std::move(letter));
}

Outbox::Line& Outbox::line_to(const QueueRecord& target) {
  const auto [at, added] = lines_.try_emplace(target.qid);
  if (added) {
    at->second.name = target.name;
    follow(at->second, target);
    shared_.lines_[{target.qid, queue_}] = this;
  }
  return at->second;
}

void Outbox::follow(Line& line, const QueueRecord& target) {
  line.vacant = target.vacant();
  if (line.address == target.address() && line.epoch == target.epoch()) return;
  line.address = target.address();
  line.epoch = target.epoch();
  line.reopen();
}

bool Outbox::is_away(const Line& line) const {
  const auto home = shared_.view_.node(line.address.node);
  if (line.gone) return at_least_once_;
  return line.full || !is_open(line) || home == nullptr || !home->up;
}

const Outbox::Line* Outbox::find_away() const {
  for (const auto& [target, line] : lines_) {
    if (!line.owed.empty() && is_away(line)) return &line;
  }
  return nullptr;
}

std::vector<BlockedTarget> Outbox::blocked_targets(std::uint64_t now_ms) const {
  using Reason = BlockedTarget::Reason;
  std::vector<BlockedTarget> blocked;
  for (const auto& [target, line] : lines_) {
    const auto refusals = line.refusals.summary(now_ms);
    const std::uint64_t waiting = line.owed.size();
    if (waiting > 0 && line.gone) {
      if (at_least_once_) blocked.push_back({Reason::kNoRoute, {}, waiting, {}});
    } else if (waiting > 0 && !line.full && is_stalled(line)) {
      blocked.push_back({Reason::kDown, line.name, waiting, {}});
    } else if (refusals.count > 0 && !at_least_once_) {
      blocked.push_back({Reason::kFull, line.name, 0, refusals});
    } else if (waiting > 0 && refusals.count > 0 &&
               (line.full || refusals.last_ms_ago < 2 * kRetryMaxMs)) {
      blocked.push_back({Reason::kFull, line.name, waiting, {}});
    }
  }
  return blocked;
}

void Outbox::tell_if_stuck() {
  if (told_ || !is_stuck()) return;
  const Line* away = find_away();
  told_ = true;
  if (away->gone || away->full) return;  // that has been logged
  runtime::log(runtime::LogLevel::kWarning, "queue",
               "{} dead letters of queue '{}' in vhost '{}' wait until queue '{}' is there again; "
               "further ones are held back until these are paged out",
               letters_.size() + paged_.size(), name_, vhost_, away->name);
}

// --- what is written down -----------------------------------------------------------------------

void Outbox::note(std::uint64_t number, Position position, DeathReason reason,
                  const DeadLetter& dead) {
  if (runs_.empty() || !goes_on(runs_.back(), number, reason, dead.targets)) {
    OutboxRun& run = runs_.emplace_back();
    run.first = number;
    run.reason = reason;
    for (const QueueRecord* target : dead.targets) {
      run.targets.push_back({target->qid, target->name});
    }
    if (dead.targets.empty()) run.targets.push_back({kNoTarget, {}});
  }
  runs_.back().positions.push_back(position);
}

std::uint64_t Outbox::unsafe_from() const {
  if (unkept_.empty()) return std::numeric_limits<std::uint64_t>::max();
  const bool reserving = unkept_.contains(numbers_.reserved());
  return reserving ? std::min(*unkept_.begin(), numbers_.reserved_from()) : *unkept_.begin();
}

void Outbox::kept(std::uint64_t first) {
  unkept_.erase(first);
  go_on();
}

void Outbox::for_each(const std::function<void(const Entry&, Terms)>& visit) const {
  for (const auto& [number, letter] : letters_) {
    if (letter.entry) visit(letter.entry, letter.terms);
  }
}

void Outbox::for_each_paged(const std::function<void(const store::CountedMessage&)>& visit) const {
  for (const auto& [number, letter] : paged_) visit(letter.message);
}

void Outbox::visit_runs(const std::function<void(const OutboxRun&)>& visit) const {
  struct Mark {
    std::uint64_t number;
    Position position;
    DeathReason reason;
  };
  std::vector<Mark> marks;
  for (const auto& [number, letter] : letters_) {
    if (letter.noted) marks.push_back({number, letter.entry.position(), letter.reason});
  }
  for (const auto& [number, letter] : paged_) {
    if (letter.noted) marks.push_back({number, letter.message.position, letter.reason});
  }
  for (const auto& [position, one] : awaited_) marks.push_back({one.number, position, one.reason});
  std::sort(marks.begin(), marks.end(),
            [](const Mark& left, const Mark& right) { return left.number < right.number; });
  std::vector<std::pair<const std::pair<const Qid, Line>*, std::size_t>> cursors;
  for (const auto& line : lines_) cursors.emplace_back(&line, 0);
  OutboxRun run;
  std::vector<OutboxTarget> targets;
  for (const Mark& mark : marks) {
    targets.clear();
    for (auto& [line, at] : cursors) {
      const std::deque<std::uint64_t>& owed = line->second.owed;
      while (at < owed.size() && owed[at] < mark.number) ++at;
      if (at < owed.size() && owed[at] == mark.number) {
        targets.push_back({line->first, line->second.name});
      }
    }
    if (run.first + run.positions.size() != mark.number || run.reason != mark.reason ||
        run.targets != targets) {
      if (!run.positions.empty()) visit(run);
      run = {mark.number, mark.reason, targets, {}};
    }
    run.positions.push_back(mark.position);
  }
  if (!run.positions.empty()) visit(run);
  const std::uint64_t reserved = numbers_.reserved();
  if (reserved != 0) visit({.first = reserved, .targets = {}, .positions = {}});
}

// --- handing over -------------------------------------------------------------------------------

void Outbox::turn_end() noexcept {
  const bool sends = awaited_.empty() && !owner_.outbox_is_held();
  if (sends && renumbering_due_) renumber();
  if (sends && at_least_once_) route_again();
  for (const OutboxRun& run : runs_) {
    if (owner_.note_outbox(run)) unkept_.insert(run.first);
  }
  runs_.clear();
  if (!sends) return;
  for (auto& [target, line] : lines_) hand_over(target, line, false);
  pass_over_gone();
  const bool was_busy = is_busy();
  pages_out_ = false;
  if (was_busy) page_out();
  ask_for_paged();
  tell_if_stuck();
  if (was_busy) owner_.outbox_moved();
}

// What was for queues that are gone has come as far as it ever will, unless it waits for others.
void Outbox::pass_over_gone() {
  bool moved = false;
  std::vector<std::uint64_t> orphans;
  for (auto at = lines_.begin(); at != lines_.end();) {
    Line& line = at->second;
    const bool passes = line.gone && !(at_least_once_ && at->first == kNoTarget);
    while (passes && !line.owed.empty() && line.owed.front() < unsafe_from()) {
      if (at_least_once_ && is_orphan(line.owed.front())) {
        orphans.push_back(line.owed.front());
      } else {
        arrived(line.owed.front(), false);
      }
      line.owed.pop_front();
      moved = true;
    }
    if (line.gone && line.owed.empty()) {
      shared_.lines_.erase({at->first, queue_});
      at = lines_.erase(at);
    } else {
      ++at;
    }
  }
  if (!orphans.empty()) {
    std::deque<std::uint64_t>& waiting = unrouted().owed;
    waiting.insert(waiting.end(), orphans.begin(), orphans.end());
    std::sort(waiting.begin(), waiting.end());
    routed_version_ = 0;
    go_on();
  }
  if (moved) owner_.outbox_moved();
}

bool Outbox::is_open(const Line& line) const {
  return !line.gone && !line.vacant && !shared_.down_.contains(line.address.node);
}

void Outbox::hand_over(Qid target, Line& line, bool at_once) {
  // A target that takes nothing keeps what it is sent in its memory.
  if (!is_open(line) || line.owed.empty()) return;
  if (at_once) {
    line.window = Line::kNoWindow;
  } else if (line.mark != Line::Mark::kChecked) {
    return ask_for_mark(target, line);
  } else if (line.silent || line.full || renumbering_due_) {
    return;
  }
  const std::uint64_t end = at_once ? std::numeric_limits<std::uint64_t>::max() : unsafe_from();
  // SB4. A frozen target must take nothing behind a message that it has held back.
  const auto vhost = shared_.view_.vhost(vhost_);
  const bool is_suspended =
      vhost != nullptr && vhost->mode() != cluster::metadata::VhostMode::kServing;
  while (line.may_send(end)) {
    auto at = letters_.find(line.owed[line.sent]);
    if (at == letters_.end()) return;  // it is paged out
    auto letter = std::make_unique<Publish>(target);
    letter->epoch = line.epoch;
    letter->source = queue_;
    letter->first_number = line.owed[line.sent];
    letter->waits = (at_least_once_ || is_suspended) && !at_once;
    if (letter->waits && line.sent > 0) letter->after = line.owed[line.sent - 1];
    std::size_t bytes = 0;
    for (std::uint64_t number = letter->first_number;
         line.may_send(end) && line.owed[line.sent] == number && bytes < kLetterBytes &&
         at != letters_.end() && at->first == number;
         ++number, ++line.sent, ++at) {
      bytes += at->second.message->footprint();
      letter->messages.push_back(at->second.message);
      line.highest_sent = std::max(line.highest_sent, number);
    }
    shared_.shard_.post(address_, line.address, std::move(letter));
  }
}

void Outbox::ask_for_mark(Qid target, Line& line) {
  if (std::exchange(line.mark, Line::Mark::kAsked) == Line::Mark::kAsked) return;
  auto letter = std::make_unique<Inspect>(target);
  letter->epoch = line.epoch;
  letter->request = ++line.request;
  letter->counts_as_use = false;
  letter->source = queue_;
  shared_.shard_.post(address_, line.address, std::move(letter));
}

void Outbox::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind != kSettled && letter->kind != kInspected) return;
  const auto found = lines_.find(static_cast<const QueueLetter&>(*letter).qid);
  if (found == lines_.end()) return;
  if (letter->kind == kInspected) {
    return check_mark(found->second, runtime::letter_cast<Inspected>(*letter));
  }
  on_settled(found->second, runtime::letter_cast<Settled>(*letter));
}

void Outbox::check_mark(Line& line, const Inspected& answer) {
  if (line.mark != Line::Mark::kAsked || answer.request != line.request) return;
  line.mark = line.owed.empty() ? Line::Mark::kUnknown : Line::Mark::kChecked;
  line.waited = line.silent = false;
  go_on();
  if (line.owed.empty() || answer.source_mark < line.owed.front()) return;
  if (!numbers().is_foreign(answer.source_mark, line.highest_sent)) return;
  runtime::log(
      runtime::LogLevel::kWarning, "queue",
      "queue '{}' in vhost '{}' has dead letters up to number {} from queue '{}', which is "
      "at {} after a crash or restore; its dead letters are renumbered",
      line.name, vhost_, answer.source_mark, name_, line.owed.front());
  numbers_.skip_past(answer.source_mark);
  renumbering_due_ = true;
}

void Outbox::on_settled(Line& line, const Settled& settled) {
  if (settled.held_from != 0) return hold(line, settled.held_from);
  const std::size_t before = line.owed.size();
  while (line.sent > 0 && line.owed.front() <= settled.up_to) {
    const std::uint64_t number = line.owed.front();
    if (std::binary_search(settled.rejected.begin(), settled.rejected.end(), number)) {
      if (at_least_once_) {
        // An older node, or a failing disk: the target would take this number for a duplicate.
        renumbering_due_ = true;
        hold(line, number);
        break;
      }
      note_refusal(line);
    }
    arrived(number, true);
    line.settle_first();
  }
  if (line.owed.size() == before) return;
  line.waited = false;
  const bool retried = line.window != Line::kNoWindow;
  if (retried) retry_ms_ = 0;
  if (std::exchange(line.silent, false) || !paged_.empty() || retried || renumbering_due_) go_on();
  owner_.outbox_moved();
}

void Outbox::note_refusal(Line& line) {
  line.refusals.add(shared_.shard_.env().clock().monotonic_ms());
  if (std::exchange(line.refusal_logged, true)) return;
  runtime::log(runtime::LogLevel::kWarning, "queue",
               "queue '{}' in vhost '{}' is full or damaged: messages for it from queue '{}' {}; "
               "this is not reported again",
               line.name, vhost_, name_, at_least_once_ ? "wait" : "are dropped");
}

void Outbox::arrived(std::uint64_t number, bool taken) {
  auto at = letters_.begin();
  if (at == letters_.end() || at->first != number) at = letters_.find(number);
  if (at == letters_.end()) {
    const auto paged = paged_.find(number);
    paged->second.taken |= taken;
    if (--paged->second.missing > 0) return;
    --shared_.paged_;
    count_out(paged->second.message.facts.body_size);
    return owner_.left_outbox(paged_.extract(paged).mapped().message);
  }
  at->second.taken |= taken;
  if (--at->second.missing > 0) return;
  const Letter letter = take(at);
  if (!letter.entry) return;
  count_out(letter.entry.message()->body_size());
  owner_.left_outbox(counted(letter.entry, letter.terms));
}

Outbox::Letter Outbox::take(Letters::iterator at) {
  Letter letter = std::move(at->second);
  letters_.erase(at);
  const std::size_t weight = letter.weight();
  bytes_ -= weight;
  shared_.bytes_ -= weight;
  if (!is_busy()) told_ = false;
  return letter;
}

void Outbox::end(bool for_good) {
  const bool sends = for_good && awaited_.empty() && !owner_.outbox_is_held();
  for (auto& [target, line] : lines_) {
    if (!is_open(line)) continue;
    if (sends) hand_over(target, line, true);
    auto gone = std::make_unique<ChannelGone>(target);
    gone->epoch = line.epoch;
    if (for_good) gone->source = queue_;
    shared_.shard_.post(address_, line.address, std::move(gone));
  }
}

// --- at-least-once: full and missing targets ----------------------------------------------------

void Outbox::hold(Line& line, std::uint64_t from) {
  if (!line.rewind_to(from)) return;
  if (at_least_once_) note_refusal(line);
  go_on();
  if (retry_timer_ != nullptr) return;
  retry_timer_ = shared_.shard_.env().timers().make([this] {
    for (auto& [target, each] : lines_) each.full = false;
    go_on();
    retry_timer_.reset();
  });
  retry_ms_ = std::clamp(2 * retry_ms_, kRetryMinMs, kRetryMaxMs);
  // Each attempt may end in a renumbering of all letters.
  retry_timer_->start(retry_ms_ + (renumbering_due_ ? messages_ / 10 : 0));
}

Outbox::Line& Outbox::unrouted() {
  const auto [at, added] = lines_.try_emplace(kNoTarget);
  if (added) {
    at->second.gone = true;
    runtime::log(
        runtime::LogLevel::kWarning, "queue",
        "dead letters of queue '{}' in vhost '{}' have no target; they wait until its dead "
        "letter exchange routes them to a queue",
        name_, vhost_);
  }
  return at->second;
}

// Whether the letter is a message of the queue that reaches nobody if one more target is gone.
bool Outbox::is_orphan(std::uint64_t number) const {
  if (const auto at = letters_.find(number); at != letters_.end()) {
    return at->second.entry && at->second.missing == 1 && !at->second.taken;
  }
  const PagedLetter& paged = paged_.at(number);
  return paged.missing == 1 && !paged.taken;
}

void Outbox::route_again() {
  const auto found = lines_.find(kNoTarget);
  if (found == lines_.end()) return;
  std::deque<std::uint64_t>& waiting = found->second.owed;
  if (routing_from_ == 0) {
    if (routing_timer_ != nullptr) return;
    routing_timer_ = shared_.shard_.env().timers().make([this] {
      const std::uint64_t version = shared_.view_.version();
      if (std::exchange(routed_version_, version) != version) routing_from_ = 1;
      go_on();
      routing_timer_.reset();
    });
    return routing_timer_->start(kRoutingMs + waiting.size() / 10);  // a pass reads them all
  }
  auto at = std::lower_bound(waiting.begin(), waiting.end(), routing_from_);
  auto stays = at;
  for (std::size_t count = 0; count < kRoutingPortion && at != waiting.end(); ++count, ++at) {
    const auto letter = letters_.find(*at);
    if (letter == letters_.end()) break;
    const DeadLetter* const dead = owner_.route_again(letter->second.entry, letter->second.reason);
    if (dead == nullptr) {
      *stays++ = *at;
    } else {
      issue(take(letter), *dead);
    }
  }
  at = waiting.erase(stays, at);
  routing_from_ = at == waiting.end() ? 0 : *at;
  if (!paged_.contains(routing_from_)) return go_on();
  const auto drains = [this](const auto& one) {
    return !one.second.owed.empty() && !is_stalled(one.second) &&
           letters_.contains(one.second.owed.front());
  };
  if (!reading_.empty() || (is_busy() && std::any_of(lines_.begin(), lines_.end(), drains))) return;
  read_paged(found->second, static_cast<std::size_t>(at - waiting.begin()), kRoutingPortion);
}

// --- stalled targets ----------------------------------------------------------------------------

bool Outbox::has_room_for(const DeadLetter& letter) const {
  if (is_busy()) return false;
  if (letters_.size() < runtime::kOutboxMessages / 2 && bytes_ < runtime::kOutboxBytes / 2) {
    return true;
  }
  return std::none_of(letter.targets.begin(), letter.targets.end(), [this](const auto* target) {
    const auto line = lines_.find(target->qid);
    return line != lines_.end() && is_stalled(line->second);
  });
}

void Outbox::watch_progress() {
  if (progress_timer_ != nullptr) return;
  progress_timer_ = shared_.shard_.env().timers().make([this] { look_at_progress(); });
  progress_timer_->start(runtime::kOutboxStallMs / 2);
}

void Outbox::look_at_progress() {
  for (auto& [target, line] : lines_) {
    line.silent = line.waited && line.awaits_answer();
    line.waited = line.awaits_answer();
  }
  progress_timer_.reset();
  go_on();
}

// All letters go that no target is about to get: a line sends in order, up to the first that is
// paged out.
void Outbox::page_out() {
  watch_progress();
  const auto waits = [this](const auto& one) {
    return !one.second.owed.empty() && is_stalled(one.second);
  };
  if (paged_.empty() && std::none_of(lines_.begin(), lines_.end(), waits)) return;
  if (shared_.paged_ >= runtime::kOutboxesPagedMessages) return;
  std::vector<std::uint64_t> needed;
  for (const auto& [target, line] : lines_) {
    if (is_stalled(line)) continue;
    for (std::size_t at = 0; at < line.owed.size(); ++at) {
      if (at >= line.sent && !letters_.contains(line.owed[at])) break;
      needed.push_back(line.owed[at]);
    }
  }
  std::sort(needed.begin(), needed.end());
  std::vector<Letters::iterator> idle;
  std::uint64_t highest = 0;
  for (auto at = letters_.begin(); at != letters_.end(); ++at) {
    if (!at->second.entry || std::binary_search(needed.begin(), needed.end(), at->first)) continue;
    idle.push_back(at);
    highest = std::max(highest, store::number_of(at->second.entry.position()));
  }
  if (idle.empty()) return;
  const std::optional<std::uint64_t> written = owner_.write_for_outbox(highest);
  if (!written) return;
  pages_out_ = *written < highest;
  const bool first = paged_.empty();
  for (const Letters::iterator at : idle) {
    if (store::number_of(at->second.entry.position()) > *written) continue;
    const std::uint64_t number = at->first;
    const Letter letter = take(at);
    paged_.emplace_hint(paged_.end(), number,
                        PagedLetter{counted(letter.entry, letter.terms), letter.terms,
                                    letter.reason, letter.noted, letter.missing, letter.taken});
    ++shared_.paged_;
  }
  const auto stalled = std::find_if(lines_.begin(), lines_.end(), waits);
  if (!first || paged_.empty() || stalled == lines_.end()) return;
  if (stalled->second.gone || stalled->second.full) return;  // that has been logged
  runtime::log(runtime::LogLevel::kWarning, "queue",
               "queue '{}' is down or stalled: {} messages for it from queue '{}' in vhost '{}' "
               "wait on disk",
               stalled->second.name, paged_.size(), name_, vhost_);
}

// For the first line that has sent all it has in memory.
void Outbox::ask_for_paged() {
  if (paged_.empty() || !reading_.empty()) return;
  const auto in_flight = [this](const auto& one) {
    return one.second.sent > 0 && !is_stalled(one.second);
  };
  if (is_busy() && std::any_of(lines_.begin(), lines_.end(), in_flight)) return;
  for (const auto& [target, line] : lines_) {
    if (line.gone || is_stalled(line) || line.sent > runtime::kOutboxMessages / 4) continue;
    if (read_paged(line, line.sent, runtime::kOutboxMessages / 4)) return;
  }
}

bool Outbox::read_paged(const Line& line, std::size_t from, std::size_t most) {
  std::uint64_t bytes = 0;
  for (std::size_t at = from;
       at < line.owed.size() && bytes < runtime::kOutboxBytes / 8 && reading_.size() < most; ++at) {
    const auto paged = paged_.find(line.owed[at]);
    if (paged == paged_.end()) break;
    reading_.emplace(paged->second.message.position, paged->first);
    bytes += paged->second.message.facts.body_size + store::kMessageOverhead;
  }
  if (reading_.empty()) return false;
  std::vector<Position> positions;
  positions.reserve(reading_.size());
  for (const auto& [position, number] : reading_) positions.push_back(position);
  owner_.read_for_outbox(std::move(positions));
  return true;
}

void Outbox::page_in(std::vector<store::StoredMessage>& messages) {
  std::map<Position, std::uint64_t> asked = std::exchange(reading_, {});
  for (store::StoredMessage& one : messages) {
    const auto found = paged_.extract(asked.extract(one.position).mapped());
    if (found.empty()) continue;  // its targets have gone meanwhile
    --shared_.paged_;
    const PagedLetter& paged = found.mapped();
    MessageRef letter = owner_.letter_of(one.message, one.position, paged.reason);
    insert(found.key(), {Entry(std::move(one.message), one.position, true), paged.terms,
                         std::move(letter), paged.reason, paged.noted, paged.missing, paged.taken});
  }
  std::set<std::uint64_t> lost;
  for (const auto& [position, number] : asked) {
    const auto paged = paged_.extract(number);
    if (paged.empty()) continue;
    count_out(paged.mapped().message.facts.body_size);
    lost.insert(number);
  }
  shared_.paged_ -= lost.size();
  forget(lost);
  go_on();
}

// These letters will never be sent.
void Outbox::forget(const std::set<std::uint64_t>& numbers) {
  if (numbers.empty()) return;
  const auto is_lost = [&numbers](std::uint64_t number) { return numbers.contains(number); };
  for (auto& [target, line] : lines_) {
    const auto unsent = line.owed.begin() + static_cast<std::ptrdiff_t>(line.sent);
    line.sent -= static_cast<std::size_t>(std::count_if(line.owed.begin(), unsent, is_lost));
    std::erase_if(line.owed, is_lost);
  }
  go_on();
}

// --- a restart ----------------------------------------------------------------------------------

void Outbox::restore(const std::vector<OutboxRun>& runs) {
  // What was written last of a message counts.
  std::map<Position, std::pair<std::uint64_t, const OutboxRun*>> marks;
  for (const OutboxRun& run : runs) {
    numbers_.restore(run);
    for (std::size_t at = 0; at < run.positions.size() && !run.targets.empty(); ++at) {
      if (run.positions[at] == 0) continue;
      auto& mark = marks[run.positions[at]];
      if (run.first + at >= mark.first) mark = {run.first + at, &run};
    }
  }
  std::map<std::uint64_t, const OutboxRun*> letters;
  for (const auto& [position, mark] : marks) {
    const auto missing = static_cast<std::uint32_t>(mark.second->targets.size());
    awaited_[position] = {mark.first, mark.second->reason, missing};
    letters.insert(mark);
  }
  for (const auto& [number, run] : letters) {
    for (const OutboxTarget& target : run->targets) {
      const auto queue = shared_.view_.queue(vhost_, target.name);
      const bool gone = queue == nullptr || queue->qid != target.qid;
      Line& line = gone ? lines_[target.qid] : line_to(*queue);
      line.name = target.name;
      line.gone = gone;
      line.owed.push_back(number);
    }
  }
}

bool Outbox::awaits(std::uint8_t lane) const {
  const auto at = awaited_.lower_bound(store::position_at(lane, 0));
  return at != awaited_.end() && store::lane_of(at->first) == lane;
}

void Outbox::resume(Entry entry, Terms terms) {
  const Awaited awaited = awaited_.extract(entry.position()).mapped();
  count_in(entry.message()->body_size());
  MessageRef letter = owner_.letter_of(entry.message(), entry.position(), awaited.reason);
  insert(awaited.number,
         {std::move(entry), terms, std::move(letter), awaited.reason, true, awaited.missing});
  go_on();
}

void Outbox::resume_paged(const store::CountedMessage& message, Terms terms) {
  const Awaited awaited = awaited_.extract(message.position).mapped();
  count_in(message.facts.body_size);
  paged_.emplace_hint(paged_.end(), awaited.number,
                      PagedLetter{message, terms, awaited.reason, true, awaited.missing});
  ++shared_.paged_;
  go_on();
}

void Outbox::resume_without(Position up_to) {
  const auto end = awaited_.upper_bound(up_to);
  std::set<std::uint64_t> missing;
  for (auto at = awaited_.lower_bound(store::position_at(store::lane_of(up_to), 0)); at != end;
       at = awaited_.erase(at)) {
    missing.insert(at->second.number);
  }
  forget(missing);
}

}  // namespace ringtail::queue
