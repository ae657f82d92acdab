#include "tools/ctl/offline/queue_writer.h"

#include <fmt/format.h>

#include "queue/store/journal/journal_reader.h"
#include "queue/store/segment_format.h"
#include "tools/ctl/files.h"

namespace ringtail::ctl {

namespace {

constexpr std::size_t kWrittenSegmentBytes = std::size_t{16} << 20;
// A salt tells records from what a reused file held before; these files are new.
constexpr std::uint64_t kWrittenSalt = 1;

}  // namespace

void QueueWriter::add(const queue::store::StoredMessage& message) {
  const std::uint8_t lane = queue::store::lane_of(message.position);
  const std::uint64_t number = queue::store::number_of(message.position);
  if (segments_.empty() || segments_.back().lane != lane ||
      content_.size() >= kWrittenSegmentBytes) {
    end_segment();
    segments_.push_back({.number = segments_.size() + 1, .lane = lane, .first = number});
    put_segment_header(content_, {identity_.qid, lane, segments_.size(), kWrittenSalt});
  }
  put_segment_record(content_, kWrittenSalt, message.position, *message.message,
                     message.expires_at_ms, true);
  queue::store::SegmentState& segment = segments_.back();
  segment.last = number;
  segment.bytes = content_.size();
  ++segment.live;
  segment.live_bytes += message.message->body_size();
  if (message.expires_at_ms != queue::kNoExpiration) ++segment.expiring;
}

void QueueWriter::end_segment() {
  if (!segments_.empty()) write(fmt::format("{:010}.seg", segments_.size()));
}

void QueueWriter::write(const std::string& name) {
  if (status_.ok())
    status_ = write_file(directory_ + "/" + name, runtime::as_text(content_.span()));
  content_.clear();
}

runtime::Status QueueWriter::finish(std::uint64_t covered) {
  end_segment();
  queue::store::IndexState state;
  state.covered = covered;
  state.next = covered + 1;
  state.next_segment = segments_.size() + 1;
  std::vector<const queue::store::SegmentState*> all;
  all.reserve(segments_.size());
  for (const auto& segment : segments_) all.push_back(&segment);
  put_index_header(content_, {identity_.qid, kWrittenSalt});
  put_index_commit(content_, kWrittenSalt, all, {}, state);
  write("index");
  put_identity(content_, identity_);
  write("queue");
  write(queue::store::kSalvagedMark);
  return status_;
}

}  // namespace ringtail::ctl
