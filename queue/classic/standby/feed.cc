#include "queue/classic/standby/feed.h"

#include <algorithm>
#include <utility>

#include "queue/classic/enqueue.h"
#include "queue/classic/standby/standby_row.h"
#include "queue/store/backup_page.h"

namespace ringtail::queue {

namespace {

constexpr std::size_t kFedRangeBytes = sizeof(store::RangeSet::Range);

// No message above the result was delivered, here or at the other site.
std::uint64_t last_delivered(const QueueParts& queue) {
  const std::uint64_t elsewhere = StandbyRow::of(queue.core.tables).delivered;
  return std::min(std::max(elsewhere, queue.dispatcher.flags().highest_delivered()),
                  queue.core.last_number());
}

bool has_uncommitted_messages(const QueueCore& core) {
  return core.ring != nullptr && core.ring->messages_under_way() > 0;
}

bool has_work_in_progress(const QueueParts& queue) {
  const Outbox* const outbox = queue.dead_letters.outbox();
  return queue.dispatcher.unacked().count() > 0 || (outbox != nullptr && !outbox->empty()) ||
         has_uncommitted_messages(queue.core);
}

}  // namespace

Feed::Feed(QueueParts& queue, std::uint64_t after)
    : queue_(queue),
      walk_(port_, queue.core.services.stores, [&queue] { queue.core.ask_turn(); }),
      memory_(queue.core.services.stores->memory().pools().feeds, queue.core.record->vhost),
      copied_(after),
      sent_(after) {
  queue_.core.tap = this;
}

Feed::~Feed() { queue_.core.tap = nullptr; }

// --- reading ------------------------------------------------------------------------------------

BacklogWalk::Step Feed::read(const wire::FeedCall& call, wire::FeedResult& result) {
  using Step = BacklogWalk::Step;
  const auto limit = static_cast<std::size_t>(call.bytes());
  if (call.final() && queue_.core.is_frozen()) {
    if (!has_uncommitted_messages(queue_.core)) store_last_number();
    if (has_uncommitted_messages(queue_.core)) return Step::kLater;
  }
  if (phase_ == Phase::kListing) {
    if (const Step step = list(); step != Step::kDone) return step;
  }
  if (phase_ == Phase::kCopying) {
    if (const Step step = copy(limit, result); step != Step::kDone) return step;
  }
  if (phase_ == Phase::kBroken) return Step::kFailed;
  if (phase_ == Phase::kLive) take_added(limit, result);
  // A deduplication key must not arrive before its message, or it would drop the resend.
  result.set_current(phase_ == Phase::kLive && added_.empty() && take_rows(limit));
  finish(call, result);
  return Step::kDone;
}

// A restart forgets the numbers of transient messages, and the queue would then seem to lack what
// the standby has. Once the standby has been given the last number, that must not change again.
void Feed::store_last_number() {
  const QueueCore& core = queue_.core;
  if (std::exchange(has_last_number_, true)) return;
  if (StandbyRow::of(core.tables).fed >= core.last_number()) return;
  std::vector<CopiedMessage> placeholder{{core.last_number() + 1, store::make_key_carrier({}, true),
                                          Terms::expiring_at(core.now_ms())}};
  add_copies(queue_, placeholder);
}

BacklogWalk::Step Feed::list() {
  if (listed_ < copied_) {
    store::RangeSet alive;
    std::uint64_t next = listed_ + 1;
    const BacklogWalk::Step step = walk_.list(listed_, copied_, alive);
    if (step != BacklogWalk::Step::kDone) return step;
    // These are sent at once, so the budget does not count them.
    for (const auto& [first, last] : alive) {
      if (first > next) removed_.add(next, first - 1);
      next = last + 1;
    }
    if (next <= listed_) removed_.add(next, listed_);
  }
  if (listed_ >= copied_) phase_ = Phase::kCopying;
  return BacklogWalk::Step::kDone;
}

BacklogWalk::Step Feed::copy(std::size_t limit, wire::FeedResult& result) {
  // Many queues are read at once, so none loads a message that the standby has no room for.
  if (weight_ == 0 && copied_ < port_.written() && port_.mean_body_size() > limit) {
    result.set_wanted(port_.mean_body_size());
    return BacklogWalk::Step::kDone;
  }
  std::uint64_t reached = copied_;
  const auto take = [&](Position position, const MessageRef& message, std::uint64_t expires_at_ms) {
    if (result.wanted() != 0) return;
    const std::uint64_t number = store::number_of(position);
    if (number != copied_ + 1) result.set_skipped(true);
    copied_ = number;
    if (!message->traits().persistent) return;
    if (message->footprint() <= limit) {
      return put(number, *message, queue_.backing.terms_of({position, expires_at_ms, false, {}}));
    }
    result.set_wanted(message->footprint());
    --copied_;
  };
  const BacklogWalk::Step step = walk_.read(
      reached, queue_.core.last_number(),
      {weight_, limit, [](Position, const Message& one) { return one.footprint(); }, take});
  if (result.wanted() != 0) {
    walk_.forget();
    return BacklogWalk::Step::kDone;
  }
  if (reached != copied_) result.set_skipped(true);
  copied_ = reached;
  if (step == BacklogWalk::Step::kDone && copied_ >= queue_.core.last_number()) {
    walk_.forget();
    phase_ = Phase::kLive;
    next_row_ = 1;
  }
  return step;
}

void Feed::take_added(std::size_t limit, wire::FeedResult& result) {
  for (; !added_.empty(); added_.pop_front()) {
    const CopiedMessage& first = added_.front();
    const std::size_t size = first.message->footprint();
    if (weight_ + size > limit) return result.set_wanted(buffered_bytes_ > limit ? size : 0);
    put(first.number, *first.message, first.terms);
    weight_ += size;
    buffered_bytes_ -= size;
  }
}

bool Feed::take_rows(std::size_t limit) {
  std::uint64_t highest = 0;
  const auto put_row = [&](const SideRow& row) {
    if (!row.persistent) return;
    store::ByteBuffer out;
    put_side_row(out, row);
    page_.add_rows(std::string(runtime::as_text(out.span())));
    highest = std::max(highest, store::number_of(row.position));
  };
  std::size_t weight = 0;
  for (; !rows_.empty() && weight < limit; rows_.pop_front()) {
    put_row(rows_.front());
    weight += SideTables::bytes_of(rows_.front());
  }
  buffered_bytes_ -= weight;
  // After the changes, because a change that was sent later would replace a newer value.
  if (rows_.empty() && next_row_) {
    next_row_ = queue_.core.tables.visit_range(*next_row_, store::kNumberMask, limit, put_row);
    if (next_row_ == store::kNumberMask) next_row_.reset();
  }
  // A queue drops the keys of numbers that it does not know.
  put_placeholder(std::min(highest, queue_.core.last_number()));
  return rows_.empty() && !next_row_;
}

void Feed::finish(const wire::FeedCall& call, wire::FeedResult& result) {
  const QueueCore& core = queue_.core;
  result.set_busy(has_work_in_progress(queue_));
  if (call.final() && !has_last_number_) result.set_current(false);
  if (call.final() && result.current()) {
    // This queue will follow the other, whose next number must therefore be above all of these.
    put_placeholder(core.last_number());
    page_.set_delivered(last_delivered(queue_));
  }
  if (page_.rows_size() > 0) page_.set_clock_ms(core.shard.env().clock().wall_ms());
  result.set_page(page_.SerializeAsString());
  if (!removed_.empty()) put_feed_ranges(removed_, *result.mutable_removals());
  page_ = {};
  weight_ = removed_bytes_ = 0;
  removed_.clear();
  memory_.set(buffered_bytes_);
}

void Feed::put(std::uint64_t number, const Message& message, Terms terms) {
  wire::CopiedMessage& one = *page_.add_messages();
  one.set_number(number);
  if (terms.expires()) {
    const std::uint64_t at_ms = terms.expires_at_ms();
    one.set_time_left_ms(at_ms - std::min(at_ms, queue_.core.now_ms()));
  }
  store::ByteBuffer content;
  store::put_content(content, message);
  one.set_content(content.data(), content.size());
  sent_ = number;
}

void Feed::put_placeholder(std::uint64_t number) {
  if (number <= sent_) return;
  put(number, *store::make_key_carrier({}, true), Terms::expiring_at(0));
}

// --- changes ------------------------------------------------------------------------------------

bool Feed::charge(std::size_t bytes) {
  if (bytes > memory_.room()) {
    drop_buffer();
    return false;
  }
  buffered_bytes_ += bytes;
  memory_.set(buffered_bytes_ + removed_bytes_);
  return true;
}

void Feed::drop_buffer() {
  if (phase_ != Phase::kLive) return;
  phase_ = Phase::kCopying;
  copied_ = sent_;
  added_ = {};
  rows_ = {};
  buffered_bytes_ = 0;
  memory_.set(removed_bytes_);
}

void Feed::added(CopiedMessage message) {
  if (phase_ == Phase::kLive && charge(message.message->footprint())) {
    added_.push_back(std::move(message));
  }
}

void Feed::row_written(const SideRow& row) {
  if (phase_ != Phase::kLive || !row.persistent || row.table == SideTable::kStandby) return;
  if (charge(SideTables::bytes_of(row))) rows_.push_back(row);
}

void Feed::note_removed(std::uint64_t first, std::uint64_t last) {
  if (phase_ == Phase::kBroken) return;
  removed_.add(first, last);
  if (std::exchange(last_removed_, last) + 1 == first) return;
  if (memory_.room() < kFedRangeBytes) drop_buffer();
  removed_bytes_ += kFedRangeBytes;
  if (memory_.room() < kFedRangeBytes) {
    phase_ = Phase::kBroken;
    removed_.clear();
    removed_bytes_ = 0;
  }
  memory_.set(buffered_bytes_ + removed_bytes_);
}

void Feed::purged(const std::vector<store::CountedMessage>& spared) {
  store::RangeSet kept;
  for (const store::CountedMessage& one : spared) {
    kept.add(store::number_of(one.position), store::number_of(one.position));
  }
  std::uint64_t next = 1;
  for (const auto& [first, last] : kept) {
    if (first > next) note_removed(next, first - 1);
    next = last + 1;
  }
  if (next <= queue_.core.last_number()) note_removed(next, queue_.core.last_number());
}

}  // namespace ringtail::queue
