#include "queue/store/segment_check.h"

#include <algorithm>
#include <utility>

#include "queue/store/segment_format.h"

namespace ringtail::queue::store {

using runtime::Status;

SegmentCheck::SegmentCheck(QueueStore& store, Scope scope) : reader_(store.reader()) {
  reader_.segments().for_each([&](const Segment& segment) {
    if (scope == Scope::kAll || segment.restored) waiting_.push_back(segment.state.number);
  });
}

bool SegmentCheck::check_next(const Done& done) {
  const Segment* segment = reader_.segments().find(cursor_.segment);
  while (segment == nullptr || segment->dead() || cursor_.offset >= segment->written) {
    if (waiting_.empty()) return false;
    cursor_ = {.segment = waiting_.back(), .limit = UINT64_MAX};
    waiting_.pop_back();
    segment = reader_.segments().find(cursor_.segment);
  }
  const std::uint64_t wanted =
      std::max({reader_.shared().options().load_bytes, 2 * kSegmentHeaderSize, cursor_.needs});
  reader_.open(cursor_.segment, alive_,
               [this, done, size = std::min(wanted, segment->written - cursor_.offset)](
                   const Status& status, const runtime::FileRef& file) {
                 if (status.ok()) return read(file, size, done);
                 done(reader_.segments().find(cursor_.segment) == nullptr ? Status() : status, 0);
               });
  return true;
}

void SegmentCheck::read(const runtime::FileRef& file, std::uint64_t size, const Done& done) {
  runtime::DiskCall& call = reader_.shared().calls().make(
      file, alive_, [this, done](const Status& status, runtime::DiskCall& read) {
        read.read.resize(static_cast<std::size_t>(read.request.transferred));
        Segment* checked = reader_.segments().find(cursor_.segment);
        Status result = checked == nullptr ? Status() : status;
        if (checked != nullptr && status.ok()) {
          result = reader_.walk(cursor_, *checked, read.read, [](const auto&) { return Status(); });
        }
        done(result, read.read.size());
      });
  call.read.resize(static_cast<std::size_t>(size));
  call.request.buffer = call.read;
  call.request.offset = cursor_.offset;
  call.file->read_at(call.request);
}

}  // namespace ringtail::queue::store
