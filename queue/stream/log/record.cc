#include "queue/stream/log/record.h"

#include "queue/store/format_parts.h"

namespace ringtail::queue::stream {

namespace {

using store::checksum;
using store::number_at;
using store::write_number;

constexpr std::size_t kPositionAt = 8;
constexpr std::size_t kLeadAt = 56;
constexpr std::size_t kHeaderCrcAt = 60;

RecordHeader header_at(Octets bytes) {
  return {.kind = static_cast<RecordKind>(bytes[0]),
          .filter_size = bytes[1],
          .entries = number_at<std::uint16_t>(bytes, 2),
          .records = number_at<std::uint32_t>(bytes, 4),
          .position = number_at<std::uint64_t>(bytes, kPositionAt),
          .offset = number_at<std::uint64_t>(bytes, 16),
          .time_ms = number_at<std::uint64_t>(bytes, 24),
          .epoch = number_at<std::uint64_t>(bytes, 32),
          .data_size = number_at<std::uint32_t>(bytes, 40),
          .data_crc = number_at<std::uint32_t>(bytes, 44),
          .changes_size = number_at<std::uint32_t>(bytes, 48),
          .rest_crc = number_at<std::uint32_t>(bytes, 52),
          .lead = number_at<std::uint32_t>(bytes, kLeadAt)};
}

bool has_header_crc(Octets bytes) {
  return number_at<std::uint32_t>(bytes, kHeaderCrcAt) == checksum(0, bytes.first(kHeaderCrcAt));
}

void write_lead(std::uint8_t* header, std::uint32_t lead) {
  write_number(header + kLeadAt, lead);
  write_number(header + kHeaderCrcAt, checksum(0, {header, kHeaderCrcAt}));
}

const char* fault_of_header(Octets bytes, std::uint64_t position) {
  if (!has_header_crc(bytes)) return "a record's header has a wrong checksum";
  const RecordHeader header = header_at(bytes);
  if (header.position != position) return "a record belongs to another position";
  if (header.kind < RecordKind::kSegment || header.kind > RecordKind::kMessages) {
    return "a record is of an unknown kind";
  }
  const bool counts_fit = header.is_chunk()
                              ? header.entries > 0 && header.records >= header.entries
                              : header.entries == 0 && header.records == 0 && header.data_size == 0;
  return counts_fit ? nullptr : "a record's counts do not fit its kind";
}

}  // namespace

void write_header(std::uint8_t* at, const RecordHeader& header) {
  std::uint8_t* const begin = at;
  *at++ = static_cast<std::uint8_t>(header.kind);
  *at++ = header.filter_size;
  at = write_number(at, header.entries);
  at = write_number(at, header.records);
  at = write_number(at, header.position);
  at = write_number(at, header.offset);
  at = write_number(at, header.time_ms);
  at = write_number(at, header.epoch);
  at = write_number(at, header.data_size);
  at = write_number(at, header.data_crc);
  at = write_number(at, header.changes_size);
  write_number(at, header.rest_crc);
  write_lead(begin, header.lead);
}

void stamp_leads(std::span<std::uint8_t> records) {
  for (std::size_t at = 0; at < records.size(); at += header_at(records.subspan(at)).size()) {
    write_lead(records.data() + at, static_cast<std::uint32_t>(at));
  }
}

Record record_at(Octets checked) {
  Record record{header_at(checked)};
  const Octets rest = checked.subspan(kRecordHeaderSize + record.data_size);
  record.data = checked.subspan(kRecordHeaderSize, record.data_size);
  record.filter = rest.first(record.filter_size);
  record.changes = rest.subspan(record.filter_size, record.changes_size);
  return record;
}

CheckedRecords check_records(Octets bytes, std::uint64_t position) {
  CheckedRecords checked;
  while (checked.size < bytes.size()) {
    const Octets rest = bytes.subspan(checked.size);
    checked.needed = kRecordHeaderSize;
    if (rest.size() < checked.needed) break;
    checked.fault = fault_of_header(rest, position + checked.size);
    if (checked.fault != nullptr) break;
    checked.needed = header_at(rest).size();
    if (rest.size() < checked.needed) break;
    const Record record = record_at(rest);
    if (checksum(0, record.data) != record.data_crc ||
        checksum(checksum(0, record.filter), record.changes) != record.rest_crc) {
      checked.fault = "a record has a wrong checksum";
      break;
    }
    checked.size += record.size();
    checked.needed = 0;
  }
  return checked;
}

bool are_whole_records(Octets bytes) {
  return bytes.size() >= kRecordHeaderSize &&
         check_records(bytes, header_at(bytes).position).size == bytes.size();
}

bool has_later_write(Octets bytes, std::uint64_t position) {
  // A message's body may look like a header, so it is passed over where its size is known.
  const bool has_size =
      bytes.size() >= kRecordHeaderSize && fault_of_header(bytes, position) == nullptr;
  for (std::size_t at = has_size ? header_at(bytes).size() : 1;
       at + kRecordHeaderSize <= bytes.size(); ++at) {
    if (number_at<std::uint64_t>(bytes, at + kPositionAt) != position + at) continue;
    const Octets header = bytes.subspan(at);
    if (has_header_crc(header) && header_at(header).lead < at) return true;
  }
  return false;
}

}  // namespace ringtail::queue::stream
