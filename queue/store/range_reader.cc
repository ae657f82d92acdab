#include "queue/store/range_reader.h"

#include <algorithm>
#include <cstddef>
#include <limits>
#include <utility>

namespace ringtail::queue::store {

RangeReader::RangeReader(QueueStore& store, Position first, std::uint64_t last, Done done)
    : store_(store),
      id_(++store.last_reader_),
      last_(last),
      cursor_{.next = first, .limit = std::numeric_limits<std::uint64_t>::max()},
      done_(std::move(done)) {
  store_.readers_.insert(id_);
}

RangeReader::~RangeReader() { store_.readers_.erase(id_); }

bool RangeReader::start() {
  const Segment* segment = store_.segment_of(cursor_);
  if (segment == nullptr || segment->state.first > last_ || number_of(cursor_.next) > last_) {
    return false;
  }
  if (cursor_.offset == 0) cursor_.offset = segment->block_of(number_of(cursor_.next)).begin;
  const std::uint64_t end = segment->block_of(last_).end;
  if (cursor_.offset >= end) return false;
  const std::size_t size = std::max(store_.shared_.options().load_bytes, cursor_.needs);
  store_.files_.read_segment(
      cursor_.segment, cursor_.offset,
      static_cast<std::size_t>(std::min<std::uint64_t>(size, end - cursor_.offset)),
      [this, &store = store_, id = id_](const runtime::Status& status,
                                        std::vector<std::uint8_t>& bytes) {
        if (store.readers_.contains(id)) part_read(status, bytes);
      });
  return true;
}

void RangeReader::part_read(const runtime::Status& status, std::vector<std::uint8_t>& bytes) {
  std::vector<StoredMessage> messages;
  runtime::Status result;
  // If the segment has gone, start() looks for the one that compaction made of it.
  if (Segment* segment = store_.segments_.find(cursor_.segment)) {
    result = status.ok() ? store_.take_records(cursor_, *segment, bytes, messages) : status;
  }
  std::erase_if(messages, [&](const auto& one) { return number_of(one.position) > last_; });
  if (result.ok() && messages.empty() && start()) return;
  std::exchange(done_, nullptr)(result, messages);
}

}  // namespace ringtail::queue::store
