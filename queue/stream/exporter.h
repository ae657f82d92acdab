// Reads a stream's chunks, unchanged, into one page of its history (queue/common/history_page.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "queue/stream/cursor.h"

namespace ringtail::queue::stream {

// Owned by the Browser, for one request.
class Exporter {
 public:
  static constexpr std::uint64_t kPageBytes = std::uint64_t{1024} * 1024;

  // From the record at `position` on, it takes the chunks that have offsets from `from` to before
  // `up_to`.
  // The page ends with the chunk that brings it to `bytes`.
  Exporter(std::uint64_t position, std::uint64_t from, std::uint64_t up_to,
           std::uint64_t bytes = kPageBytes)
      : position_(position), offset_(from), up_to_(up_to), bytes_(bytes) {}

  // Puts before each chunk the publishing ids that it raises.
  void include_publishers() { includes_publishers_ = true; }
  Cursor::Stop read(Source& source);
  bool wants_more() const;
  // At which the next page begins.
  std::uint64_t offset() const { return offset_; }
  // Its body is the page.
  MessageRef page() const;
  const std::string& text() const { return page_; }

 private:
  void add(const Record& chunk);

  std::uint64_t position_;
  std::uint64_t offset_;
  std::uint64_t up_to_;
  std::uint64_t bytes_;
  std::string page_;
  std::size_t items_ = 0;
  bool includes_publishers_ = false;
};

}  // namespace ringtail::queue::stream
