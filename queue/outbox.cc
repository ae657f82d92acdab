#include "queue/outbox.h"

#include <algorithm>
#include <limits>
#include <memory>

#include "broker/runtime/check.h"
#include "broker/runtime/log.h"
#include "queue/store/queue_store.h"

namespace ringtail::queue {

using cluster::metadata::QueueRecord;
using runtime::Qid;

namespace {

// So many letters get their numbers from one index of the log.
constexpr unsigned kNumberBits = 32;
constexpr std::uint64_t kNumbers = std::uint64_t{1} << kNumberBits;
// As much goes in one letter.
constexpr std::size_t kLetterBytes = runtime::kPublishWindowBytes / 16;

bool goes_on(const OutboxRun& run, std::uint64_t number, DeathReason reason,
             const std::vector<const QueueRecord*>& targets) {
  return run.first + run.positions.size() == number && run.reason == reason &&
         std::equal(run.targets.begin(), run.targets.end(), targets.begin(), targets.end(),
                    [](const OutboxTarget& target, const QueueRecord* queue) {
                      return target.qid == queue->qid;
                    });
}

store::CountedMessage counted(const Entry& entry, Terms terms) {
  return {entry.position(), store::facts_of(*entry.message(), terms)};
}

}  // namespace

// --- the news -----------------------------------------------------------------------------------

void Outboxes::queue_changed(const QueueRecord& queue) {
  for (auto at = lines_.lower_bound({queue.qid, {}}); at != lines_.end(); ++at) {
    if (at->first.first != queue.qid) return;
    Outbox& outbox = *at->second;
    outbox.follow(outbox.lines_.at(queue.qid), queue);
    shard_.flush_batches_at_turn_end(outbox);
  }
}

void Outboxes::queue_removed(Qid queue) {
  for (auto at = lines_.lower_bound({queue, {}}); at != lines_.end(); ++at) {
    if (at->first.first != queue) return;
    at->second->lines_.at(queue).gone = true;
    shard_.flush_batches_at_turn_end(*at->second);
  }
}

void Outboxes::peer_changed(runtime::NodeId peer, bool up) {
  if (up) {
    down_.erase(peer);
  } else {
    down_.insert(peer);
  }
  for (auto& [queue, outbox] : all_) {
    for (auto& [target, line] : outbox->lines_) {
      if (line.address.node != peer) continue;
      line.sent = 0;
      line.waited = line.silent = false;
      shard_.flush_batches_at_turn_end(*outbox);
    }
  }
}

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
  return sizeof(Letter) + message->footprint() + (entry ? entry.message()->footprint() : 0);
}

void Outbox::add(Entry entry, Terms terms, DeathReason reason, const DeadLetter& letter,
                 bool noted) {
  next_ = std::max(next_, (shared_.view_.log_index() << kNumberBits) + 1);
  const std::uint64_t number = next_++;
  look_at_numbers();
  if (noted) note(number, entry.position(), reason, letter);
  for (const QueueRecord* target : letter.targets) line_to(*target).owed.push_back(number);
  const auto missing = static_cast<std::uint32_t>(letter.targets.size());
  insert(number, {std::move(entry), terms, letter.message, reason, noted, missing});
  go_on();
}

// Whoever comes after this one begins above the log's index. Where that stands still for billions
// of letters it has to be told more, in good time.
void Outbox::look_at_numbers() {
  const std::uint64_t end = std::max(used_up_to_, (shared_.view_.log_index() + 1) << kNumberBits);
  if (next_ + kNumbers / 2 <= end) return;
  used_up_to_ = end + kNumbers;
  runs_.emplace_back().first = used_up_to_;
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
  line.vacant = target.view != nullptr && target.view->vacant();
  if (line.address == target.address() && line.epoch == target.epoch()) return;
  line.address = target.address();
  line.epoch = target.epoch();
  line.sent = 0;
  line.waited = line.silent = false;
}

bool Outbox::is_away(const Line& line) const {
  const auto home = shared_.view_.node(line.address.node);
  return !line.gone && (!is_open(line) || home == nullptr || !home->up);
}

const Outbox::Line* Outbox::find_away() const {
  for (const auto& [target, line] : lines_) {
    if (!line.owed.empty() && is_away(line)) return &line;
  }
  return nullptr;
}

void Outbox::tell_if_stuck() {
  if (told_ || !is_stuck()) return;
  const Line* away = find_away();
  told_ = true;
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
  }
  runs_.back().positions.push_back(position);
}

std::uint64_t Outbox::unsafe_from() const {
  return unkept_.empty() ? std::numeric_limits<std::uint64_t>::max() : *unkept_.begin();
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
  if (used_up_to_ != 0) visit({.first = used_up_to_, .targets = {}, .positions = {}});
}

// --- handing over -------------------------------------------------------------------------------

void Outbox::turn_end() noexcept {
  for (const OutboxRun& run : runs_) {
    if (owner_.note_outbox(run)) unkept_.insert(run.first);
  }
  runs_.clear();
  if (!awaited_.empty() || owner_.outbox_is_held()) return;
  for (auto& [target, line] : lines_) hand_over(target, line, false);
  pass_over_gone();
  const bool was_busy = is_busy();
  pages_out_ = false;
  if (was_busy) page_out();
  ask_for_paged();
  tell_if_stuck();
  if (was_busy) owner_.outbox_moved();
}

