// All that a stream knows beside its messages, as of one position of its log. Pure.
//
//   changes = change*
//   change  = 1 id:varint first:varint                                ; a run; in checkpoints only
//           | 2 position:varint offset:varint                         ; the log begins here
//           | 3 producer number:varint | 4 producer                   ; set, and forgotten
//           | 5 name value:varint age:varint | 6 name                 ; a named publisher
//           | 7 name value:varint age:varint | 8 name                 ; a stored offset
//           | 9 position:varint offset:varint                         ; the last chunk
//           | 10 position:varint time:varint                          ; the last segment
//           | 11 bytes:varint                                         ; `message_bytes`
//   producer = node:varint shard:varint actor:varint process:varint
//   name     = size:u8 byte*
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "queue/replica/producers.h"
#include "queue/store/byte_buffer.h"
#include "queue/stream/log/record.h"

namespace ringtail::queue::stream {

// Of each NameTable.
inline constexpr std::size_t kNameTableBytesMax = std::size_t{1024} * 1024;
inline constexpr std::size_t kRunsMax = 256;

// The records that one master wrote. Two logs with the same run are equal up to its end in either.
struct Run {
  std::uint64_t id = 0;  // random
  std::uint64_t first = 0;
  bool operator==(const Run&) const = default;
};

// Up to which position two logs with these runs and ends are known to be equal.
std::uint64_t common_end(const std::vector<Run>& one, std::uint64_t one_end,
                         const std::vector<Run>& other, std::uint64_t other_end);

// Where a record is, and which offset it begins with.
struct Place {
  std::uint64_t position = 0;
  std::uint64_t offset = 0;
  bool operator==(const Place&) const = default;
};

class NameTable {
 public:
  struct Row {
    std::uint64_t value = 0;
    std::uint64_t position = 0;  // of the record that set it
    bool operator==(const Row&) const = default;
  };
  using Rows = std::map<std::string, Row, std::less<>>;

  // The memory of a row.
  static std::size_t size_of(std::string_view name);

  const Rows& rows() const { return rows_; }
  std::size_t bytes() const { return bytes_; }
  std::optional<std::uint64_t> find(std::string_view name) const;
  void set(std::string_view name, const Row& row);
  void erase(std::string_view name);
  // The least recently set names, without which it is well below kNameTableBytesMax.
  std::vector<std::string> oldest() const;
  bool operator==(const NameTable&) const = default;

 private:
  Rows rows_;
  std::size_t bytes_ = 0;
};

enum class Names : std::uint8_t { kPublishers, kOffsets };

struct LogState {
  // `record` follows at `end`, or is a checkpoint. False: its changes are invalid.
  bool apply(const Record& record);
  // The changes of a checkpoint at `end`.
  void put_checkpoint(store::ByteBuffer& out) const;
  const NameTable& names(Names which) const {
    return which == Names::kPublishers ? publishers : offsets;
  }
  // `message_bytes`, or for a log without that count all bytes before its last chunk.
  std::uint64_t counted_bytes() const {
    return message_bytes.value_or(last_chunk ? last_chunk->position : 0);
  }
  bool operator==(const LogState&) const = default;

  std::uint64_t end = 0;
  std::uint64_t next_offset = 0;
  std::uint64_t time_ms = 0;  // of the last chunk
  Place first;                // what lies before it has been removed by retention
  std::optional<Place> last_chunk;
  std::uint64_t segment_position = 0;  // of the last segment
  std::uint64_t segment_time_ms = 0;   // of its first chunk; 0: it has none
  std::uint64_t checkpoint_position = 0;
  std::uint64_t checkpoint_size = 0;
  // Grows by the size of each chunk without its changes. Kept from feature level 10 on.
  std::optional<std::uint64_t> message_bytes;
  std::vector<Run> runs;
  std::map<Producer, std::uint64_t> producers;  // each one's last publish
  NameTable publishers;                         // each one's highest publishing id
  NameTable offsets;
};

// Each appends one change. Without a value it removes the entry.
void put_first(store::ByteBuffer& out, const Place& first);
void put_producer(store::ByteBuffer& out, const Producer& producer,
                  std::optional<std::uint64_t> number);
void put_name(store::ByteBuffer& out, Names which, std::string_view name,
              std::optional<std::uint64_t> value, std::uint64_t age = 0);

}  // namespace ringtail::queue::stream
