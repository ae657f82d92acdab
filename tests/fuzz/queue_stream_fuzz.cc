// A stream's files, and the batches that it takes. The first byte says what the rest is: a segment,
// the changes of a record, a published batch or a small file.
#include <cstdint>
#include <span>
#include <string>

#include "broker/runtime/check.h"
#include "queue/stream/log/directory.h"
#include "queue/stream/sealer.h"

namespace {

using namespace ringtail;
using namespace ringtail::queue::stream;

void read_segment(Octets bytes) {
  const CheckedRecords checked = check_records(bytes, 0);
  RT_CHECK(checked.size <= bytes.size(), "more is valid than there is");
  LogState state;
  while (state.end < checked.size && state.apply(record_at(bytes.subspan(state.end)))) {
  }
  has_later_write(bytes.subspan(checked.size), checked.size);
}

// Whatever state they make, a checkpoint makes the same.
void read_changes(Octets bytes) {
  Record record;
  record.kind = RecordKind::kCheckpoint;
  record.position = 1000;
  record.changes = bytes;
  LogState state;
  if (!state.apply(record)) return;
  queue::store::ByteBuffer checkpoint;
  state.put_checkpoint(checkpoint);
  record.position = state.end;
  record.changes = checkpoint.span();
  LogState again;
  RT_CHECK(again.apply(record), "a checkpoint is not read");
  RT_CHECK(again.runs == state.runs && again.producers == state.producers &&
               again.publishers == state.publishers && again.offsets == state.offsets,
           "another state comes back");
}

void seal_batch(Octets bytes, bool has_filter) {
  Sealer sealer({}, 1, 1);
  const std::uint64_t messages = sealer.add_entries("publisher", has_filter, bytes);
  RT_CHECK(sealer.add_entries("publisher", has_filter, bytes) == 0, "a duplicate is taken");
  const runtime::Bytes records = sealer.take();
  RT_CHECK(check_records(records.span(), 0).size == records.size(), "an invalid record is made");
  RT_CHECK(sealer.sealed().next_offset == messages, "offsets and messages differ");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const Octets rest(data + 1, size - 1);
  switch (data[0] % 5) {
    case 0:
      read_segment(rest);
      break;
    case 1:
      read_changes(rest);
      break;
    case 2:
    case 3:
      seal_batch(rest, data[0] % 5 == 3);
      break;
    default:
      (void)decode_owner(rest, "fuzz");
      (void)decode_mark(rest, "fuzz");
      segments_among({std::string(runtime::as_text(rest))});
  }
  return 0;
}
