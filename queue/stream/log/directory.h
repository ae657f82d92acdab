// The files of a stream's replica (docs/FORMATS.md, "Streams"). The functions that take a Disk
// block.
//
//   queue                          the stream's name, as in every queue's directory
//   stream                         the format's version, and the shard that uses the directory
//   mark                           how far the log was known to be synced; it may lag or be missing
//   POSITION-OFFSET-TIME.chunks    a segment, named after its first record
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/disk.h"
#include "broker/runtime/ids.h"
#include "queue/store/index_format.h"
#include "queue/stream/log/record.h"

namespace ringtail::queue::stream {

inline constexpr std::uint32_t kStreamVersion = 1;
inline constexpr const char* kOwnerFile = "stream";
inline constexpr const char* kMarkFile = "mark";

// A checkpoint, by which messages are found without an index. Every segment begins with one.
struct Landmark {
  std::uint64_t position = 0;
  std::uint64_t offset = 0;   // of the next message
  std::uint64_t time_ms = 0;  // of the previous one
  bool operator==(const Landmark&) const = default;
};
inline Landmark landmark_of(const RecordHeader& checkpoint) {
  return {checkpoint.position, checkpoint.offset, checkpoint.time_ms};
}

std::string segment_name(const Landmark& segment);
// The segments among these file names, in order.
std::vector<Landmark> segments_among(const std::vector<std::string>& names);

// "RTSTREAM" version:u32 qid:u64 shard:u16 crc:u32
struct Owner {
  runtime::Qid qid;
  runtime::ShardId shard;
  bool operator==(const Owner&) const = default;
};
// As Owner::shard: no replica uses the directory, so any claim changes the file.
inline constexpr runtime::ShardId kNoOwnerShard{0xFFFF};
std::string encode_owner(const Owner& owner);
runtime::Result<Owner> decode_owner(Octets content, const std::string& file);

// "RTSTMARK" version:u32 synced:u64 checkpoint:u64 crc:u32
struct Mark {
  std::uint64_t synced = 0;
  std::uint64_t checkpoint = 0;  // the position of the last one below `synced`
  bool operator==(const Mark&) const = default;
};
std::string encode_mark(const Mark& mark);
runtime::Result<Mark> decode_mark(Octets content, const std::string& file);

// A value, so that work on other threads can have a copy.
struct Directory {
  struct Found {
    bool exists = false;
    std::vector<Landmark> segments = {};
    Mark mark = {};
  };

  std::string path_of(const Landmark& segment) const { return path + "/" + segment_name(segment); }
  // Takes the directory over, and makes it if it is missing and `create` is set. Whatever else is
  // in its place is renamed to `trash` if it is a deleted stream, and otherwise to `aside`.
  runtime::Result<Found> claim(runtime::Disk& disk, bool create, const std::string& trash,
                               const std::string& aside) const;
  // Fails if another stream or shard has claimed it since.
  runtime::Status check_owner(runtime::Disk& disk) const;
  // Whether it is still this stream's, and with `by_shard` this shard's.
  bool is_own(runtime::Disk& disk, bool by_shard) const;
  // Removes the log from `position` on. If `aside` is not empty, that part is kept there.
  runtime::Status cut(runtime::Disk& disk, std::uint64_t position, const std::string& aside) const;

  std::string path;
  store::QueueIdentity identity;
  runtime::ShardId shard;
};

runtime::Result<Owner> read_owner(runtime::Disk& disk, const std::string& directory);

}  // namespace ringtail::queue::stream
