#include "tools/ctl/offline/stream_writer.h"

#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <utility>

#include "queue/store/format_parts.h"
#include "tools/ctl/files.h"

namespace ringtail::ctl {

using queue::stream::Octets;
using queue::stream::Record;
using queue::stream::RecordKind;

// The log is a run of its own, so no other replica takes it for a part of its history.
StreamWriter::StreamWriter(std::string directory, queue::store::QueueIdentity identity)
    : directory_(std::move(directory)), identity_(std::move(identity)) {
  std::array<std::uint8_t, sizeof(std::uint64_t)> id{};
  RT_CHECK(RAND_bytes(id.data(), static_cast<int>(id.size())) == 1, "no random bytes");
  new_.runs = {{queue::store::number_at<std::uint64_t>(id, 0), 0}};
}

void StreamWriter::add(const Record& record) {
  // A segment whose first record is lost ends where the next readable one begins.
  segment_is_due_ |= record.kind == RecordKind::kSegment || record.position != old_.end;
  old_.apply(record);  // what is valid of its changes
  epoch_ = std::max(epoch_, record.epoch);
  if (!record.is_chunk() || record.offset < new_.next_offset) return;
  skip_to(record.offset);
  if (segment_is_due_) begin_segment();
  append(record, {});
}

runtime::Status StreamWriter::finish() {
  skip_to(old_.next_offset);
  if (new_.end == 0) begin_segment();
  new_.producers = old_.producers;
  for (const auto& [name, row] : old_.publishers.rows()) new_.publishers.set(name, {row.value, 0});
  for (const auto& [name, row] : old_.offsets.rows()) new_.offsets.set(name, {row.value, 0});
  append_checkpoint(RecordKind::kCheckpoint);
  write(queue::stream::segment_name(segment_), content_.span());
  write(queue::stream::kMarkFile,
        runtime::as_bytes(queue::stream::encode_mark({new_.end, new_.checkpoint_position})));
  write(queue::stream::kOwnerFile,
        runtime::as_bytes(queue::stream::encode_owner({identity_.qid, {}})));
  content_.clear();
  put_identity(content_, identity_);
  write("queue", content_.span());
  return status_;
}

void StreamWriter::begin_segment() {
  if (new_.end != 0) write(queue::stream::segment_name(segment_), content_.span());
  content_.clear();
  segment_ = {new_.end, new_.next_offset, new_.time_ms};
  segment_is_due_ = false;
  append_checkpoint(RecordKind::kSegment);
}

void StreamWriter::skip_to(std::uint64_t offset) {
  if (offset <= new_.next_offset) return;
  if (new_.end == 0) {
    new_.next_offset = new_.first.offset = offset;
    return;
  }
  append({{.offset = offset, .time_ms = new_.time_ms, .epoch = epoch_}}, {});
}

void StreamWriter::append_checkpoint(RecordKind kind) {
  queue::store::ByteBuffer state;
  new_.put_checkpoint(state);
  append({{.kind = kind, .offset = new_.next_offset, .time_ms = new_.time_ms, .epoch = epoch_}},
         state.span());
}

void StreamWriter::append(Record record, Octets changes) {
  using queue::store::checksum;
  record.position = new_.end;
  record.lead = 0;
  record.changes = changes;
  record.changes_size = static_cast<std::uint32_t>(changes.size());
  record.rest_crc = checksum(checksum(0, record.filter), changes);
  write_header(content_.reserve(queue::stream::kRecordHeaderSize), record);
  content_.advance(queue::stream::kRecordHeaderSize);
  for (const Octets part : {record.data, record.filter, changes}) content_.append(part);
  const bool is_valid = new_.apply(record);
  RT_CHECK(is_valid, "a salvaged record is invalid");
}

void StreamWriter::write(const std::string& name, Octets content) {
  if (status_.ok()) status_ = write_file(directory_ + "/" + name, runtime::as_text(content));
}

}  // namespace ringtail::ctl