// What was for queues that are gone has come as far as it ever will.
void Outbox::pass_over_gone() {
  bool moved = false;
  for (auto at = lines_.begin(); at != lines_.end();) {
    Line& line = at->second;
    while (line.gone && !line.owed.empty() && line.owed.front() < unsafe_from()) {
      arrived(line.owed.front());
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
  if (moved) owner_.outbox_moved();
}

bool Outbox::is_open(const Line& line) const {
  return !line.gone && !line.vacant && !shared_.down_.contains(line.address.node);
}

void Outbox::hand_over(Qid target, Line& line, bool at_once) {
  // A target that takes nothing keeps what it is sent in its memory.
  if (!is_open(line) || (line.silent && !at_once)) return;
  const std::uint64_t end = at_once ? std::numeric_limits<std::uint64_t>::max() : unsafe_from();
  while (line.sent < line.owed.size() && line.owed[line.sent] < end) {
    auto at = letters_.find(line.owed[line.sent]);
    if (at == letters_.end()) return;  // it is paged out
    auto letter = std::make_unique<Publish>(target);
    letter->epoch = line.epoch;
    letter->source = queue_;
    letter->first_number = line.owed[line.sent];
    std::size_t bytes = 0;
    for (std::uint64_t number = letter->first_number;
         line.sent < line.owed.size() && line.owed[line.sent] == number && number < end &&
         bytes < kLetterBytes && at != letters_.end() && at->first == number;
         ++number, ++line.sent, ++at) {
      bytes += at->second.message->footprint();
      letter->messages.push_back(at->second.message);
    }
    shared_.shard_.post(address_, line.address, std::move(letter));
  }
}

void Outbox::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind != kSettled) return;
  const auto& settled = runtime::letter_cast<Settled>(*letter);
  const auto found = lines_.find(settled.qid);
  if (found == lines_.end()) return;
  Line& line = found->second;
  const std::size_t before = line.sent;
  while (line.sent > 0 && line.owed.front() <= settled.up_to) {
    arrived(line.owed.front());
    line.owed.pop_front();
    --line.sent;
  }
  if (line.sent == before) return;
  line.waited = false;
  if (std::exchange(line.silent, false) || !paged_.empty()) go_on();
  owner_.outbox_moved();
}

void Outbox::arrived(std::uint64_t number) {
  auto at = letters_.begin();
  if (at == letters_.end() || at->first != number) at = letters_.find(number);
  if (at == letters_.end()) {
    const auto paged = paged_.find(number);
    if (--paged->second.missing > 0) return;
    --shared_.paged_;
    return owner_.left_outbox(paged_.extract(paged).mapped().message);
  }
  if (--at->second.missing > 0) return;
  const Letter letter = take(at);
  if (letter.entry) owner_.left_outbox(counted(letter.entry, letter.terms));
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

void Outbox::look_at_progress() {
  for (auto& [target, line] : lines_) {
    line.silent = line.waited && line.sent > 0;
    line.waited = line.sent > 0;
  }
  progress_timer_.reset();
  go_on();
}

// All letters go that no target is about to get: a line sends in order, up to the first that is
// paged out.
void Outbox::page_out() {
  if (progress_timer_ == nullptr) {
    progress_timer_ = shared_.shard_.env().timers().make([this] { look_at_progress(); });
    progress_timer_->start(runtime::kOutboxStallMs / 2);
  }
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
                                    letter.reason, letter.noted, letter.missing});
    ++shared_.paged_;
  }
  const auto stalled = std::find_if(lines_.begin(), lines_.end(), waits);
  if (!first || paged_.empty() || stalled == lines_.end()) return;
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
    std::uint64_t bytes = 0;
    for (std::size_t at = line.sent; at < line.owed.size() && bytes < runtime::kOutboxBytes / 8 &&
                                     reading_.size() < runtime::kOutboxMessages / 4;
         ++at) {
      const auto paged = paged_.find(line.owed[at]);
      if (paged == paged_.end()) break;
      reading_.emplace(paged->second.message.position, paged->first);
      bytes += paged->second.message.facts.body_size + store::kMessageOverhead;
    }
    if (reading_.empty()) continue;
    std::vector<Position> positions;
    positions.reserve(reading_.size());
    for (const auto& [position, number] : reading_) positions.push_back(position);
    return owner_.read_for_outbox(std::move(positions));
  }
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
                         std::move(letter), paged.reason, paged.noted, paged.missing});
  }
  std::set<std::uint64_t> lost;
  for (const auto& [position, number] : asked) {
    if (paged_.erase(number) > 0) lost.insert(number);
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
    if (run.is_end()) next_ = used_up_to_ = std::max(used_up_to_, run.first);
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
    next_ = std::max(next_, number + 1);
  }
}

bool Outbox::awaits(std::uint8_t lane) const {
  const auto at = awaited_.lower_bound(store::position_at(lane, 0));
  return at != awaited_.end() && store::lane_of(at->first) == lane;
}

void Outbox::resume(Entry entry, Terms terms) {
  const Awaited awaited = awaited_.extract(entry.position()).mapped();
  MessageRef letter = owner_.letter_of(entry.message(), entry.position(), awaited.reason);
  insert(awaited.number,
         {std::move(entry), terms, std::move(letter), awaited.reason, true, awaited.missing});
  go_on();
}

void Outbox::resume_paged(const store::CountedMessage& message, Terms terms) {
  const Awaited awaited = awaited_.extract(message.position).mapped();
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
