#include "queue/classic/standby/sweeper.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace ringtail::queue {

namespace {

constexpr std::size_t kSweptPerTurn = 4096;
// Beyond this many numbers, seeking is cheaper than reading on.
constexpr std::uint64_t kSweepSeekDistance = 1024;
// A delay queue's messages leave in any order. Ranges up to this length are read one by one.
constexpr std::uint64_t kScatteredRangeMax = 64;
constexpr std::uint64_t kScatteredReadBytes = std::uint64_t{4} * 1024 * 1024;
constexpr std::uint64_t kScatteredReadMessages = 256;

}  // namespace

Sweeper::Sweeper(QueueParts& queue, store::RangeSet numbers)
    : queue_(queue), numbers_(std::move(numbers)) {
  for (const auto& [first, last] : numbers_) highest_ = last;
}

BacklogWalk::Step Sweeper::advance() {
  using Step = BacklogWalk::Step;
  const QueueState& state = queue_.core.state;
  if (!state.knows_all() || queue_.dead_letters.is_incomplete()) return Step::kLater;
  if (!std::exchange(started_, true)) {
    unpark_all();
    if (purge_if_all()) return Step::kDone;
  }
  // In each turn, because the pager may have loaded some since the last.
  sweep_memory();
  for (const store::StoredMessage& one : std::exchange(loaded_, {})) remove_paged(one);
  if (scattered_ != nullptr && scattered_->is_busy()) return Step::kLater;
  for (std::size_t budget = kSweptPerTurn; budget > 0;) {
    const store::RangeSet::Range range = next_range();
    if (range.first > range.last) return Step::kDone;
    if (state.by_time() && range.last - range.first < kScatteredRangeMax) {
      read_scattered();
      return Step::kLater;
    }
    if (const Step step = read_range(range, budget); step != Step::kDone) return step;
  }
  queue_.core.ask_turn();
  return Step::kLater;
}

// A former primary may have some. They are parked again when the queue next delivers.
void Sweeper::unpark_all() {
  QueueCore& core = queue_.core;
  while (core.parked != nullptr && !core.parked->empty()) core.unpark(core.parked->take_first());
  if (core.turns != nullptr) core.turns->keep_if([](Position) { return false; });
}

bool Sweeper::purge_if_all() {
  if (queue_.core.state.paged() == 0 || numbers_.empty() || numbers_.begin()->first > 1 ||
      numbers_.begin()->last < queue_.core.last_number()) {
    return false;
  }
  queue_.discard_ready();
  queue_.backing.purged(queue_.busy_messages());
  return true;
}

void Sweeper::sweep_memory() {
  if (numbers_.empty()) return;
  for (const store::CountedMessage& one : queue_.core.state.remove_resident(numbers_, highest_)) {
    swept_.add(store::number_of(one.position), store::number_of(one.position));
    queue_.backing.removed(one);
  }
}

store::RangeSet::Range Sweeper::next_range() const {
  const QueueState& state = queue_.core.state;
  constexpr store::RangeSet::Range kNone{1, 0};
  if (state.paged() == 0) return kNone;
  std::uint64_t lowest_paged = state.by_time() ? 1 : UINT64_MAX;
  for (std::size_t at = 0; at < state.lanes() && !state.by_time(); ++at) {
    const auto lane = static_cast<std::uint8_t>(at);
    if (state.paged(lane) == 0) continue;
    lowest_paged =
        std::min(lowest_paged, queue_.backing.store()->loader().next_to_load(lane).value_or(1));
  }
  for (std::uint64_t first = std::max(reached_ + 1, lowest_paged);;) {
    const auto wanted = numbers_.at_or_behind(first);
    if (wanted == numbers_.end()) return kNone;
    first = std::max(first, wanted->first);
    const std::uint64_t last = std::min(wanted->last, queue_.backing.written());
    const auto swept = swept_.at_or_behind(first);
    if (swept == swept_.end()) return {first, last};
    if (swept->first > first) return {first, std::min(last, swept->first - 1)};
    first = swept->last + 1;
  }
}

BacklogWalk::Step Sweeper::read_range(store::RangeSet::Range range, std::size_t& budget) {
  using Next = store::BacklogReader::Next;
  if (reader_ == nullptr || range.first > reached_ + kSweepSeekDistance) {
    reader_ = MasterPort(queue_).read_backlog(range.first - 1, [this] { queue_.core.ask_turn(); });
  }
  reached_ = range.first - 1;
  reader_->skip(reached_);
  while (budget > 0) {
    --budget;
    const Next next = reader_->look(range.last);
    if (next == Next::kLater) return BacklogWalk::Step::kLater;
    if (next == Next::kNever) return BacklogWalk::Step::kFailed;
    if (next == Next::kNothing) {
      reached_ = range.last;
      break;
    }
    const store::StoredMessage message = reader_->take();
    reached_ = store::number_of(message.position);
    remove_paged(message);
  }
  return BacklogWalk::Step::kDone;
}

void Sweeper::read_scattered() {
  const std::uint64_t wanted = std::clamp<std::uint64_t>(
      kScatteredReadBytes / mean_ready_size(queue_.core.state), 1, kScatteredReadMessages);
  // A delay queue has one lane, so a position is the message's number.
  std::vector<Position> positions;
  while (positions.size() < wanted) {
    const store::RangeSet::Range range = next_range();
    if (range.first > range.last || range.last - range.first >= kScatteredRangeMax) break;
    positions.push_back(reached_ = range.first);
  }
  if (scattered_ == nullptr) {
    scattered_ = std::make_unique<store::ScatteredReader>(*queue_.backing.store());
  }
  scattered_->read(std::move(positions), [this](std::vector<store::StoredMessage>& messages) {
    loaded_ = std::move(messages);
    queue_.core.ask_turn();
  });
}

// Segments also hold messages that are in memory, and dead letters in transit.
void Sweeper::remove_paged(const store::StoredMessage& message) {
  QueueState& state = queue_.core.state;
  const std::uint64_t number = store::number_of(message.position);
  if (swept_.contains(number) || queue_.dead_letters.has(message.position)) return;
  const store::MessageFacts facts =
      store::facts_of(*message.message, queue_.backing.terms_of(message));
  if (state.by_time()) {
    if (!withdraw_paged(message, facts)) return;
  } else {
    const std::uint8_t lane = store::lane_of(message.position);
    store::BacklogLoader& loader = queue_.backing.store()->loader();
    const std::uint64_t first_paged = loader.next_to_load(lane).value_or(1);
    if (state.paged(lane) == 0 || number < first_paged) return;
    // A load in progress expects more messages than are left, so its result is discarded.
    if (loader.loading(lane)) loader.paged_from(store::position_at(lane, first_paged));
    state.page_lost(lane, facts.body_size, facts.expires);
  }
  queue_.backing.removed({message.position, facts});
}

bool Sweeper::withdraw_paged(const store::StoredMessage& message,
                             const store::MessageFacts& facts) {
  QueueState& state = queue_.core.state;
  const Terms terms = queue_.backing.terms_of(message);
  std::optional<Due> due = state.schedule().find_near(
      Due::of(terms.expires() ? terms.expires_at_ms() : 0, message.position, facts.body_size));
  // The wall clock was stepped after the message was stored.
  if (!due) {
    state.schedule().visit_from({}, [&](Due one) {
      if (one.number == message.position) due = one;
      return !due;
    });
  }
  if (due) state.withdraw(*due, facts.body_size, facts.expires);
  return due.has_value();
}

}  // namespace ringtail::queue
