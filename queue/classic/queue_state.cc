#include "queue/classic/queue_state.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "queue/store/backup_page.h"

namespace ringtail::queue {

namespace {

// A position counts in the lower bits (a million million messages a day for ten years) and has how
// far its level is below the highest above them.
constexpr unsigned kLevelShift = 55;
constexpr Position kNumberMask = (Position{1} << kLevelShift) - 1;
// Messages of a high priority for each normal one, in a weighted order.
constexpr std::uint8_t kHighPriorityWeight = 2;

store::CountedMessage counted_entry(const Entry& entry, Terms terms) {
  const Message& message = *entry.message();
  return {entry.position(), {message.body_size(), message.traits().persistent, terms.expires()}};
}

// Takes time in proportion to what it removes, unless one of those is behind one that stays.
void remove_from_zone(EntryFifo& entries, Expiries& expiries, const store::RangeSet& numbers,
                      std::uint64_t highest, std::vector<store::CountedMessage>& removed) {
  const auto goes = [&](const Entry& one) {
    return numbers.contains(one.position() & kNumberMask);
  };
  const auto pop = [&](Terms& terms) {
    terms = expiries.of_front(entries.front().position());
    expiries.popped(entries.front().position());
    return entries.pop();
  };
  Terms terms;
  while (!entries.empty() && goes(entries.front())) {
    const Entry entry = pop(terms);
    removed.push_back(counted_entry(entry, terms));
  }
  bool has_more = false;
  entries.visit_above(0, [&](const Entry& one) {
    has_more = goes(one);
    return !has_more && (one.position() & kNumberMask) < highest;
  });
  if (!has_more) return;
  EntryFifo kept;
  Expiries kept_expiries;
  for (Position before = 0; !entries.empty();) {
    Entry entry = pop(terms);
    if (goes(entry)) {
      removed.push_back(counted_entry(entry, terms));
      continue;
    }
    kept_expiries.pushed(entry.position(), std::exchange(before, entry.position()), terms);
    kept.push(std::move(entry));
  }
  entries = std::move(kept);
  expiries = std::move(kept_expiries);
}

void remove_returned(ReturnedMessages& returned, const store::RangeSet& numbers,
                     std::vector<store::CountedMessage>& removed) {
  const auto goes = [&](const ReturnedMessages::Returned& one) {
    return numbers.contains(one.entry.position() & kNumberMask);
  };
  std::vector<ReturnedMessages::Returned> kept;
  for (auto left = std::ranges::count_if(returned.all(), goes); left > 0;) {
    ReturnedMessages::Returned one = returned.take_first();
    if (goes(one)) {
      removed.push_back(counted_entry(one.entry, one.terms));
      --left;
    } else {
      kept.push_back(std::move(one));
    }
  }
  for (ReturnedMessages::Returned& one : kept) returned.add(std::move(one));
}

}  // namespace

QueueState::QueueState(std::uint8_t max_priority, Ordering ordering) {
  if (ordering == Ordering::kByTime) {
    schedule_ = std::make_unique<Schedule>();
    simple_ = false;
    return;
  }
  if (max_priority == 0) return;
  upper_ = std::make_unique<Upper>(max_priority);
  upper_->weighted = ordering == Ordering::kWeighted;
  simple_ = false;
}

QueueState::Line* QueueState::Upper::highest() {
  for (std::size_t word = occupied.size(); word-- > 0;) {
    if (occupied[word] == 0) continue;
    const auto bit = static_cast<std::size_t>(63 - std::countl_zero(occupied[word]));
    return &lines[word * 64 + bit];
  }
  return nullptr;
}

std::uint8_t QueueState::level_of(std::uint8_t priority) const {
  if (upper_ == nullptr) return 0;
  return static_cast<std::uint8_t>(std::min<std::size_t>(priority, upper_->lines.size()));
}

Position QueueState::position_of(std::uint8_t level) {
  const Position position = next_position_++;
  if (upper_ == nullptr) return position;
  return static_cast<Position>(upper_->lines.size() - level) << kLevelShift | position;
}

Position QueueState::next_position(std::uint8_t priority) const {
  if (upper_ == nullptr) return next_position_;
  return static_cast<Position>(upper_->lines.size() - level_of(priority)) << kLevelShift |
         next_position_;
}

Position QueueState::push(MessageRef message, Terms terms, std::uint8_t priority) {
  if (schedule_ != nullptr) [[unlikely]] {
    const Position position = next_position_++;
    add_to_schedule(Entry(std::move(message), position), terms);
    return position;
  }
  const std::uint8_t level = level_of(priority);
  const Position position = position_of(level);
  Line& line = level == 0 ? lowest_ : upper_->lines[level - 1U];
  if (level > 0) {
    upper_->pushed(level - 1U);
    simple_ = false;
  }
  ready_bytes_ += message->body_size();
  ++ready_;
  if (terms.expires()) {
    ++ready_expiring_;
    simple_ = false;
  }
  line.in->expiries.pushed(position, upper_ == nullptr ? position - 1 : line.last, terms);
  line.last = position;
  line.in->entries.push(Entry(std::move(message), position));
  return position;
}

Entry QueueState::pass(MessageRef message, std::uint8_t priority) {
  RT_DCHECK(ready() == 0 || store::is_key_carrier(*message), "a message must not overtake others");
  return Entry(std::move(message), position_of(level_of(priority)));
}

// A head that is paged out is awaited, so that the order does not depend on what is in memory.
bool QueueState::yields_to_lowest(const Line& upper) const {
  if (upper_->streak < kHighPriorityWeight || lowest_.empty() || upper.head.entries.empty())
    return false;
  return lowest_.head.entries.empty() || (lowest_.head.entries.front().position() & kNumberMask) <
                                             (upper.head.entries.front().position() & kNumberMask);
}

bool QueueState::returned_comes_first(const Line& line) const {
  if (returned_.empty()) return false;
  if (returned_.preferred() || (upper_ != nullptr && upper_->weighted)) return true;
  const Position returned = returned_.first().entry.position();
  if (!line.head.entries.empty()) return returned < line.head.entries.front().position();
  if (line.empty()) return true;
  // What is paged out has a level too: what came back may be of a lower one.
  const auto lane = upper_ == nullptr || &line == &lowest_
                        ? lanes() - 1
                        : lanes() - 2 - static_cast<std::size_t>(&line - upper_->lines.data());
  return returned >> kLevelShift <= lane;
}

bool QueueState::first_is_here() const {
  if (schedule_ != nullptr) [[unlikely]]
    return knows_all_ && schedule_->first_is_here();
  const Line& line = first_line();
  if (returned_comes_first(line)) return !returned_.first().entry.message()->body_released();
  return !line.head.entries.empty();
}

Entry QueueState::take_any(Terms& terms) {
  if (schedule_ != nullptr) [[unlikely]] {
    --ready_;
    Entry entry = schedule_->take(terms);
    if (terms.expires()) --ready_expiring_;
    ready_bytes_ = ready_ == 0 ? 0 : ready_bytes_ - entry.message()->body_size();
    return entry;
  }
  Line& line = first_line();
  if (returned_comes_first(line)) {
    Returned returned = returned_.take_first();
    terms = returned.terms;
    if (terms.expires()) --ready_expiring_;
    ready_bytes_ -= returned.entry.message()->body_size();
    --ready_;
    simple_ = is_simple();
    return std::move(returned.entry);
  }
  if (upper_ != nullptr && upper_->weighted) {
    if (&line == &lowest_) {
      upper_->streak = 0;
    } else if (upper_->streak < kHighPriorityWeight) {
      ++upper_->streak;
    }
  }
  return take_fresh(line.head.entries.front().position(), terms);
}

Entry QueueState::take_fresh(Position up_to, Terms& terms) {
  Line& line = line_at(static_cast<std::uint8_t>(up_to >> kLevelShift));
  if (line.head.entries.empty() || line.head.entries.front().position() > up_to) return {};
  Entry entry = line.head.entries.pop();
  --ready_;
  ready_bytes_ -= entry.message()->body_size();
  if (ready_expiring_ != 0) {
    terms = line.head.expiries.of_front(entry.position());
    if (terms.expires()) --ready_expiring_;
    line.head.expiries.popped(entry.position());
  }
  if (line.head.entries.empty()) advance(line);
  simple_ = is_simple();
  return entry;
}

// Nothing is left of the line's head.
void QueueState::advance(Line& line) {
  if (line.paged > 0) return;
  if (line.tail != nullptr) {
    line.head.entries = std::move(line.tail->entries);
    line.head.expiries = std::move(line.tail->expiries);
    line.tail.reset();
    line.in = &line.head;
  }
  if (!line.head.entries.empty() || &line == &lowest_) return;
  upper_->emptied(static_cast<std::size_t>(&line - upper_->lines.data()));
}

const Entry& QueueState::front() const {
  RT_DCHECK(can_take(), "the front of nothing");
  if (schedule_ != nullptr) [[unlikely]]
    return schedule_->front();
  const Line& line = first_line();
  return returned_comes_first(line) ? returned_.first().entry : line.head.entries.front();
}

Terms QueueState::front_terms() const {
  RT_DCHECK(can_take(), "the terms of nothing");
  if (schedule_ != nullptr) [[unlikely]]
    return schedule_->front_terms();
  const Line& line = first_line();
  return returned_comes_first(line)
             ? returned_.first().terms
             : line.head.expiries.of_front(line.head.entries.front().position());
}

void QueueState::put_back(Entry entry, Terms terms, bool redelivered) {
  RT_DCHECK(entry && (entry.position() & kNumberMask) < next_position_,
            "put back what was never taken");
  if (redelivered) entry.mark_redelivered();
  simple_ = false;
  ++ready_;
  ready_bytes_ += entry.message()->body_size();
  if (terms.expires()) ++ready_expiring_;
  returned_.add({std::move(entry), terms});
}

std::vector<EntryFifo> QueueState::take_all() {
  std::vector<EntryFifo> all;
  const auto take_zone = [&all](Zone& zone) {
    zone.expiries.clear();
    if (!zone.entries.empty()) all.push_back(std::move(zone.entries));
  };
  const auto take_line = [&](Line& line) {
    take_zone(line.head);
    if (line.tail != nullptr) take_zone(*line.tail);
    line.tail.reset();
    line.in = &line.head;
    line.paged = 0;
  };
  take_line(lowest_);
  if (schedule_ != nullptr) {
    all.push_back(schedule_->take_all());
    unknown_ = {};
    knows_all_ = true;
  }
  if (upper_ != nullptr) {
    for (Line& line : upper_->lines) take_line(line);
    upper_->occupied = {};
    upper_->streak = 0;
  }
  if (!returned_.empty()) all.push_back(returned_.take_all());
  ready_ = 0;
  ready_bytes_ = 0;
  ready_expiring_ = 0;
  paged_ = 0;
  simple_ = is_simple();
  return all;
}

std::vector<store::CountedMessage> QueueState::remove_resident(const store::RangeSet& numbers,
                                                               std::uint64_t highest) {
  std::vector<store::CountedMessage> removed;
  if (schedule_ != nullptr) {
    schedule_->visit_above(numbers.begin()->first - 1, [&](const Entry& entry, Terms terms) {
      if (numbers.contains(entry.position())) removed.push_back(counted_entry(entry, terms));
      return entry.position() < highest;
    });
    for (const store::CountedMessage& one : removed) {
      withdraw(Schedule::due_of(*schedule_->find_here(one.position)), one.facts.body_size,
               one.facts.expires);
    }
    return removed;
  }
  remove_returned(returned_, numbers, removed);
  for (std::size_t lane = 0; lane < lanes(); ++lane) {
    Line& line = line_at(static_cast<std::uint8_t>(lane));
    for (Zone* const zone : {&line.head, line.tail.get()}) {
      if (zone != nullptr)
        remove_from_zone(zone->entries, zone->expiries, numbers, highest, removed);
    }
    if (line.paged == 0 && line.tail_size() == 0) {
      line.tail.reset();
      line.in = &line.head;
    }
    if (line.head.entries.empty()) advance(line);
  }
  for (const store::CountedMessage& one : removed) {
    --ready_;
    ready_bytes_ -= one.facts.body_size;
    if (one.facts.expires) --ready_expiring_;
  }
  simple_ = is_simple();
  return removed;
}

// --- paging -------------------------------------------------------------------------------------

const QueueState::Line& QueueState::line_at(std::uint8_t lane) const {
  RT_CHECK(lane < lanes(), "a lane that the queue does not have");
  const std::size_t level = lanes() - 1 - lane;
  return level == 0 ? lowest_ : upper_->lines[level - 1];
}

bool QueueState::has_tail() const {
  if (schedule_ != nullptr) return paged_ > 0 || schedule_->has_tail();
  if (lowest_.tail != nullptr) return true;
  return upper_ != nullptr && std::any_of(upper_->lines.begin(), upper_->lines.end(),
                                          [](const Line& line) { return line.tail != nullptr; });
}

std::uint64_t QueueState::waiting_bytes() const {
  if (schedule_ != nullptr) return schedule_->here_bytes();
  const auto bytes_of = [](const Line& line) {
    return line.head.entries.bytes() + (line.tail == nullptr ? 0 : line.tail->entries.bytes());
  };
  std::uint64_t bytes = bytes_of(lowest_);
  if (upper_ != nullptr) {
    for (const Line& line : upper_->lines) bytes += bytes_of(line);
  }
  return bytes;
}

HeadLimit QueueState::with_first(std::uint8_t lane, HeadLimit keep) const {
  const EntryFifo& head = line_at(lane).head.entries;
  if (head.empty()) return keep;
  return {std::max<std::size_t>(keep.messages, 1),
          std::max<std::uint64_t>(keep.bytes, head.front().message()->budgeted_size())};
}

std::uint64_t QueueState::head_end(std::uint8_t lane) const {
  return line_at(lane).head.entries.last_position() & kNumberMask;
}

EntryFifo QueueState::page_out_head(std::uint8_t lane, HeadLimit keep) {
  Line& line = line_at(lane);
  EntryFifo out = line.head.entries.split_off(keep.messages, keep.bytes);
  if (out.empty()) return out;
  line.head.expiries.split_from(out.front().position());
  if (line.tail == nullptr) line.tail = std::make_unique<Zone>();
  line.in = line.tail.get();
  line.paged += out.size();
  paged_ += out.size();
  simple_ = false;
  return out;
}

void QueueState::begin_tail(std::uint8_t lane, HeadLimit keep) {
  Line& line = line_at(lane);
  RT_CHECK(line.tail == nullptr && line.paged == 0, "a second tail");
  keep = with_first(lane, keep);
  EntryFifo rest = line.head.entries.split_off(keep.messages, keep.bytes);
  if (rest.empty()) return;
  line.tail = std::make_unique<Zone>();
  const Position first = rest.front().position();
  line.tail->entries = std::move(rest);
  line.tail->expiries = line.head.expiries.split_from(first);
  line.in = line.tail.get();
  simple_ = false;
}

EntryFifo QueueState::page_out(std::uint8_t lane, std::uint64_t up_to, std::size_t limit) {
  EntryFifo out;
  Line& line = line_at(lane);
  if (line.tail == nullptr) return out;
  EntryFifo& entries = line.tail->entries;
  while (!entries.empty() && out.size() < limit &&
         (entries.front().position() & kNumberMask) <= up_to) {
    Entry entry = entries.pop();
    line.tail->expiries.popped(entry.position());
    out.push(std::move(entry));
  }
  line.paged += out.size();
  paged_ += out.size();
  return out;
}

void QueueState::page_in(MessageRef message, Position position, Terms terms, bool redelivered) {
  Line& line = line_at(static_cast<std::uint8_t>(position >> kLevelShift));
  RT_CHECK(line.paged > 0, "more comes back than was paged out");
  --line.paged;
  --paged_;
  const Position before =
      line.head.entries.empty() ? position - 1 : line.head.entries.last_position();
  line.head.expiries.pushed(position, before, terms);
  line.head.entries.push(Entry(std::move(message), position, redelivered));
  if (line.paged == 0 && line.tail_size() == 0) {
    line.tail.reset();
    line.in = &line.head;
  }
}

void QueueState::page_lost(std::uint8_t lane, std::uint64_t body_size, bool expires) {
  Line& line = line_at(lane);
  RT_CHECK(line.paged > 0, "more is lost than was paged out");
  --line.paged;
  --paged_;
  --ready_;
  ready_bytes_ -= body_size;
  if (expires) --ready_expiring_;
  if (line.head.entries.empty()) return advance(line);
  if (line.paged == 0 && line.tail_size() == 0) {
    line.tail.reset();
    line.in = &line.head;
  }
}

void QueueState::restore_paged(std::uint8_t lane, std::uint64_t count, std::uint64_t bytes,
                               std::uint64_t expiring) {
  if (count == 0) return;
  paged_ += count;
  ready_ += count;
  ready_bytes_ += bytes;
  ready_expiring_ += expiring;
  if (schedule_ != nullptr) {
    unknown_ = {static_cast<std::int64_t>(count), static_cast<std::int64_t>(bytes)};
    knows_all_ = false;
    return;
  }
  Line& line = line_at(lane);
  RT_CHECK(line.empty(), "a line that is restored too late");
  line.paged = count;
  line.tail = std::make_unique<Zone>();
  line.in = line.tail.get();
  if (&line != &lowest_) upper_->pushed(static_cast<std::size_t>(&line - upper_->lines.data()));
  simple_ = false;
}

void QueueState::restore(MessageRef message, Position position, Terms terms, bool redelivered) {
  if (schedule_ != nullptr) {
    return add_to_schedule(Entry(std::move(message), position, redelivered), terms);
  }
  Line& line = line_at(static_cast<std::uint8_t>(position >> kLevelShift));
  if (&line != &lowest_) {
    upper_->pushed(static_cast<std::size_t>(&line - upper_->lines.data()));
    simple_ = false;
  }
  ++ready_;
  ready_bytes_ += message->body_size();
  if (terms.expires()) {
    ++ready_expiring_;
    simple_ = false;
  }
  line.in->expiries.pushed(position, line.last, terms);
  line.last = position;
  line.in->entries.push(Entry(std::move(message), position, redelivered));
}

void QueueState::visit_above(std::uint64_t above, const Visit& visit) const {
  const auto visit_zone = [&](const Zone& zone, Position lane) {
    bool more = true;
    zone.entries.visit_above(lane << kLevelShift | above, [&](const Entry& entry) {
      more = visit(entry, zone.expiries.of(entry.position()), Whereabouts::kWaiting);
      return more;
    });
    return more;
  };
  if (schedule_ != nullptr) {
    return schedule_->visit_above(above, [&](const Entry& entry, Terms terms) {
      return visit(entry, terms, Whereabouts::kWaiting);
    });
  }
  for (std::size_t lane = 0; lane < lanes(); ++lane) {
    const Line& line = line_at(static_cast<std::uint8_t>(lane));
    if (visit_zone(line.head, lane) && line.tail != nullptr) visit_zone(*line.tail, lane);
  }
  for (const Returned& returned : returned_.all()) {
    if ((returned.entry.position() & kNumberMask) > above) {
      visit(returned.entry, returned.terms, Whereabouts::kCameBack);
    }
  }
}

void QueueState::visit_head(Position after, std::size_t returned_max,
                            const VisitReady& visit) const {
  const auto lane = static_cast<std::uint8_t>(after >> kLevelShift);
  for (const Returned* returned : returned_.first_behind(after, returned_max)) {
    if (!visit(returned->entry, returned->terms)) return;
  }
  const Zone& head = line_at(lane).head;
  head.entries.visit_above(
      after, [&](const Entry& entry) { return visit(entry, head.expiries.of(entry.position())); });
}

void QueueState::visit_tail(Position after, const VisitReady& visit) const {
  const Zone* tail = line_at(static_cast<std::uint8_t>(after >> kLevelShift)).tail.get();
  if (tail == nullptr) return;
  tail->entries.visit_above(
      after, [&](const Entry& entry) { return visit(entry, tail->expiries.of(entry.position())); });
}

// --- by time -------------------------------------------------------------------------------------

void QueueState::add_to_schedule(Entry entry, Terms terms) {
  ++ready_;
  ready_bytes_ += entry.message()->body_size();
  if (terms.expires()) ++ready_expiring_;
  schedule_->push(std::move(entry), terms);
}

void QueueState::withdraw(Due due, std::uint64_t body_size, bool expires) {
  if (!schedule_->remove(due)) --paged_;
  --ready_;
  if (expires) --ready_expiring_;
  ready_bytes_ = ready_ == 0 ? 0 : ready_bytes_ - body_size;
}

EntryFifo QueueState::page_out_late(HeadLimit keep, std::uint64_t up_to, std::size_t limit) {
  if (!knows_all_) return {};
  EntryFifo out = schedule_->page_out(keep, up_to, limit);
  paged_ += out.size();
  return out;
}

void QueueState::page_in_head(std::vector<Entry>& entries) {
  for (Entry& entry : entries) {
    if (schedule_->page_in(std::move(entry))) --paged_;
  }
  // Of what a damaged file has lost the sizes are lost, too: they count until nothing is ready.
  schedule_->head_is_here([this] {
    --paged_;
    --ready_;
    --ready_expiring_;
  });
  if (ready_ == 0) ready_bytes_ = 0;
}

void QueueState::found(std::uint64_t due_ms, std::uint64_t number, std::uint64_t body_size) {
  --unknown_.count;
  unknown_.bytes -= static_cast<std::int64_t>(body_size);
  schedule_->push_paged(Due::of(due_ms, number, body_size));
}

void QueueState::found_letter(std::uint64_t body_size) {
  --unknown_.count;
  unknown_.bytes -= static_cast<std::int64_t>(body_size);
  --paged_;
  --ready_;
  --ready_expiring_;
  ready_bytes_ -= body_size;
}

std::int64_t QueueState::found_all() {
  const Unknown lost = std::exchange(unknown_, {});
  const auto count = static_cast<std::uint64_t>(lost.count);  // wraps where it is below 0
  paged_ -= count;
  ready_ -= count;
  ready_expiring_ -= count;
  ready_bytes_ -= static_cast<std::uint64_t>(lost.bytes);
  schedule_->end_push_paged();
  knows_all_ = true;
  return lost.count;
}

}  // namespace ringtail::queue
