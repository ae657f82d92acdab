// A stream's log as bytes (docs/FORMATS.md, "Streams"). Pure functions.
//
//   log    = record*
//   record = header data filter changes
//   header = kind:u8 filter-size:u8 entries:u16 records:u32 position:u64 offset:u64 time:u64
//            epoch:u64 data-size:u32 data-crc:u32 changes-size:u32 rest-crc:u32 lead:u32 crc:u32
//
// A record's position is the number of bytes before it, and is the same on every replica. So is
// everything else but `lead`, which counts the bytes that were written before it in the same write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace ringtail::queue::stream {

using Octets = std::span<const std::uint8_t>;

inline constexpr std::size_t kRecordHeaderSize = 64;

enum class RecordKind : std::uint8_t {
  kSegment = 1,     // a checkpoint that begins a file
  kCheckpoint = 2,  // `changes` is the whole state
  kChanges = 3,
  kEntries = 4,   // a chunk with entries of the stream protocol
  kMessages = 5,  // a chunk with messages of other protocols, as queues store them
};

struct RecordHeader {
  RecordKind kind = RecordKind::kChanges;
  std::uint8_t filter_size = 0;
  std::uint16_t entries = 0;
  std::uint32_t records = 0;  // messages
  std::uint64_t position = 0;
  std::uint64_t offset = 0;   // of its first message, or of the next one
  std::uint64_t time_ms = 0;  // of this chunk or the last one; it never falls
  std::uint64_t epoch = 0;
  std::uint32_t data_size = 0;
  std::uint32_t data_crc = 0;
  std::uint32_t changes_size = 0;
  std::uint32_t rest_crc = 0;  // of the filter and the changes
  std::uint32_t lead = 0;

  std::size_t size() const {
    return kRecordHeaderSize + std::size_t{data_size} + filter_size + changes_size;
  }
  std::uint64_t end() const { return position + size(); }
  bool is_chunk() const { return kind >= RecordKind::kEntries; }
  bool is_checkpoint() const { return kind <= RecordKind::kCheckpoint; }
};

struct Record : RecordHeader {
  Octets data = {};
  Octets filter = {};
  Octets changes = {};
};

// Writes kRecordHeaderSize bytes.
void write_header(std::uint8_t* at, const RecordHeader& header);
// Sets `lead` in each of these records, which are written together.
void stamp_leads(std::span<std::uint8_t> records);

// The first of records that have been checked.
Record record_at(Octets checked);

struct CheckedRecords {
  std::size_t size = 0;         // of the leading records that are whole and valid
  const char* fault = nullptr;  // of the next one; null: it is only cut off, or there is none
  std::size_t needed = 0;       // the size of a record that is cut off, as far as it is known
};
// `bytes` begin at `position` of the log.
CheckedRecords check_records(Octets bytes, std::uint64_t position);

// They are whole and valid, at whatever position.
bool are_whole_records(Octets bytes);

// Whether `bytes`, which begin with an invalid record at `position`, hold a header of a later
// write. Then that record had been synced, and is damaged rather than torn.
bool has_later_write(Octets bytes, std::uint64_t position);

}  // namespace ringtail::queue::stream
