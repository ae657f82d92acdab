#include "queue/classic/standby/follower.h"

#include <algorithm>
#include <utility>

#include "queue/classic/enqueue.h"
#include "queue/classic/features/row_times.h"
#include "queue/classic/standby/standby_row.h"

namespace ringtail::queue {

namespace {

runtime::Status malformed_feed(const char* what) { return {runtime::Code::kInvalid, what}; }

}  // namespace

runtime::Status Follower::begin(const wire::FeedCall& call) {
  wire::FeedPage page;
  store::RangeSet removed;
  std::vector<CopiedMessage> messages;
  if (!page.ParseFromString(call.page())) return malformed_feed("the page is malformed");
  if (!take_feed_ranges(call.removals(), removed)) {
    return malformed_feed("the removals are malformed");
  }
  RT_TRY(read_page(page, messages));
  if (page.has_delivered()) delivered_ = page.delivered();
  if (!removed.empty()) sweeper_ = std::make_unique<Sweeper>(queue_, std::move(removed));
  if (messages.empty()) return {};

  // Before the messages, so that none survives a crash without its redelivered flag.
  StandbyRow row = StandbyRow::of(queue_.core.tables);
  row.fed = std::max(row.fed, messages.back().number);
  row.delivered = messages.back().number;
  queue_.backing.write_row(row.encode());
  add_copies(queue_, messages);
  return {};
}

runtime::Status Follower::read_page(const wire::FeedPage& page,
                                    std::vector<CopiedMessage>& messages) {
  const QueueCore& core = queue_.core;
  std::uint64_t before = 0;
  for (const wire::CopiedMessage& one : page.messages()) {
    if (one.number() <= std::exchange(before, one.number()) || before >= store::kNumberMask) {
      return malformed_feed("the numbers of the messages do not ascend");
    }
    if (one.number() <= core.last_number()) continue;
    store::ByteReader content(runtime::as_bytes(one.content()));
    MessageRef message = store::get_content(content);
    if (!message || !content.at_end() || !message->traits().persistent) {
      return malformed_feed("a message is malformed");
    }
    const std::uint64_t now = core.now_ms();
    const Terms terms = one.has_time_left_ms()
                            ? Terms::expiring_at(now + std::min(one.time_left_ms(), ~now))
                            : Terms();
    messages.push_back({one.number(), std::move(message), terms});
  }
  // The time in transit counts as a difference of the clocks, so no time comes early.
  const std::uint64_t offset_ms = core.shard.env().clock().wall_ms() - page.clock_ms();
  for (const std::string& bytes : page.rows()) {
    store::ByteReader in(runtime::as_bytes(bytes));
    SideRow& row = rows_.emplace_back();
    if (!take_side_row(in, row) || !in.at_end() || row.table == SideTable::kStandby) {
      return malformed_feed("a row is malformed");
    }
    translate_times(row, [offset_ms](std::uint64_t at_ms) { return at_ms + offset_ms; });
  }
  return {};
}

BacklogWalk::Step Follower::advance() {
  const QueueCore& core = queue_.core;
  if (core.ring != nullptr && core.ring->messages_under_way() > 0) return BacklogWalk::Step::kLater;
  for (SideRow& row : std::exchange(rows_, {})) queue_.backing.write_row(std::move(row));
  if (sweeper_ != nullptr) {
    const BacklogWalk::Step step = sweeper_->advance();
    if (step != BacklogWalk::Step::kDone) return step;
  }
  StandbyRow row = StandbyRow::of(core.tables);
  row.delivered = delivered_.value_or(row.delivered);
  queue_.backing.write_row(row.encode());
  return BacklogWalk::Step::kDone;
}

}  // namespace ringtail::queue
