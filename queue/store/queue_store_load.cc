// Messages of a queue's backlog on their way back into memory.
#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "queue/store/queue_store.h"
#include "queue/store/segment_format.h"

namespace ringtail::queue::store {

using runtime::Code;
using runtime::Status;

bool QueueStore::loading(std::uint8_t lane) const {
  const auto at = cursors_.find(lane);
  return at != cursors_.end() && at->second.loading;
}

std::uint64_t QueueStore::next_to_load(std::uint8_t lane) const {
  const auto at = cursors_.find(lane);
  return at == cursors_.end() ? 0 : number_of(at->second.next);
}

// Where the cursor's next message is: in that segment, or in one behind it. Null: nowhere.
Segment* QueueStore::segment_of(Cursor& cursor) {
  Segment* segment = cursor.segment == 0 ? nullptr : segments_.find(cursor.segment);
  const bool is_over = segment != nullptr && cursor.offset >= segment->state.bytes &&
                       segments_.open(segment->state.lane) != segment;
  if (is_over) next_segment(cursor, *segment);
  if (segment != nullptr && !is_over) return segment;
  // What was left of it died meanwhile, or its numbers lie further on.
  segment = segments_.at_or_behind(cursor.next);
  cursor.segment = segment == nullptr ? 0 : segment->state.number;
  cursor.offset = 0;
  return segment;
}

void QueueStore::load(std::uint8_t lane, std::size_t octets, std::uint64_t limit) {
  if (!failure_.ok() || !damage_.ok() || limit == 0 || shared_.closing()) return;
  const auto at = cursors_.find(lane);
  RT_CHECK(at != cursors_.end(), "a load from a lane that has nothing paged out");
  Cursor& cursor = at->second;
  if (cursor.loading) return;
  const Segment* segment = segment_of(cursor);
  if (segment != nullptr && cursor.offset == 0) {
    cursor.offset = segment->block_of(number_of(cursor.next)).begin;
  }
  if (segment == nullptr || cursor.offset >= segment->written) {
    damaged({Code::kCorrupt, files_.directory() +
                                 ": the segments hold fewer messages than the index "
                                 "says"});
    return;
  }
  cursor.loading = true;
  cursor.limit = limit;
  cursor.load = ++last_load_;
  const std::uint64_t left = segment->written - cursor.offset;
  const std::uint64_t wanted = std::max<std::uint64_t>(octets, cursor.needs);
  const auto size = static_cast<std::size_t>(std::min(wanted, left));
  loading_bytes_ += size;
  files_.read_segment(cursor.segment, cursor.offset, size,
                      [this, lane, size, load = cursor.load](const Status& status,
                                                             std::vector<std::uint8_t>& bytes) {
                        loading_bytes_ -= size;
                        read_done(lane, load, status, bytes);
                      });
}

void QueueStore::read_done(std::uint8_t lane, std::uint64_t load, const Status& status,
                           std::vector<std::uint8_t>& bytes) {
  const auto at = cursors_.find(lane);
  if (at == cursors_.end() || !at->second.loading || at->second.load != load) return;
  Cursor& cursor = at->second;
  cursor.loading = false;
  std::vector<StoredMessage> messages;
  Status result = status;
  if (Segment* segment = segments_.find(cursor.segment)) {
    if (result.ok()) result = take_records(cursor, *segment, bytes, messages);
  } else {
    cursor.segment = 0;  // all of it has died
    result = {};
  }
  if (!result.ok()) {
    damaged(result);
    return;
  }
  owner_->store_loaded(lane, messages);
}

void QueueStore::next_segment(Cursor& cursor, const Segment& segment) {
  cursor.next = position_at(segment.state.lane, segment.state.last + 1);
  cursor.segment = 0;
  cursor.offset = 0;
  cursor.needs = 0;
}

Status QueueStore::take_records(Cursor& cursor, Segment& segment,
                                std::span<const std::uint8_t> bytes,
                                std::vector<StoredMessage>& messages) {
  return walk(cursor, segment, bytes, [&](const SegmentWalk& record) {
    StoredMessage message;
    RT_TRY(take_record(segment, record, message));
    if (!message.message) return Status();
    messages.push_back(std::move(message));
    --cursor.limit;
    return Status();
  });
}

Status QueueStore::take_record(const Segment& segment, const SegmentWalk& record,
                               StoredMessage& message) const {
  auto read = record.message();
  if (!read.ok()) return read.status();
  StoredMessage& one = read.value();
  if (segment.restored && !one.message->traits().persistent) return {};
  one.delivered = one.delivered || was_delivered(one.position);
  message = std::move(one);
  return {};
}

Status QueueStore::walk(Cursor& cursor, Segment& segment, std::span<const std::uint8_t> bytes,
                        const std::function<Status(const SegmentWalk&)>& take) {
  const std::string name = files_.segment_path(segment.state.number);
  SegmentHeader header{qid_, segment.state.lane, segment.state.number, segment.salt};
  std::span<const std::uint8_t> part = bytes;
  if (cursor.offset == 0) {
    const auto read = read_segment_header(bytes, name);
    if (!read.ok()) return read.status();
    if (read.value().qid != qid_ || read.value().number != segment.state.number) {
      return {Code::kCorrupt, name + ": belongs to another queue or segment"};
    }
    header = read.value();
    segment.salt = header.salt;
    part = bytes.subspan(kSegmentHeaderSize);
    cursor.offset = kSegmentHeaderSize;
    cursor.needs = 0;
  }
  SegmentWalk walk(header, part, cursor.offset, name);
  for (;;) {
    if (cursor.limit == 0) {
      // What follows is in memory, and perhaps still being written.
      cursor.offset = walk.offset();
      return {};
    }
    const SegmentWalk::Next next = walk.next();
    if (next == SegmentWalk::Next::kDamaged) return walk.status();
    if (next == SegmentWalk::Next::kPartial) break;
    const Position position = walk.position();
    segment.mark(number_of(position), walk.offset());
    if (position < cursor.next || segment.state.removed.contains(number_of(position))) continue;
    cursor.next = position + 1;
    RT_TRY(take(walk));
  }
  const bool progress = walk.offset() > cursor.offset;
  const bool had_enough = walk.needs() <= cursor.needs;
  cursor.offset = walk.offset();
  cursor.needs = static_cast<std::size_t>(walk.needs());
  if (cursor.offset >= segment.state.bytes) {
    // More may yet be put into an open one.
    if (segments_.open(segment.state.lane) != &segment) next_segment(cursor, segment);
  } else if (!progress && had_enough) {
    // So much was asked for, and is not there.
    return {Code::kCorrupt, name + ": ends before the messages that the index names"};
  }
  return {};
}

}  // namespace ringtail::queue::store
